#pragma once

#include <sys/types.h>

#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/machine.h"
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

/// Makes those that are missing, and renews a pair that expires within a month or lacks an address.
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
  /// URLs of the members of an etcd that this one joins; empty: it is the first.
  std::vector<std::string> join;
  int64_t quota = int64_t{8} << 30;  ///< Bytes; 0 for none. The default is the largest that etcd suggests.

  /// Where it serves clients of this machine.
  std::string client_url() const;
};

/// An etcd of Debian's package etcd-server that the control plane runs and minds. It runs in a session of its own, so
/// that Ctrl-C does not reach it before the API server has ended; one that an earlier run left behind is taken over.
class EtcdMember {
 public:
  /// Whether there is a member's state below `folder`: then the store is there.
  static bool exists(const std::string& folder);
  /// Ends the one that an earlier run has left running.
  static void end_leftover(const std::string& folder);

  /// Starts it; the first time with `join` as a learner, which gets its vote as soon as it has received all writes.
  /// Returns when it works; after an outage of all servers that takes until more than half of the members are back.
  static Result<std::unique_ptr<EtcdMember>> start(EtcdMemberOptions options, std::shared_ptr<Clock> clock,
                                                   const std::stop_token& stop = {});
  ~EtcdMember() { stop(); }

  /// Ends it; it can start again.
  void stop();

 private:
  EtcdMember(EtcdMemberOptions options, std::shared_ptr<Clock> clock)
      : options_(std::move(options)), clock_(std::move(clock)) {}
  std::string peer_url() const;
  Status join_others(std::string& initial, const std::stop_token& stop);
  Status launch();
  /// `alone`: it does not have to wait for members on other machines.
  Status wait_ready(bool alone, const std::stop_token& stop) const;
  Status wait_for_vote(const std::stop_token& stop) const;
  Status start_upkeep(const std::stop_token& stop);

  const EtcdMemberOptions options_;
  const std::shared_ptr<Clock> clock_;
  std::vector<std::string> words_;
  pid_t pid_ = 0;  ///< The keeper's, once there is one.
  std::unique_ptr<linux::ProcessKeeper> keeper_;
  std::jthread upkeep_;  ///< Runs an EtcdUpkeep.
};

}  // namespace trireme::controlplane
