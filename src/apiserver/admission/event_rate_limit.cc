#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "api/status_convert.h"
#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {
namespace {

std::string bucket_name(const std::string& type, const Attributes& attributes, const api::corev1::Event& event) {
  if (type == "Namespace") return attributes.ns;
  if (type == "User") return attributes.user->name;
  if (type == "Server") return "";
  const api::corev1::ObjectReference& about = event.involved_object;
  return event.source.component + event.source.host + about.kind + about.namespace_ + about.name + about.uid +
         about.api_version;
}

class EventRateLimit final : public Plugin {
 public:
  EventRateLimit(std::vector<EventLimit> limits, std::shared_ptr<Clock> clock)
      : limits_(std::move(limits)), clock_(std::move(clock)), full_at_(limits_.size()) {}
  std::string_view name() const override { return "EventRateLimit"; }

  Status validate(const Attributes& attributes) override {
    const auto* event = written<api::corev1::Event>(attributes);
    if (event == nullptr || attributes.dry_run) return {};
    Status refusal;
    const std::lock_guard lock(mutex_);
    for (size_t i = 0; i < limits_.size(); ++i) {
      const std::string bucket = bucket_name(limits_[i].type, attributes, *event);
      if (take_token(limits_[i], full_at_[i], bucket) || !refusal.ok()) continue;
      refusal = api::too_many_requests(fmt::format("limit reached on type {} for key {}", limits_[i].type, bucket), 0);
    }
    return refusal;
  }

 private:
  /// Token buckets by name, each as the time at which it is full again.
  using Buckets = std::map<std::string, Duration>;

  bool take_token(const EventLimit& limit, Buckets& buckets, const std::string& bucket) const {
    constexpr int32_t kDefaultBuckets = 4096;
    if (std::ssize(buckets) >= (limit.cache_size > 0 ? limit.cache_size : kDefaultBuckets) &&
        !buckets.contains(bucket)) {
      buckets.erase(std::ranges::min_element(buckets, {}, &Buckets::value_type::second));
    }
    const Duration now = clock_->monotonic();
    const Duration per_token = Duration(std::chrono::seconds(1)) / limit.qps;
    const Duration full_at = std::max(buckets[bucket], now) + per_token;
    if (full_at - now > per_token * limit.burst) return false;
    buckets[bucket] = full_at;
    return true;
  }

  const std::vector<EventLimit> limits_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::vector<Buckets> full_at_;  ///< Of each limit.
};

}  // namespace

std::shared_ptr<Plugin> event_rate_limit_plugin(std::vector<EventLimit> limits, std::shared_ptr<Clock> clock) {
  return std::make_shared<EventRateLimit>(std::move(limits), std::move(clock));
}

}  // namespace trireme::apiserver::admission
