#pragma once

#include <memory>
#include <string>

#include "api/types/corev1.h"
#include "apiserver/api_server.h"
#include "base/result.h"
#include "net/transport.h"

namespace trireme::apiserver {

/// Where a node's kubelet serves its API, from the node's status: "https://10.0.0.5:10250".
Result<std::string> kubelet_url(const Options& options, const api::corev1::Node& node);

/// A connection to the kubelet of the node called `name`. A Status with code 501 when this server has no way to
/// kubelets.
Result<std::shared_ptr<net::Transport>> connect_to_kubelet(const Options& options, const std::string& name);

}  // namespace trireme::apiserver
