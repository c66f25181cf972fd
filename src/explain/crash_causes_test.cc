#include "explain/crash_causes.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <set>

#include "api/codec.h"

namespace trireme::explain {
namespace {

struct Example {
  std::string_view rule;
  std::string output;
  std::string_view container;  ///< Members of the container, as JSON.
  std::string_view spec;       ///< Likewise, of the pod's spec.
  std::string_view said;       ///< A part of the answer; empty for a counter-example, to which no rule may apply.
};

constexpr std::string_view kScripts = R"("volumes":[{"name":"v","configMap":{"name":"scripts"}}])";
constexpr std::string_view kClaim = R"("volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"data"}}])";
constexpr std::string_view kMounts = R"("volumeMounts":[{"name":"v","mountPath":"/app"}])";
constexpr std::string_view kNone = R"("other":0)";

const Example kExamples[] = {
    {"interpreter", "exec /app/bash.sh: no such file or directory", kMounts, kScripts, "lacks the interpreter"},
    {"interpreter", "sh: /app/windows.sh: not found", kMounts, kScripts, "Windows line ends"},
    {"interpreter", "/app/bash.sh: line 3: curl: not found", kMounts, kScripts, ""},
    {"mount", R"(exec: "/app/server": stat /app/server: no such file or directory)", kMounts, kScripts,
     "Volume v is mounted at /app"},
    {"mount", R"(exec: "./server": stat ./server: no such file or directory)", kMounts, kClaim, "working directory"},
    {"mount", "Error: Cannot find module '/app/index.js'", kMounts, kClaim, "The volume has no index.js"},
    {"mount", R"(exec: "server": executable file not found in $PATH)",
     R"("volumeMounts":[{"name":"v","mountPath":"/usr/bin/"}])", kClaim, "hides"},
    {"mount", R"(exec: "/application/server": stat /application/server: no such file or directory)", kMounts, kScripts,
     ""},
    {"mount", "open /app/cache.db: no such file or directory", kMounts, kClaim, ""},
    {"mode", R"(exec: "/app/bash.sh": permission denied)", kMounts, kScripts, "the mode 0644"},
    {"mode", R"(exec: "/app/bash.sh": permission denied)", kMounts,
     R"("volumes":[{"name":"v","configMap":{"name":"scripts","defaultMode":493}}])", ""},
    {"read-only", "chown: /app/bash.sh: Read-only file system", kMounts, kScripts, "always read-only"},
    {"read-only", "touch: /etc/state: Read-only file system", kMounts, kScripts, ""},
    {"service-link", R"(listen URL "ldap://:tcp://10.96.0.7:389" parse error)", kNone, kNone,
     "OPEN_LDAP_PORT=tcp://10.96.0.7:389"},
    {"service-link", "OPEN_LDAP_PORT must be an integer", kNone, kNone, "enableServiceLinks"},
    {"service-link", "connect to tcp://10.96.0.7:389: Connection refused", kNone, kNone, ""},
    {"service-link", "OPEN_LDAP_PORT must be an integer", kNone, R"("enableServiceLinks":false)", ""},
    {"reference", "unknown host $(HOST)",
     R"x("env":[{"name":"URL","value":"db://$(HOST)"},{"name":"HOST","value":"db"}])x", kNone, "Move HOST before URL"},
    {"reference", "usage: run $(HOST)",
     R"x("env":[{"name":"HOST","value":"db"},{"name":"URL","value":"db://$(HOST)"}])x", kNone, ""},
    {"localhost", "connect ECONNREFUSED 127.0.0.1:389", kNone, kNone, "call open-ldap:389"},
    {"localhost", "connect ECONNREFUSED 127.0.0.1:389", R"("ports":[{"containerPort":389}])", kNone, ""},
    {"lock", "opening storage failed: lock DB directory: resource temporarily unavailable", kMounts, kClaim,
     "Recreate"},
    {"lock", "opening storage failed: lock DB directory", kMounts,
     R"("volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"own"}}])", ""},
    {"lock", "the clock is blocked", kMounts, kClaim, ""},
    {"newline", "FATAL: password authentication failed", R"("envFrom":[{"secretRef":{"name":"login"}}])", kNone,
     "Key echoed of Secret login"},
    {"newline", "FATAL: password authentication failed",
     R"("env":[{"name":"A","valueFrom":{"secretKeyRef":{"name":"login","key":"certificate"}}}])", kNone, ""},
    {"newline", "index out of range", R"("envFrom":[{"secretRef":{"name":"login"}}])", kNone, ""},
};

api::corev1::Pod pod_of_deployment(std::string_view hash, std::string_view container, std::string_view spec) {
  return *api::decode_json<api::corev1::Pod>(fmt::format(
      R"({{"metadata":{{"name":"web-{0}","uid":"{0}","labels":{{"pod-template-hash":"{0}"}},
           "ownerReferences":[{{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"web-{0}","controller":true}}]}},
           "spec":{{"containers":[{{"name":"c",{1}}}],{2}}},"status":{{"containerStatuses":[{{"ready":true}}]}}}})",
      hash, container, spec));
}

/// The name of the first rule that applies, and its answer.
std::pair<std::string_view, std::string> first_cause(const Example& example) {
  using namespace api::corev1;  // NOLINT
  const Pod pod = pod_of_deployment("new", example.container, example.spec);
  const Crash crash{
      pod,
      pod.spec.containers[0],
      example.output,
      example.output.starts_with("exec: ") || example.output.ends_with(": not found"),
      [] {
        return Objects<Service>{std::make_shared<Service>(*api::decode_json<Service>(
            R"({"metadata":{"name":"open-ldap"},"spec":{"clusterIP":"10.96.0.7","ports":[{"port":389}]}})"))};
      },
      [] { return Objects<Pod>{std::make_shared<Pod>(pod_of_deployment("old", kMounts, kClaim))}; },
      [](const std::string&) {
        Secret secret;
        secret.data["certificate"] = "BEGIN\nEND\n";
        secret.data["echoed"] = "hunter2\n";
        return secret;
      },
      [](const std::string&) {
        ConfigMap map;
        map.data["bash.sh"] = "#!/bin/bash\n";
        map.data["windows.sh"] = "#!/bin/sh\r\n";
        return map;
      }};
  for (const CrashRule& rule : crash_rules()) {
    if (const auto cause = rule.apply(crash)) return {rule.name, cause->paragraph()};
  }
  return {};
}

TEST(CrashRules, NameTheCauseOfTheirExamplesAndOfNoCounterExample) {
  for (const Example& example : kExamples) {
    const auto [rule, said] = first_cause(example);
    EXPECT_EQ(rule, example.said.empty() ? "" : example.rule) << example.output;
    EXPECT_THAT(said, testing::HasSubstr(std::string(example.said))) << example.output;
    EXPECT_THAT(said, testing::Not(testing::HasSubstr("hunter2")));
  }
}

TEST(CrashRules, EachHasAnExampleAndACounterExample) {
  for (const CrashRule& rule : crash_rules()) {
    std::set<bool> sorts;
    for (const Example& example : kExamples) {
      if (example.rule == rule.name) sorts.insert(example.said.empty());
    }
    EXPECT_EQ(sorts.size(), 2U) << rule.name;
  }
}

}  // namespace
}  // namespace trireme::explain
