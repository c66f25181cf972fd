#include "join/server_follower.h"

#include <algorithm>
#include <utility>

#include "base/host_port.h"
#include "base/ip_address.h"
#include "base/thread_name.h"

namespace trireme::join {
namespace {

constexpr Duration kAskAgain = std::chrono::seconds(5);
constexpr Duration kLookForStandbys = std::chrono::minutes(5);

bool is_loopback(const std::string& text) {
  static const auto kNetwork = IpPrefix::parse("127.0.0.0/8");
  const auto address = IpAddress::parse(text);
  return text == "::1" || (address && kNetwork->contains(*address));
}

}  // namespace

std::vector<std::string> known_servers(const std::string& joined_by, const ServerList& listed,
                                       const std::vector<std::string>& live) {
  const bool alone = listed.active.size() < 2 && live.size() < 2 && listed.standby.empty() && listed.former.empty();
  if (alone) return {joined_by};
  const std::vector<std::string> first = {joined_by};
  std::vector<std::string> all;
  for (const auto* servers : {&first, &listed.active, &live, &listed.standby}) {
    for (const std::string& server : *servers) {
      if (std::ranges::count(all, server) + std::ranges::count(listed.former, server) == 0) all.push_back(server);
    }
  }
  return all.empty() ? first : all;
}

std::vector<std::string> next_servers(std::vector<std::string> used, const std::vector<std::string>& wanted,
                                      const ServerProbe& answers) {
  const auto is_wanted = [&](const std::string& url) { return std::ranges::count(wanted, url) > 0; };
  if (std::ranges::all_of(used, is_wanted) || std::ranges::any_of(wanted, answers)) return wanted;
  for (const std::string& url : wanted) {
    if (std::ranges::count(used, url) == 0) used.push_back(url);
  }
  return used;
}

std::optional<std::string> substitute_server(const std::vector<std::string>& used, const std::vector<std::string>& live,
                                             const ServerProbe& answers) {
  const auto is_live = [&](const std::string& url) { return std::ranges::count(live, url) > 0; };
  // On a LAN the node has joined by an endpoint, and probes nothing.
  if (live.empty() || used.empty()) return std::nullopt;
  if (is_live(used.front()) || std::ranges::any_of(live, answers)) return "";
  const auto found = std::ranges::find_if(used, [&](const std::string& url) { return !is_live(url) && answers(url); });
  return found == used.end() ? std::nullopt : std::optional(*found);
}

std::vector<std::string> server_urls(const api::discoveryv1::EndpointSlice& slice) {
  std::vector<std::string> urls;
  if (slice.ports.empty() || !slice.ports.front().port) return urls;
  const auto port = static_cast<uint16_t>(*slice.ports.front().port);
  for (const auto& endpoint : slice.endpoints) {
    for (const std::string& address : endpoint.addresses) {
      if (!is_loopback(address)) urls.push_back("https://" + host_port(address, port));
    }
  }
  return urls;
}

ServerFollower::ServerFollower(std::string joined_by, std::vector<std::string> stored, Ask ask, ServerProbe answers,
                               Use use, std::shared_ptr<Clock> clock, Substitute substitute)
    : joined_by_(std::move(joined_by)),
      stored_(std::move(stored)),
      ask_(std::move(ask)),
      answers_(std::move(answers)),
      use_(std::move(use)),
      substitute_(std::move(substitute)),
      clock_(std::move(clock)) {
  thread_ = named_thread("api-servers", [this](const std::stop_token& stop) { run(stop); });
}

void ServerFollower::endpoints_changed(std::vector<std::string> live) {
  const std::lock_guard lock(mutex_);
  live_ = std::move(live);
  changed_.notify_all();
}

void ServerFollower::stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void ServerFollower::run(const std::stop_token& stop) {
  std::vector<std::string> initial = stored_;
  std::erase(initial, joined_by_);
  initial.insert(initial.begin(), joined_by_);
  const auto answers = [&](const std::string& url) { return !stop.stop_requested() && answers_(url); };
  std::vector<std::string> used;
  std::vector<std::string> live;
  std::optional<std::string> substitute;
  Duration pause = kLookForStandbys;
  while (true) {
    const std::vector<std::string> live_before = live;
    {
      std::unique_lock lock(mutex_);
      if (changed_.wait_for(lock, stop, pause, [this] { return live_.has_value(); })) {
        live = *std::exchange(live_, std::nullopt);
      }
      if (stop.stop_requested()) return;
    }
    auto facts = ask_();
    while (!facts.ok()) {
      if (!clock_->sleep_for(kAskAgain, stop)) return;
      facts = ask_();
    }
    // A promoted standby has its endpoint before it has published the new list.
    const bool is_list_behind = std::ranges::find_first_of(live, facts->servers.standby) != live.end();
    pause = is_list_behind ? kAskAgain : kLookForStandbys;
    std::vector<std::string> known =
        next_servers(used.empty() ? initial : used, known_servers(joined_by_, facts->servers, live), answers);
    if (known != used) use_(known);
    used = std::move(known);
    if (!substitute_ || (live == live_before && substitute == "")) continue;
    substitute = substitute_server(used, live, answers);
    if (substitute && !stop.stop_requested()) substitute_(*substitute);
  }
}

}  // namespace trireme::join
