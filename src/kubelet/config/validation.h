#pragma once

#include "base/result.h"
#include "kubelet/options.h"

namespace trireme::kubelet {

/// BadRequest that lists every setting with an impossible value, by its name in a KubeletConfiguration.
Status validate(const KubeletOptions& options);

}  // namespace trireme::kubelet
