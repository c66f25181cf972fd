#pragma once

#include <sys/types.h>

#include <atomic>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/machine.h"
#include "controlplane/etcd_members.h"
#include "linux/process_keeper.h"
#include "net/tls.h"

namespace trireme::controlplane {

/// Certificate files of an etcd that belongs to the cluster. Its authority is its own, since whoever has a certificate
/// of it may read and write everything; one pair serves for members, their servers and the API server as a client.
struct EtcdFiles {
  std::string authority;
  std::string certificate;
  std::string key;
};

EtcdFiles etcd_files(const config::DataFolder& folder);

/// Makes those that are missing, and renews a pair that expires within a month, lacks an address, or is of an
/// earlier authority.
Status ensure_etcd_certificates(const config::Machine& machine, Clock& clock);

/// What a client of that etcd shows.
Result<net::TlsClientOptions> etcd_client_tls(const EtcdFiles& files);

struct EtcdMemberOptions {
  std::string folder;   ///< Data, log and process id.
  std::string name;     ///< That of the node.
  std::string address;  ///< By which other members and API servers reach it.
  EtcdFiles files;
  int client_port = 2379;
  int peer_port = 2380;
  /// URLs of the other members, which one without data joins; empty: it is the first.
  std::vector<std::string> join;
  /// Where a member may be now, after the servers have moved. Asked only if no member answers at its known address.
  std::vector<std::string> moved_to = {};
  int64_t quota = int64_t{8} << 30;  ///< Bytes; 0 for none. The default is the largest that etcd suggests.
  bool drops_others = false;         ///< It becomes the only member, with the data that it has.

  /// Where it serves clients of this machine.
  std::string client_url() const;
  /// Where it serves those of other machines.
  std::string advertised_url() const;
  /// Where it serves the other members.
  std::string peer_url() const;
  /// By its address or its name, either of which may have changed.
  bool is_own(const EtcdPeer& peer) const;
};

/// Fails until this machine's certificate and its member, if it has one, are up to date with the authority's files.
Status check_etcd_follows_authority(const EtcdMemberOptions& member);

/// An etcd of Debian's package etcd-server that the control plane runs and minds. It runs in a session of its own, so
/// that Ctrl-C does not reach it before the API server has ended; one that an earlier run left behind is taken over.
class EtcdMember {
 public:
  /// Whether there is a member's state below `folder`: then the store is there. What a first start leaves before
  /// etcd has written its log is none.
  static bool exists(const std::string& folder);
  /// Before the folder is moved or deleted: ends the one that an earlier run has left running, and frees its reserve of
  /// disk space.
  static void end_leftover(const std::string& folder);

  /// For a command: starts it, and returns when it works. Fails after a minute without a quorum.
  static Result<std::unique_ptr<EtcdMember>> start(EtcdMemberOptions options, std::shared_ptr<Clock> clock);
  EtcdMember(EtcdMemberOptions options, std::shared_ptr<Clock> clock);
  ~EtcdMember() { stop(); }

  /// Starts it if it does not run: without data as a learner, unless it is the first. Gives it its vote as soon as it
  /// has all writes, and tells the others its address if that has changed. OK if it is part of a quorum, for which the
  /// call that starts it waits a while. Restarts it when the file of authorities has changed.
  Status reconcile(const std::stop_token& stop);
  bool others_have_quorum(const std::stop_token& stop) const;
  /// Ends it.
  void stop();
  /// Stops minding it, and leaves it running for the next start to take over.
  void release();

 private:
  Status join_others(std::string& initial, const std::stop_token& stop);
  Status launch();
  Status begin(const std::stop_token& stop);
  Status settle(const std::stop_token& stop);
  Status update_membership(std::string_view id, std::optional<EtcdMembers> asked, const std::stop_token& stop) const;
  Status settle_within(Duration patience, const std::stop_token& stop);
  Result<EtcdMembers> connect(const std::vector<std::string>& urls) const;
  Status start_upkeep(const std::stop_token& stop);

  EtcdMemberOptions options_;
  const std::shared_ptr<Clock> clock_;
  std::vector<std::string> words_;
  std::string trusted_;                  ///< The authorities that it was started with.
  std::string identity_;                 ///< The content of the file `identity`.
  std::optional<EtcdMembers> own_;       ///< The connection to it, while it works.
  std::atomic<bool> may_found_ = false;  ///< It is the first member, and has not answered yet.
  pid_t pid_ = 0;                        ///< The keeper's, once there is one.
  std::unique_ptr<linux::ProcessKeeper> keeper_;
  std::jthread upkeep_;  ///< Runs an EtcdUpkeep.
};

}  // namespace trireme::controlplane
