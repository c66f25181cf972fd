#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "api/codec.h"
#include "api/types/corev1.h"
#include "api/yaml.h"
#include "kubelet/cri/hollow_runtime.h"
#include "kubelet/kubelet.h"
#include "support/eventually.h"
#include "support/in_process_api.h"
#include "support/temp_folder.h"

namespace trireme::kubelet {

/// A whole kubelet on a hollow runtime, with the real API server and without controllers.
class HollowKubeletTest : public testing::Test {
 protected:
  using Node = api::corev1::Node;
  using Pod = api::corev1::Pod;

  HollowKubeletTest() {
    options_.node_name = "n1";
    options_.root_dir = root_.path();
    options_.pod_logs_dir = root_.path() + "/logs";
    options_.container_logs_dir = "";
    options_.node_ip = {"192.0.2.1"};
    options_.cgroups_per_qos = options_.enable_server = false;
    options_.max_pods = 500;
    options_.eviction_hard = {};
    runtime_->add_image("docker.io/library/app:1");
    restart();
  }
  ~HollowKubeletTest() override {
    kubelet_.reset();
    server_->begin_shutdown();
  }

  void restart() {
    kubelet_.reset();
    (void)linux::remove_tree(root_.path() + "/pod-resources");
    kubelet_ = Kubelet::start(options_, {test::connect(*server_), clock_, runtime_, {}}).value();
    EXPECT_TRUE(soon(
        [&] { return linux::exists(root_.path() + "/pod-resources/kubelet.sock") && !node().metadata.uid.empty(); }));
  }
  static constexpr test::Eventually soon{.pause = std::chrono::milliseconds(5)};
  Node node() { return client_.get<Node>("", "n1").value_or({}); }
  template <typename T>
  T create(const std::string& yaml, const char* ns = "") {
    auto created = client_.create_in(ns, api::decode_json<T>(api::yaml_to_json(yaml).value()).value());
    EXPECT_TRUE(created.ok()) << created.status().to_string();
    return std::move(created).value_or({});
  }
  template <typename T>
  void set_status(const char* ns, const std::string& name, const std::string& yaml) {
    const Status patched =
        client_.patch<T>(ns, name, client::PatchType::kMerge, api::yaml_to_json("status: " + yaml).value(), "status")
            .status();
    EXPECT_TRUE(patched.ok()) << patched.to_string();
  }
  /// Its container is called like the pod. `spec` and `container` are more members in YAML's flow style.
  Pod create_pod(const std::string& name, const std::string& spec, const std::string& container) {
    return create<Pod>(fmt::format("{{metadata: {{name: {0}}}, spec: {{nodeName: n1, containers: [{{name: {0}, image: "
                                   "'app:1', {1}}}], {2}}}}}",
                                   name, container, spec),
                       "default");
  }
  bool runs(const std::string& name) {
    return soon([&] { return client_.get<Pod>("default", name).value_or({}).status.phase == "Running"; });
  }
  bool deletes(const std::string& name) {
    return client_.remove<Pod>("default", name).ok() && soon([&] { return !client_.get<Pod>("default", name).ok(); });
  }
  bool reports(const std::string& text) {
    return soon([&] {
      return api::encode_json(client_.list<api::corev1::Event, api::corev1::EventList>("").value()).contains(text);
    });
  }
  cri::ContainerConfig config_of(const std::string& name) { return runtime_->config_of(runtime_->container_id(name)); }

  const test::TempFolder root_;
  const std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  client::Client client_{test::connect(*server_)};
  const std::shared_ptr<cri::HollowRuntime> runtime_ = std::make_shared<cri::HollowRuntime>(real_clock());
  KubeletOptions options_;
  std::shared_ptr<Clock> clock_ = real_clock();  ///< Of the next kubelet.
  std::unique_ptr<Kubelet> kubelet_;
};

}  // namespace trireme::kubelet
