#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/appsv1.h"
#include "apiserver/admission/plugins.h"
#include "integration/support/test_api_server.h"

namespace trireme::apiserver::admission {
namespace {

using api::appsv1::Deployment;
using api::corev1::Namespace;
using api::corev1::Pod;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kPrivileged = R"("containers":[{"name":"a","image":"x","securityContext":{"privileged":true}}])";
constexpr const char* kPlain = R"("containers":[{"name":"a","image":"x"}])";

/// The plugin beside a server that has none.
class PodSecurityTest : public testing::Test {
 protected:
  PodSecurityTest() { user_.name = "jane"; }

  void create(const std::string& where, const std::string& body) {
    const auto answer = server_.post(where, body);
    ASSERT_EQ(answer.status, 201) << answer.body;
  }
  static std::string labels(const std::string& enforce) {
    return R"("labels":{"pod-security.kubernetes.io/enforce":")" + enforce + "\"}";
  }
  void create_namespace(const std::string& name, const std::string& more) {
    create("/api/v1/namespaces", R"({"metadata":{"name":")" + name + "\"," + more + "}}");
  }

  /// What the plugin says to a write in `ns`; warnings are in `warnings_`.
  template <typename T>
  std::string write(const std::string& ns, const std::string& json, const std::string& old = "",
                    const std::string& subresource = "") {
    const auto decode = [](const std::string& text) {
      auto object = api::decode_json<T>(text);
      EXPECT_TRUE(object.ok()) << text;
      return api::Object::of(std::move(*object));
    };
    api::Object now = decode(json);
    const api::Object before = old.empty() ? api::Object() : decode(old);
    Attributes attributes;
    attributes.operation = old.empty() ? Operation::kCreate : Operation::kUpdate;
    attributes.resource = &api::resource_of<T>();
    attributes.subresource = subresource;
    attributes.ns = ns;
    attributes.name = now.metadata().name;
    attributes.user = &user_;
    attributes.object = &now;
    attributes.old_object = old.empty() ? nullptr : &before;
    warnings_ = {};
    attributes.warnings = &warnings_;
    const Status status = plugin_->validate(attributes);
    return status.ok() ? "" : status.message();
  }
  std::string create_pod(const std::string& ns, const std::string& spec) {
    return write<Pod>(ns, R"({"metadata":{"name":"p"},"spec":{)" + spec + "}}");
  }

  test::TestApiServer server_;
  std::shared_ptr<Caches> caches_{std::shared_ptr<void>(), &server_.server().caches()};
  std::shared_ptr<Plugin> plugin_ = pod_security_plugin(caches_);
  authn::UserInfo user_;
  WarningList warnings_;
};

TEST_F(PodSecurityTest, HoldsPodsToTheirNamespacesLevel) {
  create_namespace("open", R"("labels":{"a":"b"})");
  create_namespace("base", labels("baseline"));
  EXPECT_EQ(create_pod("open", kPrivileged), "");
  EXPECT_EQ(create_pod("base", kPrivileged),
            R"(pods "p" is forbidden: violates PodSecurity "baseline:latest": privileged (container "a" must not set )"
            R"(securityContext.privileged=true))");
  EXPECT_EQ(create_pod("base", kPlain), "");
  EXPECT_THAT(warnings_, IsEmpty());

  create_namespace("warned", R"("labels":{"pod-security.kubernetes.io/enforce":"baseline",
      "pod-security.kubernetes.io/warn":"restricted","pod-security.kubernetes.io/warn-version":"v1.7"})");
  EXPECT_EQ(create_pod("warned", kPlain), "");
  EXPECT_THAT(warnings_, ElementsAre(R"(would violate PodSecurity "restricted:v1.7": runAsNonRoot != true (pod or )"
                                     R"(container "a" must set securityContext.runAsNonRoot=true))"));
}

