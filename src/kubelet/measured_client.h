#pragma once

#include <memory>

#include "client/client.h"
#include "kubelet/metrics.h"

namespace trireme::kubelet {

/// A client that sends through `inner`, and counts and times its requests in `metrics`.
std::shared_ptr<client::RawClient> measured_client(std::shared_ptr<client::RawClient> inner,
                                                   std::shared_ptr<KubeletMetrics> metrics);

}  // namespace trireme::kubelet
