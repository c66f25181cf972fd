#include "apiserver/strategy/pod_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/corev1.h"
#include "apiserver/strategy/app_armor.h"
#include "integration/support/test_api_server.h"

namespace trireme::apiserver::strategy {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

api::corev1::Pod pod_of(const std::string& json) {
  const auto pod = api::decode_json<api::corev1::Pod>(json);
  EXPECT_TRUE(pod.ok()) << pod.status().to_string();
  return pod.ok() ? *pod : api::corev1::Pod();
}

WarningList said_of(const std::string& spec) {
  const api::corev1::Pod pod = pod_of(R"({"spec":{)" + spec + "}}");
  WarningList out;
  warn_pod(pod.metadata, pod.spec, {}, out);
  return out;
}

TEST(PodWarnings, PortsThatMeet) {
  EXPECT_THAT(said_of(R"("containers":[{"name":"a","ports":[{"containerPort":80,"hostIP":"1.2.3.4","protocol":"TCP"},
                  {"containerPort":81,"hostPort":81}]},{"name":"b","ports":[{"containerPort":80,"protocol":"TCP"},
                  {"containerPort":81,"hostPort":81,"hostIP":"1.2.3.4"}]}])"),
              ElementsAre("spec.containers[0].ports[0]: hostIP set without hostPort: {Name: HostPort:0 "
                          "ContainerPort:80 Protocol:TCP HostIP:1.2.3.4}",
                          "spec.containers[1].ports[0]: overlapping port definition with spec.containers[0].ports[0]",
                          "spec.containers[1].ports[1]: dangerously ambiguous port definition with "
                          "spec.containers[0].ports[1]"));
}

TEST(PodWarnings, FilesOfAVolumeThatMeet) {
  EXPECT_THAT(said_of(R"("volumes":[{"name":"v","configMap":{"name":"m","items":[{"key":"a","path":"x"},
                  {"key":"b","path":"x/y"},{"key":"c","path":"xy"}]}},{"name":"w","projected":{"sources":[
                  {"serviceAccountToken":{"path":"x"}},{"downwardAPI":{"items":[{"path":"x/y"}]}},{}]}}])"),
              ElementsAre(R"(volume "v" (ConfigMap "m"): overlapping paths: "x/y" with "x")",
                          R"(volume "w" (Projected): overlapping paths: "x/y" (DownwardAPI) with "x" )"
                          "(ServiceAccountToken)",
                          R"(volume "w" (Projected) has no sources provided)"));
}

TEST(PodWarnings, RepeatedPathsDoNotHideALaterOverlap) {
  std::string items;
  for (int i = 0; i < 2000; ++i) items += R"({"path":"x"},)";
  items += R"({"path":"y"},{"path":"y/z"})";
  EXPECT_THAT(said_of(R"("volumes":[{"name":"v","downwardAPI":{"items":[)" + items + "]}}]"),
              ElementsAre(R"(volume "v" (DownwardAPI): overlapping paths: "x" with "x")",
                          R"(volume "v" (DownwardAPI): overlapping paths: "y/z" with "y")"));
}

TEST(PodWarnings, SelectorsThatMatchNothing) {
  EXPECT_THAT(said_of(R"("affinity":{"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[
                  {"topologyKey":"a","labelSelector":{}},{"topologyKey":"a"}],
                  "preferredDuringSchedulingIgnoredDuringExecution":[{"podAffinityTerm":{"topologyKey":"a"}}]}})"),
              ElementsAre("spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[1]."
                          "labelSelector: a null labelSelector results in matching no pod",
                          "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0]."
                          "podAffinityTerm.labelSelector: a null labelSelector results in matching no pod"));
}

TEST(PodWarnings, HeadersAreLimited) {
  std::string env;
  for (int i = 0; i < 120; ++i) {
    env += (env.empty() ? "" : ",") + (R"({"name":"A)" + std::to_string(100 + i / 2)) + R"(","value":"x"})";
  }
  test::TestApiServer server;
  const auto warnings = [&](const std::string& variables) {
    const test::Answer answer = server.post("/api/v1/namespaces/default/podtemplates",
                                            R"({"metadata":{"generateName":"t"},"template":{"spec":{"containers":[
                                                {"name":"c","image":"x","env":[)" +
                                                variables + "]}]}}}");
    EXPECT_EQ(answer.status, 201) << answer.body;
    return answer.headers.all("Warning").size();
  };
  EXPECT_EQ(warnings(R"({"name":"A","value":"x"},{"name":"A","value":"x"})"), 1u);
  EXPECT_LT(warnings(env), 45u) << "60 would be more than 4096 characters";
}

TEST(AppArmor, FieldsAndAnnotationsFollowEachOther) {
  const std::string prefix = "container.apparmor.security.beta.kubernetes.io/";
  api::corev1::Pod pod = pod_of(R"({"metadata":{"annotations":{")" + prefix + R"(a":"localhost/x",")" + prefix +
                                R"(d":"odd"}},"spec":{"securityContext":{"appArmorProfile":{"type":"RuntimeDefault"}},
      "initContainers":[{"name":"b"}],"containers":[{"name":"a"},{"name":"c","securityContext":{"appArmorProfile":
      {"type":"Unconfined"}}},{"name":"d"}]}})");
  const std::string advice = "]: deprecated since v1.30; use the \"appArmorProfile\" field instead";
  EXPECT_THAT(app_armor_warnings(pod.metadata, pod.spec), ElementsAre("metadata.annotations[" + prefix + "a" + advice,
                                                                      "metadata.annotations[" + prefix + "d" + advice));
  sync_app_armor(pod, /*annotate=*/true);
  EXPECT_EQ(pod.spec.containers[0].security_context->app_armor_profile->type, "Localhost");
  EXPECT_EQ(*pod.spec.containers[0].security_context->app_armor_profile->localhost_profile, "x");
  EXPECT_EQ(pod.metadata.annotations.get(prefix + "b"), "runtime/default");
  EXPECT_EQ(pod.metadata.annotations.get(prefix + "c"), "unconfined");
  EXPECT_FALSE(pod.spec.containers[2].security_context) << "no kubelet understands it";

  api::corev1::Pod windows =
      pod_of(R"({"metadata":{"annotations":{")" + prefix +
             R"(a":"unconfined"}},"spec":{"os":{"name":"windows"},"containers":[{"name":"a"}]}})");
  EXPECT_THAT(app_armor_warnings(windows.metadata, windows.spec), IsEmpty());
  sync_app_armor(windows, /*annotate=*/true);
  EXPECT_FALSE(windows.spec.containers[0].security_context);
}

}  // namespace
}  // namespace trireme::apiserver::strategy
