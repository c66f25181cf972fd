#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/flags.h"

namespace trireme::config {

/// Upstream's flags that `trireme server` and `kube-apiserver` share, besides SecurityOptions. Where a file is not
/// named, `trireme server` uses that of its own PKI.
struct ApiServerOptions {
  std::string tls_cert_file;
  std::string tls_key_file;
  std::string client_ca_file;
  std::string proxy_client_cert_file;
  std::string proxy_client_key_file;
  std::string kubelet_ca_file;
  std::string kubelet_client_cert_file;
  std::string kubelet_client_key_file;
  std::vector<std::string> kubelet_address_types;
  bool anonymous = true;
  bool bootstrap_tokens = true;
  std::vector<std::string> authorization = {"Node", "RBAC"};
  std::vector<std::string> issuers = {"https://kubernetes.default.svc.cluster.local"};
  std::vector<std::string> audiences;
  std::string signing_key_file;
  std::vector<std::string> token_key_files;
  std::vector<std::string> runtime_config;
  std::string node_ports = "30000-32767";
  Duration event_ttl = std::chrono::hours(1);
};

void add_api_server_flags(FlagSet& flags, ApiServerOptions& options);

}  // namespace trireme::config
