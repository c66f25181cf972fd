#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/transport.h"

namespace trireme::controlplane {

struct EtcdPeer {
  std::string id;
  std::string name;  ///< Empty: it has not started yet.
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool is_learner = false;  ///< It receives all writes, but has no vote yet.

  /// Its name, or its id if it has none yet.
  const std::string& label() const { return name.empty() ? id : name; }
  bool operator==(const EtcdPeer&) const = default;
};

/// The database of one member.
struct EtcdSpace {
  std::string member;  ///< Its id.
  int64_t revision = 0;
  int64_t file_bytes = 0;  ///< What etcd's quota counts; only a defragmentation makes it smaller.
  int64_t used_bytes = 0;
  bool alarm = false;  ///< NOSPACE: all members refuse writes until the alarm is disarmed.
};

/// Who belongs to an etcd, and who shall, and the upkeep of a member's database. Over etcd's JSON API (3.4 and later).
/// Thread-safe. https://etcd.io/docs/v3.4/dev-guide/api_grpc_gateway/
class EtcdMembers {
 public:
  /// `tls`: of a certificate of etcd's own authority.
  static Result<EtcdMembers> connect(const std::vector<std::string>& servers, const net::TlsClientOptions& tls,
                                     Duration timeout = std::chrono::seconds(15));

  /// Whether it works: it has a quorum. A full etcd works, since it answers reads and deletions.
  Status check(const std::stop_token& stop = {});
  /// Whether its process answers, with a quorum or without.
  Status ping(const std::stop_token& stop = {});
  /// "3.5.0": the version whose formats the members write. It rises once all of them run a newer program.
  Result<std::string> cluster_version(const std::stop_token& stop = {});
  Result<std::vector<EtcdPeer>> list(const std::stop_token& stop = {});
  /// Returns all members, the new one among them. Conflict while another one is a learner, which etcd allows one at a
  /// time.
  Result<std::vector<EtcdPeer>> add_learner(const std::string& peer_url);
  /// Conflict while it has not received all writes yet.
  Status promote(const std::string& id);
  Status set_peer_url(const std::string& id, const std::string& peer_url);
  /// Tries for half a minute while etcd refuses, as it does until its members have been connected for five seconds, and
  /// when it would lose its quorum.
  Status remove(const std::string& id, Clock& clock, const std::stop_token& stop = {});

  /// The ids of the members that a recovery or a restore has left behind. They are in a key outside the store's prefix.
  Result<std::vector<std::string>> superseded_members(const std::stop_token& stop = {});
  Status add_superseded_members(std::vector<std::string> ids);

  // These concern the member that answers, so they need a connection to one member.
  Result<EtcdSpace> space(const std::stop_token& stop = {});
  /// OK also when etcd was compacted that far before.
  Status compact(int64_t revision, const std::stop_token& stop = {});
  /// Has the member write its latest changes from its log into its database. Needs no quorum.
  Status commit_database();
  /// The member answers nothing else meanwhile.
  Status defragment(const std::stop_token& stop = {});
  /// Disarms the NOSPACE alarms of all members.
  Status disarm_no_space(const std::stop_token& stop = {});

 private:
  EtcdMembers(std::shared_ptr<net::Transport> transport, net::TlsClientOptions tls)
      : transport_(std::move(transport)), tls_(std::move(tls)) {}
  Status hand_over_leadership(const std::string& id, const std::stop_token& stop);
  Result<std::string> call(const std::string& method, std::string body, const std::stop_token& stop = {});

  std::shared_ptr<net::Transport> transport_;
  net::TlsClientOptions tls_;
};

/// The failure in an answer of etcd's JSON API: Conflict for those that pass by themselves.
Status read_etcd_failure(int code, std::string_view json);

/// The members in an answer of etcd's.
Result<std::vector<EtcdPeer>> read_etcd_peers(std::string_view json);

/// "a=https://192.0.2.1:2380,b=https://192.0.2.2:2380": etcd's flag --initial-cluster, where the member at `own_url`,
/// which has no name yet, is `own_name`.
std::string initial_cluster(const std::vector<EtcdPeer>& peers, const std::string& own_name,
                            const std::string& own_url);

}  // namespace trireme::controlplane
