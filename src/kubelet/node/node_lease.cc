#include "kubelet/node/node_lease.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "api/types/coordinationv1.h"
#include "base/doubling.h"
#include "base/log.h"

namespace trireme::kubelet {

void NodeLease::run(int32_t duration_seconds, const std::stop_token& stop) {
  const Seconds period(std::max(duration_seconds / 4, 1));
  for (int failures = 0;;) {
    std::unique_lock lock(mutex_);
    if (!owner_known_.wait(lock, stop, [this] { return node_uid_.has_value(); })) return;
    const std::string node_uid = *node_uid_;
    lock.unlock();
    const Duration began = clock_->monotonic();
    const Status renewed = renew(duration_seconds, node_uid);
    lock.lock();
    last_attempt_ = renewed;
    lock.unlock();
    Duration wait = std::max<Duration>(began + period - clock_->monotonic(), Duration::zero());
    if (renewed.ok()) {
      was_renewed_ = true;
      if (std::exchange(failures, 0) > 0) {
        log::info("The node's lease is renewed again", {{"node", name_}});
        wait = jittered_down(wait, api::system_random());  // Otherwise all nodes stay in step after an outage.
      }
    } else {
      if (failures == 0)
        log::warning("Could not renew the node's lease; will try again", {{"node", name_}, {"error", renewed}});
      wait = jittered_down(doubled_times(std::chrono::milliseconds(100), failures++, std::chrono::seconds(1)),
                           api::system_random());
    }
    if (!clock_->sleep_for(wait, stop) || stop.stop_requested()) return;
  }
}

void NodeLease::set_owner(std::string node_uid) {
  const std::lock_guard lock(mutex_);
  node_uid_ = std::move(node_uid);
  owner_known_.notify_all();
}

Status NodeLease::last_attempt() const {
  const std::lock_guard lock(mutex_);
  return last_attempt_;
}

Status NodeLease::renew(int32_t duration_seconds, const std::string& node_uid) {
  constexpr std::string_view kNamespace = "kube-node-lease";
  auto present = client_.get<api::coordinationv1::Lease>(kNamespace, name_);
  const bool exists = present.ok();
  if (!exists && !present.status().is(Reason::kNotFound)) return present.status();
  api::coordinationv1::Lease lease = std::move(present).value_or({});
  lease.metadata.name = name_;
  lease.metadata.namespace_ = kNamespace;
  lease.spec.holder_identity = name_;
  lease.spec.lease_duration_seconds = duration_seconds;
  lease.spec.renew_time = api::MicroTime(clock_->now());
  if (lease.metadata.owner_references.empty() && !node_uid.empty()) {
    auto& owner = lease.metadata.owner_references.emplace_back();
    owner.api_version = "v1";
    owner.kind = "Node";
    owner.name = name_;
    owner.uid = node_uid;
  }
  return (exists ? client_.update(lease) : client_.create(lease)).status();
}

}  // namespace trireme::kubelet
