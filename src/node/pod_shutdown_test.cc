#include "node/pod_shutdown.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "kubelet/spec/stop_order.h"

namespace trireme::node {
namespace {

api::corev1::Pod pod_in(const std::string& ns, const std::string& spec) {
  return api::decode_json<api::corev1::Pod>(R"({"metadata":{"namespace":")" + ns + R"("},"spec":{)" + spec + "}}")
      .value();
}

bool serves_node(const api::corev1::Pod& pod, const api::corev1::Pod& other) {
  kubelet::stop_order::Stages stages;
  stages.add(other.metadata.namespace_, kubelet::stop_order::role_of(other));
  return stages.is_last(pod.metadata.namespace_, kubelet::stop_order::role_of(pod));
}

TEST(ServesNodeTest, StorageAndNetworkPodsOutlastThePodsThatUseThem) {
  const std::string claim = R"("volumes":[{"name":"a","persistentVolumeClaim":{"claimName":"a"}}])";
  const std::string privileged = R"("containers":[{"securityContext":{"privileged":true}}])";
  const auto driver = pod_in("storage", R"("containers":[{"volumeMounts":[{"mountPropagation":"Bidirectional"}]}])");
  for (const auto& pod :
       {driver, pod_in("storage", ""), pod_in("kube-system", ""), pod_in("net", privileged),
        pod_in("net", R"("hostNetwork":true)"), pod_in("net", R"("priorityClassName":"system-node-critical")")})
    EXPECT_TRUE(serves_node(pod, driver)) << api::encode_json(pod);
  for (const auto& pod : {pod_in("shop", ""), pod_in("kube-system", claim), pod_in("home", privileged + "," + claim)})
    EXPECT_FALSE(serves_node(pod, driver)) << api::encode_json(pod);
}

}  // namespace
}  // namespace trireme::node
