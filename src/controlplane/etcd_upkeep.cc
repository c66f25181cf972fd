#include "controlplane/etcd_upkeep.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "base/log.h"

namespace trireme::controlplane {
namespace {

constexpr int64_t kWorthDefragmenting = 100 << 20;  ///< Free bytes.
constexpr int kRestFactor = 10;                     ///< Times the duration of a defragmentation.

}  // namespace

bool is_fragmented(const EtcdSpace& space, int64_t quota) {
  const int64_t free = space.file_bytes - space.used_bytes;
  const int64_t worth = quota == 0 ? kWorthDefragmenting : std::min(kWorthDefragmenting, quota / 4);
  return space.used_bytes > 0 && free >= worth && free >= space.file_bytes / 2;
}

Status EtcdUpkeep::tend(const std::stop_token& stop) {
  TRY_ASSIGN(const EtcdSpace space, member_.space(stop));
  if (space.alarm) return make_room(space, stop);
  last_revision_ = space.revision;
  may_shrink_ = true;
  reported_ = false;
  if (!is_fragmented(space, quota_) || clock_->monotonic() < rest_until_) return {};
  TRY_ASSIGN(const bool turn, has_turn(space.member));
  return turn ? defragment(space, stop).status() : Status();
}

Status EtcdUpkeep::make_room(EtcdSpace space, const std::stop_token& stop) {
  // Not the newest revision, because the servers' watches may not have received it yet.
  if (const int64_t settled = std::exchange(last_revision_, space.revision); settled > compacted_) {
    TRY(member_.compact(settled, stop));
    compacted_ = settled;
    may_shrink_ = true;
  }
  if (!has_room(space) && may_shrink_ && clock_->monotonic() >= rest_until_) {
    TRY_ASSIGN(space, defragment(space, stop));
    may_shrink_ = false;
  }
  if (has_room(space)) {
    TRY(member_.disarm_no_space(stop));
    log::info("etcd has room again and accepts writes", {{"bytes", space.file_bytes}});
  } else if (!std::exchange(reported_, true)) {
    log::error("etcd is full and refuses writes: delete objects, or restart the servers with a larger --store-quota",
               {{"bytes", space.file_bytes}, {"quota", quota_}});
  }
  return {};
}

/// With a margin, so that the next few writes do not raise the alarm again.
bool EtcdUpkeep::has_room(const EtcdSpace& space) const { return quota_ == 0 || space.file_bytes < quota_ / 10 * 9; }

/// The members fragment alike. They take turns by the minute, so that a quorum keeps answering.
Result<bool> EtcdUpkeep::has_turn(const std::string& id) {
  TRY_ASSIGN(std::vector<EtcdPeer> peers, member_.list());
  if (peers.size() <= 1) return true;
  std::ranges::sort(peers, {}, &EtcdPeer::id);
  const auto minute = std::chrono::duration_cast<std::chrono::minutes>(clock_->now().time_since_epoch()).count();
  return peers[static_cast<size_t>(minute) % peers.size()].id == id;
}

Result<EtcdSpace> EtcdUpkeep::defragment(const EtcdSpace& before, const std::stop_token& stop) {
  const Duration began = clock_->monotonic();
  const Status done = member_.defragment(stop);
  const Duration taken = clock_->monotonic() - began;
  rest_until_ = began + taken * kRestFactor;
  TRY(done);
  TRY_ASSIGN(EtcdSpace after, member_.space(stop));
  log::info("etcd was defragmented",
            {{"before", before.file_bytes}, {"after", after.file_bytes}, {"took", format_duration(taken)}});
  return after;
}

}  // namespace trireme::controlplane
