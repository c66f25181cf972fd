#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"

/// How a machine becomes one more server of a control plane: a running server hands over the keys that all of them
/// share, over a connection that is known by the pinned authority, to who shows a token made for that alone.
namespace trireme::join {

/// Members may ask for the keys. Tokens of this group should live for a short time: who has one may become the cluster.
inline constexpr std::string_view kServerTokenGroup = "system:bootstrappers:trireme:control-plane";
inline constexpr std::string_view kHandoverPath = "/trireme/control-plane";
/// A standby posts the URL at which it would serve, and gets a backup of the cluster; 304 when its If-None-Match is the
/// ETag of the present state. For the same group.
inline constexpr std::string_view kStandbyPath = "/trireme/standby";
/// A standby that accepts changes in place of a whole copy names this in the header A-IM, and gets 226 (RFC 3229).
inline constexpr const char* kStandbyChanges = "trireme-changes";
/// The largest backup that a server sends to a standby, and that a standby accepts.
inline constexpr size_t kMaxStandbyCopyBytes = size_t{1} << 30;

struct Handover {
  /// Contents by path below the folder of certificates, those of `shared_files` that there are.
  std::map<std::string, std::string> files;
  ClusterFacts facts;
  std::vector<std::string> etcd_servers;  ///< URLs of etcd's members.
  /// Digests of the server's security settings, by flag. Absent from a server of a release that does not tell them.
  std::optional<std::map<std::string, std::string>> security;
};

/// Authorities, their keys and the service account key.
const std::vector<std::string>& shared_files();

std::string handover_json(const Handover& handover);
/// BadRequest when keys are missing, and when there are other files than the shared ones.
Result<Handover> read_handover(std::string_view json);
/// The same without files.
Result<Handover> read_settings(std::string_view json);

/// Asks for the keys.
Result<Handover> fetch_handover(const ClusterAddress& cluster, const BootstrapToken& token);

/// Lets the group ask. Acts as an administrator.
Status let_servers_join(client::Client client);

}  // namespace trireme::join
