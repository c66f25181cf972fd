#pragma once

#include <string>

#include "base/result.h"
#include "kubelet/cri/runtime.h"

namespace trireme::kubelet {

struct RuntimeInfo {
  cri::VersionInfo version;
  cri::RuntimeFeatures features;
};

/// Asks the runtime at `endpoint` what it is. A failure's message names what to install, start or change.
Result<RuntimeInfo> check_runtime(cri::Runtime& runtime, const std::string& endpoint);

}  // namespace trireme::kubelet
