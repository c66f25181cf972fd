// The Helm controller's rows of docs/adr/0024-unknown-is-an-outcome.md. A script replaces the program helm.

#include "addons/helm_controller.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <cstdlib>

#include "addons/manifests.h"
#include "api/yaml.h"
#include "linux/file.h"
#include "support/eventually.h"
#include "support/in_process_api.h"
#include "support/refusing_transport.h"
#include "support/temp_folder.h"

namespace trireme::addons {
namespace {

class HelmControllerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    // `helm status` prints the file "release", and fails without it.
    const std::string script = fmt::format(
        "#!/bin/sh\ncd {}\nprintf '%s ' \"$1\" >>calls\n[ \"$1\" != status ] || cat release\n", folder_.path());
    ASSERT_TRUE(linux::write_file(folder_.path() + "/helm", script, 0700).ok());
    ::setenv("PATH", fmt::format("{}:{}", folder_.path(), path_).c_str(), 1);
    ASSERT_TRUE(define_helm_kinds(*raw_).ok());
    ASSERT_TRUE(apply("{apiVersion: v1, kind: Secret, metadata: {name: values}, stringData: {a: 'size: 1'}}"));
    ASSERT_TRUE(test::Eventually{}([&] {
      return apply(R"({apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: shop},
                       spec: {chart: "oci://charts.example/shop", valuesSecrets: [{name: values, keys: [a]}]}})");
    }));
  }
  void TearDown() override {
    controller_.reset();
    server_->begin_shutdown();
    ::setenv("PATH", path_.c_str(), 1);
  }

  bool apply(const std::string& yaml) { return apply_object(*raw_, api::parse_yaml(yaml).value()).ok(); }
  void restart() {
    controller_.emplace(folder_.path() + "/work", "", "", raw_, events_.recorder("test"), real_clock());
  }
  std::string phase() {
    return std::string(api::parse_value(raw_->get_path(kChart).value()).value().text_at({"status", "phase"}));
  }
  bool is_deployed() {
    return test::Eventually{}([&] { return phase() == "Deployed"; });
  }
  void restart_after_interrupted_install() {
    controller_.reset();
    net::Request request;
    request.method = "PATCH";
    request.target = fmt::format("{}/status", kChart);
    request.headers.set("Content-Type", "application/merge-patch+json");
    request.body = R"({"status": {"phase": "Installing"}})";
    ASSERT_EQ(wire_->round_trip(request, {}).value().status, 200);
    ASSERT_TRUE(linux::write_file(folder_.path() + "/calls", "").ok());
    restart();
    ASSERT_TRUE(is_deployed());
  }
  std::string calls() const { return linux::read_file(folder_.path() + "/calls").value_or(""); }

  static constexpr const char* kChart = "/apis/helm.cattle.io/v1/namespaces/default/helmcharts/shop";
  const std::string path_ = std::getenv("PATH");
  const test::TempFolder folder_;
  const std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  const std::shared_ptr<test::RefusingTransport> wire_ =
      std::make_shared<test::RefusingTransport>(net::in_process_transport(*server_, {}));
  const std::shared_ptr<client::RawClient> raw_ =
      std::make_shared<client::RawClient>(wire_, "test", /*protobuf=*/false);
  client::EventBroadcaster events_{client::Client(raw_), real_clock()};
  std::optional<HelmController> controller_;
};

TEST_F(HelmControllerTest, ADeployedChartFailsOnlyWhenItsValuesAreReallyMissing) {
  restart();
  ASSERT_TRUE(is_deployed());
  wire_->refuse("GET /secrets/values");
  const auto reads = wire_->count("GET /secrets/values");
  restart();
  ASSERT_TRUE(test::Eventually{}([&] { return wire_->count("GET /secrets/values") >= reads + 3; }));
  EXPECT_EQ(phase(), "Deployed");
  EXPECT_EQ(calls(), "upgrade ");

  ASSERT_TRUE(client::Client(raw_).remove<api::corev1::Secret>("default", "values").ok());
  wire_->refuse("");
  EXPECT_TRUE(test::Eventually{}([&] { return phase() == "Failed"; }));
}

TEST_F(HelmControllerTest, AnInterruptedRevisionIsForgottenOnlyWhenHelmReportsItsState) {
  const auto is_recorded = [&] {
    return client::Client(raw_).get<api::corev1::Secret>("default", "sh.helm.release.v1.shop.v2").ok();
  };
  ASSERT_TRUE(apply("{apiVersion: v1, kind: Secret, metadata: {name: sh.helm.release.v1.shop.v2}}"));
  ASSERT_NO_FATAL_FAILURE(restart_after_interrupted_install());
  EXPECT_TRUE(is_recorded());

  const char* pending = R"({"namespace": "default", "version": 2, "info": {"status": "pending-upgrade"}})";
  ASSERT_TRUE(linux::write_file(folder_.path() + "/release", pending).ok());
  ASSERT_NO_FATAL_FAILURE(restart_after_interrupted_install());
  EXPECT_FALSE(is_recorded());
  EXPECT_EQ(calls(), "status upgrade ");
}

TEST_F(HelmControllerTest, AnUnansweredReadOfTheDefinitionIsAnError) {
  EXPECT_TRUE(has_own_helm_kinds(*raw_).value());
  wire_->refuse("GET /customresourcedefinitions/");
  EXPECT_FALSE(has_own_helm_kinds(*raw_).ok());
}

}  // namespace
}  // namespace trireme::addons
