#pragma once

#include <cstdint>
#include <memory>

#include "base/result.h"
#include "kubelet/pods/node_services.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// The kubelet's HTTPS API, for the API server and for monitoring: logs, commands, pods, metrics, health. ServerAccess
/// decides who may use it.
class KubeletServer {
 public:
  static Result<std::unique_ptr<KubeletServer>> start(NodeServices& node, PodManager& pods);
  virtual ~KubeletServer() = default;
  virtual uint16_t port() const = 0;
  /// Until this is called the node's services are incomplete, and the server answers 503.
  virtual void open() = 0;
  /// Closes every connection; streams end.
  virtual void stop() = 0;
};

}  // namespace trireme::kubelet
