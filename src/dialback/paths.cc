#include "dialback/paths.h"

#include <fmt/format.h>

#include <optional>
#include <stop_token>
#include <thread>

#include "base/thread_name.h"
#include "net/either_stop.h"

namespace trireme::dialback {
namespace {

constexpr Duration kHeadStart = std::chrono::milliseconds(300);
constexpr Duration kPreferenceLifetime = std::chrono::minutes(1);
constexpr Duration kMemoryLifetime = std::chrono::minutes(10);

}  // namespace

Result<Paths::Connection> Paths::connect(const std::string& node, const Attempt& direct, const Attempt& dial_back,
                                         const net::Patience& patience) {
  std::stop_source decided;
  const net::EitherStop either(patience.stop, decided.get_token());
  Result<Connection> by_direct = Status::timeout("not tried");
  Result<Connection> by_dial_back = Status::timeout("not tried");
  const auto attempt = [&](bool is_dial_back) {
    Result<Connection>& result = is_dial_back ? by_dial_back : by_direct;
    result = (is_dial_back ? dial_back : direct)({patience.deadline, either.token()});
    if (result.ok() || (is_dial_back && result.status().is(Reason::kNotFound))) decided.request_stop();
  };
  const bool is_dial_back_first = prefers_dial_back(node);
  {
    // Leaving this block ends the head start.
    const std::jthread second = named_thread("dial-back", [&](const std::stop_token& first_has_ended) {
      real_clock()->sleep_for(kHeadStart, first_has_ended);
      if (!either.token().stop_requested()) attempt(!is_dial_back_first);
    });
    attempt(is_dial_back_first);
  }
  if (by_direct.ok() || by_dial_back.ok()) {
    note_winner(node, !by_direct.ok(), is_dial_back_first);
    return std::move(by_direct.ok() ? by_direct : by_dial_back);
  }
  if (by_dial_back.status().is(Reason::kNotFound) || by_dial_back.status().message() == by_direct.status().message())
    return Status::unavailable(by_dial_back.status().message());
  return Status(by_direct.status().reason(),
                fmt::format("{}; by dial-back: {}", by_direct.status().message(), by_dial_back.status().message()));
}

bool Paths::prefers_dial_back(const std::string& node) {
  const std::lock_guard lock(mutex_);
  const auto found = direct_lost_at_.find(node);
  return found != direct_lost_at_.end() && clock_->monotonic() - found->second < kPreferenceLifetime;
}

void Paths::note_winner(const std::string& node, bool is_dial_back, bool was_preferred) {
  const std::lock_guard lock(mutex_);
  forget_old();
  if (!is_dial_back) {
    direct_lost_at_.erase(node);
  } else if (!was_preferred) {
    direct_lost_at_[node] = clock_->monotonic();
  }
}

void Paths::forget_old() {
  const Duration now = clock_->monotonic();
  if (now < next_sweep_) return;
  next_sweep_ = now + kPreferenceLifetime;
  std::erase_if(direct_lost_at_, [&](const auto& entry) { return now - entry.second > kMemoryLifetime; });
}

bool Paths::is_dialled_back(const std::string& node) {
  const std::lock_guard lock(mutex_);
  forget_old();
  return direct_lost_at_.contains(node);
}

std::vector<std::string> Paths::dialled_back() {
  const std::lock_guard lock(mutex_);
  forget_old();
  std::vector<std::string> nodes;
  nodes.reserve(direct_lost_at_.size());
  for (const auto& [node, time] : direct_lost_at_) nodes.push_back(node);
  return nodes;
}

}  // namespace trireme::dialback
