#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>

#include "base/clock.h"
#include "base/result.h"
#include "controlplane/etcd_members.h"

namespace trireme::controlplane {

/// Whether a defragmentation of a member without an alarm is worth the pause. `quota`: 0 for none.
bool is_fragmented(const EtcdSpace& space, int64_t quota);

/// Keeps the database of one member of the cluster's own etcd small, which etcd never does by itself. It defragments a
/// file that is mostly free pages. While etcd is full, it also compacts, and it disarms the alarm once there is room.
/// Used by one thread.
class EtcdUpkeep {
 public:
  /// `member` is connected to the one member. `quota`: that member's; 0 for none.
  EtcdUpkeep(EtcdMembers member, int64_t quota, std::shared_ptr<Clock> clock)
      : member_(std::move(member)), quota_(quota), clock_(std::move(clock)) {}

  /// To be called every few seconds. Asks for the member's status, and does what is due.
  Status tend(const std::stop_token& stop = {});
  void reconnect(EtcdMembers member) { member_ = std::move(member); }

 private:
  Status make_room(EtcdSpace space, const std::stop_token& stop);
  Result<bool> has_turn(const std::string& id);
  Result<EtcdSpace> defragment(const EtcdSpace& before, const std::stop_token& stop);
  bool has_room(const EtcdSpace& space) const;

  EtcdMembers member_;
  const int64_t quota_;
  const std::shared_ptr<Clock> clock_;
  int64_t last_revision_ = 0;  ///< At the call before.
  int64_t compacted_ = 0;
  bool may_shrink_ = true;  ///< The full database was not defragmented since its last compaction.
  bool reported_ = false;
  Duration rest_until_{};  ///< No defragmentation begins before, so that the member mostly serves.
};

}  // namespace trireme::controlplane
