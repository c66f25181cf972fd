#include "kubelet/housekeeper.h"

#include "api/pod_phase.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "kubelet/eviction/disk_limits.h"
#include "kubelet/logs/log_rotation.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::seconds kRound{10};
constexpr std::chrono::milliseconds kEvictionCheck{500};
constexpr int kRoundsPerLeftoverCheck = 6;
constexpr int kRoundsPerImageCollection = 30;

}  // namespace

Housekeeper::Housekeeper(NodeServices& node, PodManager& pods, CsiVolumes& csi_volumes, CsiDriverRegistry& csi_drivers,
                         std::function<void()> on_pressure)
    : node_(node),
      pods_(pods),
      csi_volumes_(csi_volumes),
      csi_drivers_(csi_drivers),
      images_(*node.runtime, node.options, *node.events, node.features.sandbox_image),
      evictions_(node, pods, images_, std::move(on_pressure)) {
  images_.collect(node.clock->now());
  evictions_.check();
  record_usage();
  thread_ = named_thread("housekeeper", [this](const std::stop_token& stop) { run(stop); });
}

void Housekeeper::run(const std::stop_token& stop) {
  Clock& clock = *node_.clock;
  Duration next_round = clock.monotonic() + kRound;
  bool evicts = false;
  for (int round = 0; clock.sleep_for(evicts ? kEvictionCheck : next_round - clock.monotonic(), stop);) {
    evicts = evictions_.check();
    if (clock.monotonic() < next_round) continue;
    if (pods_.count() > 0) {
      rotate_logs(*node_.runtime, node_.options);
      if (node_.options.local_storage_capacity_isolation) enforce_disk_limits(node_, pods_);
      node_.allocator->update_shared_cpus();
    }
    share_burstable_cpu();
    record_usage();
    if ((csi_volumes_.has_abandoned() || !csi_drivers_.empty()) && driver_calls_.waiting() == 0) {
      driver_calls_.post([this] {
        csi_volumes_.retry_unstaging();
        csi_drivers_.refresh_limits(node_.clock->monotonic());
      });
    }
    if (++round % kRoundsPerLeftoverCheck == 0 && leftover_removals_.waiting() == 0)
      leftover_removals_.post([this] { pods_.remove_leftovers(); });
    if (round % kRoundsPerImageCollection == 0) images_.collect(clock.now());
    next_round = clock.monotonic() + kRound;
  }
}

void Housekeeper::record_usage() {
  if (!node_.cgroups) return;
  if (const auto usage = node_.cgroups->usage("/"); usage.ok()) node_.usage_history->record(node_.clock->now(), *usage);
}

/// The burstable pods together weigh as much as they request.
void Housekeeper::share_burstable_cpu() {
  if (!node_.cgroups) return;
  int64_t requested = 0;
  for (const api::corev1::Pod& pod : pods_.pods()) {
    if (!api::is_finished(pod) && qos_class(pod) == QosClass::kBurstable) requested += pod_request(pod, "cpu");
  }
  uint64_t shares = milli_cpu_to_shares(requested);
  if (shares == burstable_shares_) return;
  linux::CgroupLimits limits;
  limits.cpu_shares = shares;
  Status status = node_.cgroups->apply(qos_cgroup(node_.options.cgroup_root, QosClass::kBurstable), limits);
  if (!status.ok()) log::warning("Could not set the CPU weight of burstable pods", {{"error", status}});
  burstable_shares_ = shares;
}

}  // namespace trireme::kubelet
