#include "kubelet/node/usage_history.h"

#include "api/time.h"
#include "api/value.h"

namespace trireme::kubelet {

void UsageHistory::record(WallTime now, const linux::CgroupUsage& usage) {
  const std::lock_guard lock(mutex_);
  // The machine's clock may have been set back.
  while (!samples_.empty() && samples_.back().time >= now) samples_.pop_back();
  samples_.push_back({now, usage.cpu_nanoseconds, usage.memory_working_set_bytes});
  while (now - samples_.front().time > std::chrono::hours(1)) samples_.pop_front();
}

std::string UsageHistory::json() const {
  api::Value::Array times, cpu, memory;
  const std::lock_guard lock(mutex_);
  for (size_t i = 1; i < samples_.size(); ++i) {
    const Sample& before = samples_[i - 1];
    const Sample& sample = samples_[i];
    if (sample.cpu_nanoseconds < before.cpu_nanoseconds) continue;
    const std::chrono::duration<double, std::nano> window = sample.time - before.time;
    times.emplace_back(api::Time(sample.time).unix_seconds());
    cpu.emplace_back(static_cast<double>(sample.cpu_nanoseconds - before.cpu_nanoseconds) / window.count());
    memory.emplace_back(static_cast<int64_t>(sample.memory_bytes));
  }
  return api::to_json(api::Value::Map{{"time", times}, {"cpu", cpu}, {"memory", memory}});
}

}  // namespace trireme::kubelet
