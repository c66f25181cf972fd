// Settings and fields that restrict take effect.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "kubelet/config/config.h"
#include "kubelet/cri/hollow_runtime.h"
#include "kubelet/images/image_manager.h"
#include "kubelet/node/machine.h"
#include "kubelet/pods/admission.h"
#include "support/in_process_api.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

TEST(Restrictions, AreSettingsOfTheKubelet) {
  const auto config = parse_configuration({R"(
kind: KubeletConfiguration
apiVersion: kubelet.config.k8s.io/v1beta1
failCgroupV1: true
protectKernelDefaults: true
localStorageCapacityIsolation: false
streamingConnectionIdleTimeout: 5m
registryPullQPS: 2
registryBurst: 3
imagePullCredentialsVerificationPolicy: NeverVerifyAllowlistedImages
preloadedImagesVerificationAllowlist: [registry.example/*]
tlsMinVersion: VersionTLS13
tlsCipherSuites: [TLS_AES_128_GCM_SHA256]
)"});
  ASSERT_TRUE(config.ok()) << config.status().to_string();
  EXPECT_THAT(config->without_effect, testing::IsEmpty());
  EXPECT_EQ(config->options.streaming_connection_idle_timeout, std::chrono::minutes(5));
  EXPECT_EQ(config->options.tls_min_version, "VersionTLS13");
}

TEST(Restrictions, KernelSettingsThatDifferAreNamed) {
  test::TempFolder sysctls;
  ASSERT_TRUE(linux::make_dirs(sysctls.path() + "/kernel").ok());
  ASSERT_TRUE(linux::write_file(sysctls.path() + "/kernel/panic", "0\n").ok());
  ASSERT_TRUE(linux::write_file(sysctls.path() + "/kernel/panic_on_oops", "1\n").ok());
  EXPECT_THAT(unexpected_kernel_settings(sysctls.path()), testing::ElementsAre("kernel/panic is 0, not 10"));
}

TEST(Restrictions, APodWithItsOwnSelinuxTypeNeedsSelinux) {
  api::corev1::Pod pod;
  auto& options = pod.spec.containers.emplace_back().security_context.emplace().se_linux_options.emplace();
  EXPECT_FALSE(has_selinux_options(pod));
  options.level = "s0:c0,c1";
  EXPECT_TRUE(has_selinux_options(pod));
  for (const char* type : {"", "spc_t", "container_t"}) {
    options.type = type;
    EXPECT_FALSE(runtime_refusal(pod, {.selinux = false})) << type;
  }
  options.type = "shop.process";
  EXPECT_FALSE(runtime_refusal(pod, {.selinux = true}));
  EXPECT_EQ(runtime_refusal(pod, {.selinux = false}).value_or(PodFailure()).reason, "SELinuxNotSupported");
}

TEST(Restrictions, AnExtendedResourceFromAClaimNeedsCdi) {
  api::corev1::Pod pod;
  pod.status.extended_resource_claim_status.emplace().resource_claim_name = "gpu";
  EXPECT_FALSE(runtime_refusal(pod, {.cdi = true}));
  EXPECT_EQ(runtime_refusal(pod, {.cdi = false}).value_or(PodFailure()).reason, "ResourceClaimsNotSupported");
}

class PullRestrictions : public testing::Test {
 protected:
  /// How many pulls the pod's use of the image has caused.
  int64_t pulls_for(ImageManager& images, const std::string& pod_uid, const std::string& image,
                    const std::string& password = "") {
    const auto pulls = [&] {
      return std::ranges::count_if(runtime_->calls(),
                                   [](const std::string& call) { return call.starts_with("pull:"); });
    };
    const int64_t before = pulls();
    WantedImage wanted{image, "IfNotPresent", {}};
    wanted.subject.uid = pod_uid;
    std::vector<api::corev1::Secret> secrets(password.empty() ? 0 : 1);
    for (api::corev1::Secret& secret : secrets) {
      secret.metadata.uid = "secret-of-" + pod_uid;
      secret.type = "kubernetes.io/dockerconfigjson";
      secret.data[".dockerconfigjson"] =
          R"({"auths": {"docker.io": {"username": "u", "password": ")" + password + "\"}}}";
    }
    EXPECT_FALSE(images.ensure(wanted, [&] { return secrets; }, {}).failure);
    return pulls() - before;
  }
  PullSettings verifying(const char* policy) const {
    return {.verification = {policy, {"docker.io/trusted/*"}, folder_.path() + "/pulled"}};
  }

  test::TempFolder folder_;
  std::shared_ptr<VirtualClock> clock_ =
      std::make_shared<VirtualClock>(VirtualClock::kDefaultStart, VirtualClock::Sleep::kAdvances);
  std::shared_ptr<cri::HollowRuntime> runtime_ = std::make_shared<cri::HollowRuntime>(clock_);
  std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  client::EventBroadcaster broadcaster_{client::Client(test::connect(*server_)), clock_,
                                        client::EventBroadcaster::Mode::kStepped};
  client::EventRecorder events_ = broadcaster_.recorder("kubelet");
};

TEST_F(PullRestrictions, EachPodProvesItsRightToAnImageThatWasPulled) {
  ImageManager unverified(runtime_, clock_, &events_);
  for (const char* image : {"preloaded:1", "trusted/app:1"}) pulls_for(unverified, "p0", image);
  EXPECT_EQ(pulls_for(unverified, "p1", "preloaded:1"), 0);

  ImageManager images(runtime_, clock_, &events_, nullptr, verifying("NeverVerifyPreloadedImages"));
  EXPECT_EQ(pulls_for(images, "p1", "preloaded:1"), 0);
  EXPECT_EQ(pulls_for(images, "p1", "private:1", "first"), 1);
  EXPECT_EQ(pulls_for(images, "p2", "private:1", "first"), 0);
  EXPECT_EQ(pulls_for(images, "p3", "private:1", "second"), 1);
  EXPECT_EQ(pulls_for(images, "p4", "private:1"), 1);
  EXPECT_EQ(pulls_for(images, "p5", "private:1", "third"), 0) << "the registry has given it out without a login";

  ImageManager listed(runtime_, clock_, &events_, nullptr, verifying("NeverVerifyAllowlistedImages"));
  EXPECT_EQ(pulls_for(listed, "p3", "trusted/app:1"), 0);
  EXPECT_EQ(pulls_for(listed, "p3", "preloaded:1"), 1);
  ImageManager always(runtime_, clock_, &events_, nullptr, verifying("AlwaysVerify"));
  EXPECT_EQ(pulls_for(always, "p4", "trusted/app:1"), 1);
}

TEST_F(PullRestrictions, OnlyAPullIsAnnounced) {
  int announced = 0;
  ImageManager images(runtime_, clock_, &events_, nullptr, {.after_pull = [&] { ++announced; }});
  pulls_for(images, "p1", "app:1");
  pulls_for(images, "p2", "app:1");
  EXPECT_EQ(announced, 1);
}

TEST_F(PullRestrictions, ASecretKeepsItsRightWhenItsLoginIsRotated) {
  ImageManager images(runtime_, clock_, &events_, nullptr, verifying("NeverVerifyPreloadedImages"));
  EXPECT_EQ(pulls_for(images, "p1", "private:1", "first"), 1);
  EXPECT_EQ(pulls_for(images, "p1", "private:1", "second"), 0);
  EXPECT_EQ(pulls_for(images, "p2", "private:1", "second"), 1);
}

TEST_F(PullRestrictions, AnImageIsNotPreloadedBetweenItsArrivalAndItsRecord) {
  ImageManager images(runtime_, clock_, &events_, nullptr, verifying("NeverVerifyPreloadedImages"));
  ImageOutcome stranger;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation != "pull_image") return Status();
    runtime_->add_image("docker.io/library/private:1");
    stranger = images.ensure({"private:1", "Never", {}}, [] { return std::vector<api::corev1::Secret>(); }, {});
    return Status();
  });
  EXPECT_EQ(pulls_for(images, "p1", "private:1", "first"), 1);
  EXPECT_EQ(stranger.failure.value_or(ImageFailure()).reason, "ErrImageNeverPull");
}

TEST_F(PullRestrictions, AfterACrashOnlyImagesThatAPullBroughtAreVerified) {
  const PullSettings settings = verifying("NeverVerifyPreloadedImages");
  runtime_->add_image("docker.io/library/preloaded:1");
  for (const char* image : {"preloaded:1", "private:1", "imported:1"}) {
    const ImageName name = parse_image_name(image).value();
    ASSERT_TRUE(
        settings.verification.begin_pull(name, runtime_->image_status(name.to_string()).value_or({}).id, 1).ok());
  }
  runtime_->add_image("docker.io/library/private:1");
  ImageManager images(runtime_, clock_, &events_, nullptr, settings);
  ASSERT_TRUE(images.recover().ok());
  runtime_->add_image("docker.io/library/imported:1");
  EXPECT_EQ(pulls_for(images, "p1", "private:1"), 1);
  EXPECT_EQ(pulls_for(images, "p1", "preloaded:1"), 0);
  EXPECT_EQ(pulls_for(images, "p1", "imported:1"), 0);
}

TEST_F(PullRestrictions, PullsBeyondTheBurstWait) {
  ImageManager images(runtime_, clock_, &events_, nullptr, {.per_second = 2, .burst = 3});
  const Duration began = clock_->monotonic();
  for (const char* image : {"a:1", "b:1", "c:1", "d:1", "e:1"}) pulls_for(images, "p1", image);
  EXPECT_EQ(clock_->monotonic() - began, std::chrono::seconds(1));
}

}  // namespace
}  // namespace trireme::kubelet
