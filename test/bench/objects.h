#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

/// Objects of several benchmarks, as JSON.
namespace trireme::bench {

/// As charts label their pods: one label is the same in all of them.
inline std::string app_labels(std::string_view app) {
  return fmt::format(R"({{"app.kubernetes.io/component":"server","app.kubernetes.io/name":"{}"}})", app);
}

/// The members of a workload's spec that describe its pods.
inline std::string pod_template(std::string_view app) {
  return fmt::format(R"("selector":{{"matchLabels":{0}}},"template":{{"metadata":{{"labels":{0}}},"spec":{{"containers":
      [{{"name":"main","image":"registry.example/team/app:1.0","ports":[{{"containerPort":8080}}],
      "resources":{{"requests":{{"cpu":"10m","memory":"16Mi"}}}}}}]}}}})",
                     app_labels(app));
}

inline std::string deployment_json(std::string_view app, int replicas) {
  return fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"replicas":{},{}}}}})", app, replicas, pod_template(app));
}

inline std::string service_json(std::string_view app) {
  return fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"selector":{},"ports":[{{"port":8080}}]}}}})", app,
                     app_labels(app));
}

inline std::string named_json(std::string_view name) { return fmt::format(R"({{"metadata":{{"name":"{}"}}}})", name); }

inline std::string secret_json(std::string_view name, size_t bytes) {
  return fmt::format(R"({{"metadata":{{"name":"{}"}},"stringData":{{"a":"{}"}}}})", name, std::string(bytes, 'x'));
}

/// The conditions of a healthy node, as a member of its status. `now` is an RFC 3339 time.
inline std::string node_conditions(std::string_view now) {
  const auto condition = [&](std::string_view type, std::string_view status) {
    return fmt::format(R"({{"type":"{}","status":"{}","reason":"KubeletReports","lastHeartbeatTime":"{}"}})", type,
                       status, now);
  };
  return fmt::format(R"("conditions":[{},{},{},{}])", condition("MemoryPressure", "False"),
                     condition("DiskPressure", "False"), condition("PIDPressure", "False"), condition("Ready", "True"));
}

inline std::string node_name(int number) { return fmt::format("node-{}", number); }
inline std::string node_address(int number) { return fmt::format("172.16.{}.{}", number / 250, 1 + number % 250); }

/// A ready node in one of three zones.
inline std::string node_json(int number, std::string_view now) {
  constexpr std::string_view kRoom = R"({"cpu":"32","memory":"128Gi","pods":"110"})";
  return fmt::format(
      R"({{"metadata":{{"name":"{0}","labels":{{"kubernetes.io/hostname":"{0}","kubernetes.io/os":"linux",
      "beta.kubernetes.io/os":"linux","topology.kubernetes.io/zone":"zone-{1}"}}}},
      "status":{{"capacity":{2},"allocatable":{2},{3},"addresses":[{{"type":"InternalIP","address":"{4}"}}]}}}})",
      node_name(number), number % 3, kRoom, node_conditions(now), node_address(number));
}

}  // namespace trireme::bench
