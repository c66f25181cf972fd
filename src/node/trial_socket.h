#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>

#include "base/result.h"
#include "config/data_folder.h"

/// The trial of a node starts a test pod, and uses the cluster from it. The running node carries it out, and commands
/// request it through a socket in the data folder (docs/adr/0025-the-release-brings-its-programs.md).
namespace trireme::node {

enum class TrialDepth : uint8_t {
  kStart,    ///< The pod starts, and the node reaches it.
  kCluster,  ///< The pod also reaches DNS, a Service and the API, and the ingress's port answers.
};

struct TrialResult {
  enum class Verdict : uint8_t { kNotTried, kPassed, kFailed };
  Verdict verdict = Verdict::kNotTried;
  std::string text;    ///< What has worked, why nothing was tried, or the step that failed and its cause.
  std::string remedy;  ///< Of a failure.

  /// The failure with its remedy; OK for the other verdicts.
  Status status() const;
};

/// Answers one request at a time, until the thread is stopped.
Result<std::jthread> serve_trials(const config::DataFolder& data,
                                  std::function<TrialResult(TrialDepth, const std::stop_token&)> run);

/// Blocks for up to three minutes. Nothing is tried if no node of this release runs in the folder.
TrialResult request_trial(const config::DataFolder& data, TrialDepth depth);

}  // namespace trireme::node
