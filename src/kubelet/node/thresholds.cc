#include "kubelet/node/thresholds.h"

#include "base/duration.h"
#include "kubelet/node/amounts.h"

namespace trireme::kubelet {

std::string_view resource_of_signal(std::string_view signal) {
  if (signal.ends_with("emory.available")) return "memory";
  if (signal == "pid.available") return "pids";
  return signal.ends_with(".inodesFree") ? "inodes" : "ephemeral-storage";
}

std::optional<Breach> PressureTracker::observe(const Observations& observations, Duration now) {
  std::optional<Breach> worst;
  const auto urgency = [](const Breach& breach) {
    return std::pair(resource_of_signal(breach.signal) == "memory", breach.hard);
  };
  for (const auto& [signal, observed] : observations) {
    // The pods' own group has the thresholds of the node's memory, unless it has its own.
    const auto setting_in = [&, signal = signal](const Amounts& amounts) {
      return signal == "allocatableMemory.available" && !amounts.contains(signal) ? "memory.available" : signal;
    };
    for (const bool hard : {true, false}) {
      const Key key{signal, hard};
      const Amounts& thresholds = hard ? options_.eviction_hard : options_.eviction_soft;
      const std::string setting = setting_in(thresholds);
      const uint64_t threshold = amount_of(thresholds, setting, observed.capacity);
      const uint64_t margin =
          reclaiming_.contains(key) ? amount_of(options_.eviction_minimum_reclaim, setting, observed.capacity) : 0;
      if (observed.available >= threshold + margin) {
        met_since_.erase(key);
        reclaiming_.erase(key);
        continue;
      }
      last_met_[resource_of_signal(signal)] = now;
      const Duration since = met_since_.try_emplace(key, now).first->second;
      if (!hard && now - since < parse_duration(options_.eviction_soft_grace_period.at(setting)).value_or({})) continue;
      reclaiming_.insert(key);
      const Breach breach{signal, threshold, observed.available, hard};
      if (!worst || urgency(breach) > urgency(*worst)) worst = breach;
    }
  }
  return worst;
}

Pressure PressureTracker::pressure(Duration now) const {
  const auto lasts = [&](std::string_view resource) {
    const auto met = last_met_.find(resource);
    return met != last_met_.end() && now - met->second <= options_.eviction_pressure_transition_period;
  };
  return {lasts("memory"), lasts("ephemeral-storage") || lasts("inodes"), lasts("pids")};
}

}  // namespace trireme::kubelet
