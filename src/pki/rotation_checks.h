#pragma once

#include <string>
#include <vector>

#include "client/client.h"
#include "client/kubeconfig.h"
#include "pki/pki.h"

/// What a running cluster says of a rotation: who does not trust the next key or authority yet, and who still depends
/// on the earlier one. Each finding is a line for the operator that names the remedy where there is one.
namespace trireme::pki {

using Findings = std::vector<std::string>;

/// One client for each API server of the cluster.
class ApiServers {
 public:
  /// `config` reaches one of them as an administrator.
  static Result<ApiServers> find(client::ClientConfig config);
  client::Client& any() { return servers_.front().client; }
  size_t count() const { return servers_.size(); }

  /// Servers that do not accept tokens of the key with this id.
  Findings without_account_key(const std::string& key_id);
  /// What publishes the cluster's authorities and lacks this one: `name` is that of Pki's files.
  Findings without_authority(const std::string& name, const std::string& authority_pem);
  /// Servers that those who trust only the present authority would refuse.
  Findings showing_earlier_authority(const Pki& pki) const;
  Findings users_of_earlier_account_key(const Pki& pki, WallTime now);
  Findings users_of_earlier_authority(const Pki& pki, const std::string& data_dir, WallTime now);

 private:
  struct Server {
    std::string url;
    client::Client client;
  };
  /// Users who have shown something signed by one of `signers` within the last hour.
  Findings recent_users(const std::vector<std::string>& signers, std::string_view what, WallTime now);

  std::vector<Server> servers_;
};

}  // namespace trireme::pki