TEST_F(PodSecurityTest, UpdatesCountWhenTheyChangeWhatRuns) {
  create_namespace("base", labels("baseline"));
  const auto pod = [](const std::string& image, const std::string& more = "") {
    return R"({"metadata":{"name":"p"},"spec":{"hostNetwork":true,"containers":[{"name":"a","image":")" + image +
           "\"}]" + more + "}}";
  };
  EXPECT_EQ(write<Pod>("base", pod("x"), pod("x")), "") << "it runs already";
  EXPECT_THAT(write<Pod>("base", pod("y"), pod("x")), HasSubstr("hostNetwork=true"));
  EXPECT_EQ(write<Pod>("base", pod("y"), pod("x"), "status"), "");
  const std::string ephemeral = R"(,"ephemeralContainers":[{"name":"e","image":"x"}])";
  EXPECT_THAT(write<Pod>("base", pod("x", ephemeral), pod("x"), "ephemeralcontainers"), HasSubstr("hostNetwork=true"));
  EXPECT_EQ(write<Pod>("base", pod("x", ephemeral), pod("x", ephemeral), "ephemeralcontainers"), "");
}

TEST_F(PodSecurityTest, WorkloadsAreWarnedOf) {
  create_namespace("base", labels("baseline"));
  EXPECT_EQ(write<Deployment>(
                "base", std::string(R"({"metadata":{"name":"d"},"spec":{"template":{"spec":{)") + kPrivileged + "}}}}"),
            "");
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("would violate PodSecurity \"baseline:latest\": privileged")));
}

TEST_F(PodSecurityTest, AStricterNamespaceTellsWhichPodsItWouldRefuse) {
  create_namespace("base", R"("labels":{})");
  const std::string pods = "/api/v1/namespaces/base/pods";
  const auto create_named = [&](const std::string& name, const std::string& spec) {
    create(pods, R"({"metadata":{"name":")" + name + R"("},"spec":{)" + spec + "}}");
  };
  create_named("c", kPrivileged);
  create_named("a", kPrivileged);
  create_named("b", kPrivileged);
  create_named("net", std::string(R"("hostNetwork":true,)") + kPlain);
  create_named("fine", kPlain);
  const auto ns = [](const std::string& level) { return R"({"metadata":{"name":"base",)" + labels(level) + "}}"; };
  EXPECT_EQ(write<Namespace>("", ns("baseline"), ns("privileged")), "");
  EXPECT_THAT(
      warnings_,
      ElementsAre(R"(existing pods in namespace "base" violate the new PodSecurity enforce level "baseline:latest")",
                  "a (and 2 other pods): privileged", "net: host namespaces"));
  EXPECT_EQ(write<Namespace>("", ns("baseline"), ns("restricted")), "");
  EXPECT_THAT(warnings_, IsEmpty()) << "it was stricter";
}

TEST_F(PodSecurityTest, LabelsAreChecked) {
  const std::string wrong = R"({"metadata":{"name":"n",)" + labels("strict") + "}}";
  EXPECT_EQ(
      write<Namespace>("", wrong),
      R"(Namespace "n" is invalid: metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: "strict": )"
      "must be one of privileged, baseline, restricted");
  EXPECT_EQ(write<Namespace>("", wrong, wrong), "") << "it was so before";
  create_namespace("old", labels("strict"));
  EXPECT_THAT(create_pod("old", kPlain), HasSubstr("violates PodSecurity \"restricted:latest\""));
}

TEST_F(PodSecurityTest, SettingsHaveDefaultsAndExemptions) {
  plugin_ = pod_security_plugin(caches_, {.defaults = {.enforce = {pod_security::Level::kBaseline}},
                                          .exempt_users = {"root"},
                                          .exempt_namespaces = {"system"},
                                          .exempt_runtime_classes = {"vm"}});
  create_namespace("plain", R"("labels":{})");
  create_namespace("system", R"("labels":{})");
  EXPECT_THAT(create_pod("plain", kPrivileged), HasSubstr("violates PodSecurity \"baseline:latest\""));
  EXPECT_EQ(create_pod("plain", std::string(R"("runtimeClassName":"vm",)") + kPrivileged), "");
  EXPECT_EQ(create_pod("system", kPrivileged), "");
  EXPECT_EQ(write<Namespace>("", R"({"metadata":{"name":"system",)" + labels("restricted") + "}}"), "");
  EXPECT_THAT(warnings_, ElementsAre("namespace \"system\" is exempt from Pod Security, and the policy "
                                     "(enforce=restricted:latest) will be ignored"));
  user_.name = "root";
  EXPECT_EQ(create_pod("plain", kPrivileged), "");
}

}  // namespace
}  // namespace trireme::apiserver::admission
