#pragma once

#include <string>
#include <vector>

#include "client/delegated_access.h"
#include "kubelet/options.h"

namespace trireme::kubelet {

/// Decides which requests the kubelet's server answers, by asking the API server. Thread-safe.
/// https://kubernetes.io/docs/reference/access-authn-authz/kubelet-authn-authz/
class ServerAccess {
 public:
  ServerAccess(const KubeletOptions& options, const client::Client& client, std::shared_ptr<Clock> clock);

  /// Unauthorized without valid credentials, Forbidden without the right. `resource` is the path's first segment.
  Status check(const net::Request& request, const std::string& resource);

 private:
  const KubeletOptions& options_;
  client::DelegatedAccess reviews_;
};

/// Whether a path's first segment names something that runs a command in a pod or connects to it.
bool is_stream(std::string_view resource);

}  // namespace trireme::kubelet
