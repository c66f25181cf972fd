#include "client/leader_election.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <random>
#include <thread>

#include "base/log.h"
#include "base/thread_name.h"

namespace trireme::client {

using api::coordinationv1::Lease;

LeaderElector::LeaderElector(Client client, std::shared_ptr<Clock> clock, LeaderElectionOptions options)
    : client_(std::move(client)), clock_(std::move(clock)), options_(std::move(options)) {}

void LeaderElector::observe(Lease lease) {
  if (lease.metadata.resource_version == observed_.metadata.resource_version) return;
  observed_ = std::move(lease);
  observed_at_ = clock_->monotonic();
}

bool LeaderElector::try_acquire_or_renew() { return attempt(Duration::max()); }

/// Writes nothing from `give_up_at` on.
bool LeaderElector::attempt(Duration give_up_at) {
  const api::MicroTime now(clock_->now());
  Lease wanted;
  wanted.metadata.namespace_ = options_.ns;
  wanted.metadata.name = options_.name;
  wanted.spec.holder_identity = options_.identity;
  wanted.spec.lease_duration_seconds =
      static_cast<int32_t>(std::chrono::duration_cast<std::chrono::seconds>(options_.lease_duration).count());
  wanted.spec.acquire_time = now;
  wanted.spec.renew_time = now;
  wanted.spec.lease_transitions = 0;

  Result<Lease> found = client_.get<Lease>(options_.ns, options_.name);
  const Duration asked = clock_->monotonic();
  if (asked >= give_up_at) return false;
  Result<Lease> written = Status::internal("nothing was written");
  if (found.status().is(Reason::kNotFound)) {
    written = client_.create(wanted);
  } else if (!found.ok()) {
    written = found.status();
  } else {
    observe(*found);
    const std::string holder = found->spec.holder_identity.value_or("");
    const Duration lasts = Seconds(found->spec.lease_duration_seconds.value_or(0));
    if (!holder.empty() && holder != options_.identity && clock_->monotonic() < observed_at_ + lasts) return false;
    const int32_t transitions = found->spec.lease_transitions.value_or(0);
    if (holder == options_.identity) {
      wanted.spec.acquire_time = found->spec.acquire_time;
      wanted.spec.lease_transitions = transitions;
    } else {
      wanted.spec.lease_transitions = (Saturating(transitions) + 1).to<int32_t>();
    }
    found->spec = wanted.spec;
    written = client_.update(*found);
  }
  if (!written.ok()) {
    // Losing the race for a lease is how others win it, and no error.
    if (!written.status().is(Reason::kConflict) && !written.status().is(Reason::kAlreadyExists) && !reported_) {
      log::warning("Cannot write the leader's lease", {{"lease", options_.name}, {"error", written.status()}});
      reported_ = true;
    }
    return false;
  }
  reported_ = false;
  renewed_at_ = asked;
  if (options_.guard) options_.guard->extend(renewed_at_ + options_.renew_deadline);
  observe(std::move(*written));
  return true;
}

Duration LeaderElector::retry_delay() const {
  // Candidates that start together must not go on asking together.
  static thread_local std::minstd_rand random{std::random_device{}()};
  const double jitter = 1 + 1.2 * std::uniform_real_distribution<double>(0, 1)(random);
  return Duration(static_cast<int64_t>(static_cast<double>(options_.retry_period.count()) * jitter));
}

void LeaderElector::release() {
  if (!is_leader()) return;
  if (options_.guard) options_.guard->end();
  Lease lease = observed_;
  lease.spec.holder_identity.reset();
  lease.spec.lease_duration_seconds = 1;
  lease.spec.renew_time = api::MicroTime(clock_->now());
  if (Result<Lease> written = client_.update(lease); written.ok()) {
    observe(std::move(*written));
  } else {
    log::warning("Cannot release the leader's lease", {{"lease", options_.name}, {"error", written.status()}});
  }
}

/// Renews until `done` (true) or until leadership is lost (false).
bool LeaderElector::keep(std::stop_token done, const std::function<void()>& on_lost) {
  const auto left = [this] { return renewed_at_ + options_.renew_deadline - clock_->monotonic(); };
  // A renewal that hangs does not make the time longer.
  std::unique_ptr<Clock::Timer> deadline = clock_->call_after(left(), on_lost);
  while (clock_->sleep_for(std::clamp(left(), Duration::zero(), options_.retry_period), done)) {
    if (left() <= Duration::zero()) return false;
    if (attempt(renewed_at_ + options_.renew_deadline)) {
      deadline = clock_->call_after(left(), on_lost);
    } else if (!is_leader()) {
      return false;
    }
  }
  return true;
}

Status LeaderElector::run(std::stop_token stop, const std::function<void(std::stop_token)>& lead,
                          const std::function<void()>& on_lost) {
  while (!try_acquire_or_renew()) {
    if (!clock_->sleep_for(retry_delay(), stop)) return {};
  }
  log::info("Became leader", {{"lease", options_.name}, {"identity", options_.identity}});
  std::stop_source done;
  std::jthread leading([&](std::stop_token token) {
    name_thread("leading");
    lead(std::move(token));
    done.request_stop();
  });
  std::once_flag lost;
  const auto lose = [&] {
    std::call_once(lost, [&] {
      log::error("Lost leadership", {{"lease", options_.name}, {"identity", options_.identity}});
      if (on_lost) on_lost();
    });
  };
  bool kept = false;
  {
    const std::stop_callback forward(stop, [&leading] { leading.request_stop(); });
    kept = keep(done.get_token(), lose);
  }
  if (!kept) lose();
  leading.request_stop();
  leading.join();
  if (!kept) return Status::timeout("leadership was lost");
  if (options_.release_on_stop) release();
  return {};
}

}  // namespace trireme::client
