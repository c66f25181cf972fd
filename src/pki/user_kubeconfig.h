#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/machine.h"

namespace trireme::pki {

struct KubeconfigRequest {
  std::string user;  ///< Empty: an administrator.
  std::vector<std::string> groups;
  std::string server;  ///< A URL, or a host; empty: the advertised address.
  std::string ns;
  std::string serving_certificate_file;  ///< --tls-cert-file of the server; empty: the one in its PKI folder.
  Duration validity = std::chrono::hours(24 * 365);
};

/// A kubeconfig with a new client certificate of the cluster's authority. BadRequest if the server's certificate lacks
/// the host of `server`.
Result<std::string> user_kubeconfig(const config::Machine& machine, const KubeconfigRequest& request, Clock& clock);

}  // namespace trireme::pki
