#include "kubelet/resources/driver_health.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/sync_stream.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "base/thread_name.h"
#include "dra.pb.h"
#include "kubelet/cri/grpc_call.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::seconds kHealthTimeout{30};
constexpr std::chrono::seconds kLongestHealthTimeout = std::chrono::hours(24);
constexpr std::chrono::seconds kHealthReconnect{5};

/// The cut is between two characters, because the replacement of half a character would exceed the API's limit.
std::string fitted_health_message(const std::string& message) {
  constexpr std::string_view kEllipsis = "...";
  constexpr auto kLongest = static_cast<size_t>(api::corev1::kResourceHealthMessageMaxLength);
  if (message.size() <= kLongest) return message;
  size_t end = kLongest - kEllipsis.size();
  while (end > 0 && !starts_character(message[end])) --end;
  return message.substr(0, end).append(kEllipsis);
}

}  // namespace

DriverHealth::DriverHealth(std::string socket, std::shared_ptr<Clock> clock, std::function<void()> on_change)
    : socket_(std::move(socket)), clock_(std::move(clock)), on_change_(std::move(on_change)) {
  thread_ = named_thread("dra-health", [this](const std::stop_token& stop) {
    while (follow(stop) && clock_->sleep_for(kHealthReconnect, stop)) continue;
  });
}

bool DriverHealth::follow(const std::stop_token& stop) {
  const auto channel = cri::local_channel("unix://" + socket_);
  grpc::ClientContext context;
  const std::stop_callback cancel(stop, [&] { context.TryCancel(); });
  const cri::StreamProbe probe(channel, context);
  const grpc::internal::RpcMethod method("/v1alpha1.DRAResourceHealth/NodeWatchResources",
                                         grpc::internal::RpcMethod::SERVER_STREAMING);
  const std::unique_ptr<grpc::ClientReader<dra::HealthReport>> stream(
      grpc::internal::ClientReaderFactory<dra::HealthReport>::Create(channel.get(), method, &context,
                                                                     dra::HealthRequest()));
  Reports reports;  // A device that a message leaves out keeps its report until that expires.
  for (dra::HealthReport report; stream->Read(&report);) {
    const Duration now = clock_->monotonic();
    std::erase_if(reports, [&](const auto& entry) { return entry.second.expires <= now; });
    for (const dra::DeviceHealth& each : report.devices()) {
      const std::chrono::seconds asked(std::min<int64_t>(each.timeout_seconds(), kLongestHealthTimeout.count()));
      reports[each.device().pool_name() + "/" + each.device().device_name()] = {
          each.health() == 1   ? api::corev1::kResourceHealthStatusHealthy
          : each.health() == 2 ? api::corev1::kResourceHealthStatusUnhealthy
                               : api::corev1::kResourceHealthStatusUnknown,
          fitted_health_message(each.message()), now + (asked.count() > 0 ? asked : kHealthTimeout)};
    }
    replace(reports);
  }
  const Status ended = cri::status_of(stream->Finish());
  if (stop.stop_requested()) return false;
  replace({});
  return !ended.is(Reason::kMethodNotAllowed);
}

void DriverHealth::replace(Reports reports) {
  const Duration now = clock_->monotonic();
  std::set<Duration> expiries;
  for (const auto& [id, report] : reports) expiries.insert(report.expires);
  expiries_.clear();
  for (const Duration expiry : expiries) expiries_.push_back(clock_->call_after(expiry - now, on_change_));
  std::unique_lock lock(mutex_);
  const bool same = std::ranges::equal(reports, reports_, [&](const auto& a, const auto& b) {
    return a.first == b.first && a.second.health == b.second.health && a.second.message == b.second.message &&
           b.second.expires > now;
  });
  reports_ = std::move(reports);
  lock.unlock();
  if (!same) on_change_();
}

api::corev1::ResourceHealth DriverHealth::of(const std::string& pool, const std::string& device) const {
  api::corev1::ResourceHealth health;
  health.health = api::corev1::kResourceHealthStatusUnknown;
  const std::lock_guard lock(mutex_);
  const auto report = reports_.find(pool + "/" + device);
  if (report == reports_.end() || report->second.expires <= clock_->monotonic()) return health;
  health.health = report->second.health;
  if (!report->second.message.empty()) health.message = report->second.message;
  return health;
}

}  // namespace trireme::kubelet
