#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "explain/reader.h"

/// The crashes whose cause is in objects that the user may read. Each rule needs both a sign in the program's output
/// and a fact in those objects, so that neither alone makes a claim.
namespace trireme::explain {

/// How a container has failed.
struct Symptom {
  std::string container;
  std::string message;             ///< Of the runtime or of a probe.
  bool is_previous = false;        ///< The container was restarted since.
  bool could_not_execute = false;  ///< The runtime or a shell did not start the program.
};

/// What the rules read. The functions are called only after a sign in the output, and answer nothing for what the user
/// may not read.
struct Crash {
  const api::corev1::Pod& pod;
  const api::corev1::Container& container;
  std::string output;  ///< The symptom's message and the end of the log.
  bool could_not_execute = false;
  std::function<Objects<api::corev1::Service>()> services;  ///< These four are of the pod's namespace.
  std::function<Objects<api::corev1::Pod>()> pods;
  std::function<api::corev1::Secret(const std::string& name)> secret;
  std::function<api::corev1::ConfigMap(const std::string& name)> config_map;
};

struct CrashRule {
  std::string_view name;
  std::optional<Explanation> (*apply)(const Crash& crash);
};

/// The first rule that applies gives the cause. crash_causes_test.cc needs an example and a counter-example of each.
const std::vector<CrashRule>& crash_rules();

/// Reads the container's log, and applies the rules. It shows no value of a Secret.
std::optional<Explanation> known_cause(Reader& reader, const api::corev1::Pod& pod, const Symptom& symptom);

}  // namespace trireme::explain
