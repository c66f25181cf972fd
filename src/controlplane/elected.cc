#include "controlplane/elected.h"

#include <fmt/format.h>

#include <semaphore>
#include <utility>

#include "api/names.h"
#include "api/types/coordinationv1.h"
#include "base/host_name.h"
#include "base/log.h"
#include "base/thread_name.h"

namespace trireme::controlplane {
namespace {

constexpr Duration kAgain = std::chrono::seconds(1);

}  // namespace

Elected::Elected(std::string name, std::shared_ptr<net::Transport> transport, std::shared_ptr<Clock> clock, Start start,
                 std::function<void()> end, client::LeaderElectionOptions options)
    : name_(std::move(name)),
      options_(std::move(options)),
      transport_(std::move(transport)),
      clock_(std::move(clock)),
      start_(std::move(start)),
      end_(std::move(end)) {
  thread_ = named_thread("election", [this](const std::stop_token& stop) { run(stop); });
}

void Elected::stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void Elected::run(const std::stop_token& stop) {
  const client::Client lease(std::make_shared<client::RawClient>(transport_, name_));
  options_.name = name_;
  options_.identity = fmt::format("{}_{:08x}{:08x}", host_name(), api::system_random(), api::system_random());
  while (!stop.stop_requested()) {
    options_.guard = std::make_shared<client::LeaderGuard>(clock_);
    client::LeaderElector elector(lease, clock_, options_);
    const auto lead = [&](const std::stop_token& leading) {
      const auto client =
          std::make_shared<client::RawClient>(client::guarded_transport(transport_, options_.guard), name_);
      const Status started = start_(client, options_.guard, leading);
      if (started.ok()) {
        std::binary_semaphore over{0};
        const std::stop_callback release(leading, [&over] { over.release(); });
        over.acquire();
      } else if (!leading.stop_requested()) {
        log::error("A component did not start; another control plane may lead",
                   {{"component", name_}, {"error", started}});
      }
      end_();
    };
    const Status led = elector.run(stop, lead);
    if (!led.ok()) log::warning("Another control plane may lead now", {{"component", name_}});
    if (!clock_->sleep_for(kAgain, stop)) return;
  }
}

Status check_has_leader(client::Client client, const std::string& name, Clock& clock, const std::stop_token& stop) {
  constexpr Duration kMaxVacancy = std::chrono::seconds(20);
  constexpr Duration kRenewalWait = std::chrono::seconds(3);
  const auto renewed_at = [&] {
    return client.get<api::coordinationv1::Lease>("kube-system", name).value_or({}).spec.renew_time;
  };
  const auto first = renewed_at();
  if (!first || clock.now() - first->wall() < kMaxVacancy || !clock.sleep_for(kRenewalWait, stop) ||
      renewed_at() != first)
    return {};
  return Status::unavailable(fmt::format("no server renews the lease kube-system/{}", name));
}

}  // namespace trireme::controlplane
