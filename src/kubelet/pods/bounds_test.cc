// A small pod must not make the kubelet build something large.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kubelet/options.h"
#include "kubelet/pods/volume_manager.h"
#include "kubelet/spec/container_config.h"
#include "support/in_process_api.h"
#include "support/temp_folder.h"

namespace trireme::kubelet {
namespace {

class PodBounds : public testing::Test {
 protected:
  PodBounds() {
    pod_.metadata.namespace_ = "default";
    pod_.metadata.uid = "p1";
    large_->data["key"] = std::string(1'000'000, 'x');
    sources_.config_map = [this](std::string_view) -> Result<std::shared_ptr<const api::corev1::ConfigMap>> {
      ++look_ups_;
      return std::shared_ptr<const api::corev1::ConfigMap>(large_);
    };
  }
  void define(const std::string& name, const std::string& value) {
    auto& variable = container_.env.emplace_back();
    variable.name = name;
    variable.value = value;
  }
  void import_all(const std::string& prefix) {
    auto& from = container_.env_from.emplace_back();
    from.prefix = prefix;
    from.config_map_ref.emplace().local_object_reference.name = "large";
  }
  Result<std::vector<cri::EnvVar>> environment() {
    return make_environment(pod_, container_, {}, {}, remembering(sources_), defaults_.max_environment_size);
  }
  static void expect_too_large(const Status& status, const std::string& text) {
    EXPECT_TRUE(status.is(Reason::kRequestEntityTooLarge)) << status.to_string();
    EXPECT_THAT(status.message(), testing::HasSubstr(text));
  }

  const KubeletOptions defaults_;
  Pod pod_;
  Container& container_ = pod_.spec.containers.emplace_back();
  std::shared_ptr<api::corev1::ConfigMap> large_ = std::make_shared<api::corev1::ConfigMap>();
  EnvironmentSources sources_;
  int look_ups_ = 0;
};

TEST_F(PodBounds, AVariableThatDoublesItselfIsRefused) {
  define("A", "12345678");
  for (int i = 0; i < 60; ++i) define("A", "$(A)$(A)");
  expect_too_large(environment().status(), "exceed 2097152 bytes at variable \"A\"");
}

TEST_F(PodBounds, RepeatedSourcesCountAndAreReadOnce) {
  for (const char* prefix : {"", "", "B"}) import_all(prefix);
  EXPECT_TRUE(environment().ok()) << "an overwritten value takes no room";
  EXPECT_EQ(look_ups_, 1);
  import_all("C");
  expect_too_large(environment().status(), "variable \"Ckey\"");
  container_.env_from.clear();
  for (int i = 0; i < 50'000; ++i) import_all("");
  expect_too_large(environment().status(), "variable \"key\"");
}

TEST_F(PodBounds, ArgumentsShareTheLimitWithTheEnvironment) {
  NodeContext node;
  node.max_environment_size = defaults_.max_environment_size;
  const ContainerInputs inputs{pod_, container_, 0, "", {}, "", {{"A", std::string(100'000, 'x')}}};
  container_.command = {"$(A)"};
  container_.args.assign(18, "$(A)");
  EXPECT_TRUE(make_container_config(inputs, node).ok());
  container_.args.assign(100'000, "$(A)");
  expect_too_large(make_container_config(inputs, node).status(), "at args[18]");
}

TEST_F(PodBounds, UnclosedReferencesTakeLinearTime) {
  std::string text;
  for (int i = 0; i < 1'000'000; ++i) text += "$(";
  EXPECT_TRUE(expand(text, {}, text.size()) == text);
}

class PodVolumeBounds : public PodBounds {
 protected:
  void SetUp() override {
    large_->metadata.namespace_ = "default";
    large_->metadata.name = "large";
    ASSERT_TRUE(client_.create(*large_).ok());
  }
  api::corev1::VolumeSource& mounted(const std::string& name) {
    container_.volume_mounts.emplace_back().name = pod_.spec.volumes.emplace_back().name = name;
    return pod_.spec.volumes.back().volume_source;
  }

  test::TempFolder folder_;
  std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  client::Client client_{test::connect(*server_)};
  ObjectSource objects_{client_, real_clock(), [](const std::string&) {}, /*most_of_a_pod=*/2};
  TokenSource tokens_{client_, real_clock()};
  VolumeManager volumes_{folder_.path(), objects_, tokens_, nullptr, nullptr, nullptr, 3'500'000};
};

TEST_F(PodVolumeBounds, AllVolumesOfAPodShareOneBudget) {
  for (const char* name : {"a", "b", "c"}) mounted(name).config_map.emplace().local_object_reference.name = "large";
  EXPECT_TRUE(volumes_.set_up(pod_, {}).ok());
  auto& projected = mounted("d").projected.emplace();
  projected.sources.emplace_back().config_map.emplace().local_object_reference.name = "large";
  expect_too_large(volumes_.set_up(pod_, {}).status(), "--max-projected-size");
}

TEST_F(PodVolumeBounds, ASubPathExprIsNoLongerThanAPath) {
  mounted("a").empty_dir.emplace();
  container_.volume_mounts[0].sub_path_expr = "$(A)$(A)";
  const PodVolumes volumes{.paths = {{"a", folder_.path()}}};
  const auto mounts = volumes_.container_mounts(pod_, container_, 0, volumes, {{"A", std::string(3000, 'x')}}, false);
  expect_too_large(mounts.status(), "subPathExpr");
}

TEST_F(PodVolumeBounds, APodWatchesALimitedNumberOfObjects) {
  const auto read = [&](const char* pod, const char* name) { return objects_.secret(pod, "default", name).status(); };
  for (const char* name : {"a", "b", "a"}) EXPECT_TRUE(read("p1", name).is(Reason::kNotFound));
  expect_too_large(read("p1", "c"), "--max-pod-references");
  EXPECT_TRUE(read("p2", "c").is(Reason::kNotFound));
  objects_.release("p1");
  EXPECT_TRUE(read("p1", "c").is(Reason::kNotFound));
}

}  // namespace
}  // namespace trireme::kubelet
