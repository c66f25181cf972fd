#pragma once

#include <functional>
#include <string>

#include "base/status.h"
#include "net/tls_policy.h"

namespace trireme::net {

struct CertificateInfo;

/// What a server shows and whom it trusts. Files are PEM; they are read again when they change (SIGHUP-free renewal).
struct TlsServerOptions {
  std::string certificate_file;
  std::string key_file;
  std::string client_ca_file;  ///< Client certificates are asked for, not required; only verified ones reach Peer.
  TlsPolicy policy;
};

/// How a client proves itself and whom it trusts. PEM text, as a kubeconfig's decoded `*-data` holds it.
struct TlsClientOptions {
  std::string ca_pem;           ///< Empty: the system's store.
  std::string certificate_pem;  ///< Empty: none.
  std::string key_pem;
  std::string server_name;  ///< Overrides the URL's host for verification.
  bool insecure_skip_verify = false;
  /// Decides whether a certificate of a trusted authority is the server's. Null: it must name the host.
  std::function<Status(const CertificateInfo& certificate)> check_server = nullptr;
};

}  // namespace trireme::net
