#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"
#include "join/bootstrap_token.h"
#include "net/x509.h"

/// Secrets that are made before any machine exists (docs/clouds.md).
namespace trireme::join {

/// What a server founds its cluster with.
struct Prepared {
  std::optional<BootstrapToken> node_token;
  std::optional<BootstrapToken> server_token;
  std::optional<net::CertifiedKey> authority;
};

/// Reads the setting initial-ca: a CA's certificate and key as PEM, in base64.
Result<net::CertifiedKey> parse_prepared_authority(const std::string& base64);

struct SettingsFiles {
  std::string server;
  std::string node;  ///< Has nothing by which a machine becomes a server.
};
/// The texts of one settings file for each role, with new secrets.
Result<SettingsFiles> prepare_settings(const std::vector<std::string>& servers, WallTime now);

/// Stores the tokens, which never expire, in a cluster that has never been open to other machines. Later calls only
/// warn of one that the cluster lacks, so that a deleted token stays deleted. Acts as an administrator.
Status store_prepared_tokens(client::Client client, const Prepared& prepared, WallTime now);

}  // namespace trireme::join
