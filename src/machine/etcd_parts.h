#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/etcd_roster.h"
#include "controlplane/settings.h"
#include "machine/supervision.h"

namespace trireme::machine {

/// The parts of a server whose cluster runs its own etcd: "etcd", this machine's member, and "quorum", which follows
/// all members. The parts must have been stopped before this object is destroyed.
class EtcdParts {
 public:
  /// `server` must outlive the object.
  EtcdParts(const controlplane::ServerSettings& server, std::shared_ptr<Clock> clock);
  /// Ends the member, unless the service is restarting: then a working member keeps voting for the other servers.
  ~EtcdParts();

  /// Starts this machine's member, if it has one, and waits until it or another one has a quorum.
  Status start(Supervision& supervision, const std::stop_token& stop);
  /// Gets the hosts of the removed members, and the names of the remaining ones.
  using Retire =
      std::function<Status(const std::vector<std::string>& hosts, const std::vector<std::string>& remaining)>;
  /// `retire` gets the addresses of members that were removed, until it succeeds.
  void follow_members(health::Supervisor& parts, Retire retire);

 private:
  health::Outcome keep_member(const std::stop_token& stop);
  std::optional<controlplane::EtcdPeer> find_successor(const std::stop_token& stop);
  Status join_successor(const controlplane::EtcdPeer& successor);
  /// Whether `found` is the list of a restored or recovered server, which this one has yet to join.
  bool is_left_behind(const controlplane::EtcdSurvey::Findings& found, const std::stop_token& stop);
  Status wait_for_quorum(const std::stop_token& stop);
  controlplane::EtcdSurvey::Findings survey(const std::stop_token& stop);

  const controlplane::ServerSettings& server_;
  const std::shared_ptr<Clock> clock_;
  const std::vector<std::string> urls_;
  controlplane::EtcdSurvey survey_;
  controlplane::EtcdRoster roster_;
  // Of the part "etcd".
  std::unique_ptr<controlplane::EtcdMember> member_;  ///< Null on a server without one.
  controlplane::EtcdSurvey others_;
  bool has_tried_ = false;
  bool has_worked_ = false;
  bool is_working_ = false;  ///< At the last complete check.
  bool is_stopping_ = false;
  Duration next_look_{};  ///< For a successor, while the member works.
};

}  // namespace trireme::machine
