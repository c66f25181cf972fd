#include "explain/evidence.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/value_lists.h"
#include "base/host_port.h"

namespace trireme::explain {
namespace {

std::string sandbox_key(const api::corev1::Pod& pod) {
  return fmt::format("{}/{}/{}", pod.spec.node_name, pod.metadata.namespace_, pod.metadata.name);
}

}  // namespace

void Evidence::fetch(const api::corev1::Node* node) {
  constexpr size_t kMaxNodes = 20;
  if (node == nullptr || node->status.daemon_endpoints.kubelet_endpoint.port == 0 || nodes_.size() == kMaxNodes ||
      !api::is_condition_true(node->status.conditions, api::corev1::kNodeReady) ||
      !nodes_.insert(node->metadata.name).second)
    return;
  const api::Value answer = checks_.failures(node->metadata.name).value_or({});
  if (const api::Value* since = answer.find("runsSince"); since != nullptr && since->is_int())
    recorded_since_[node->metadata.name] = api::Time::from_unix(since->as_int());
  for (const char* component : {"dns", "ingress", "memory", "policy", "proxy"}) {
    if (const api::Value* list = answer.find(component)) add(component, *list);
  }
  for (const api::Value& run : api::list_at(answer, {"runs"}))
    runs_[std::string(run.text_at({"workload"}))].push_back(api::Run::from_value(run));
  for (const api::Value& sandbox : api::list_at(answer, {"sandboxes"})) {
    const api::Value* since = sandbox.find("since");
    if (since == nullptr || !since->is_int()) continue;
    const std::string key =
        fmt::format("{}/{}/{}", node->metadata.name, sandbox.text_at({"namespace"}), sandbox.text_at({"pod"}));
    sandbox_starts_[key] = since->as_int();
    for (const api::Value& ip : api::list_at(sandbox, {"addresses"}))
      addresses_[key].push_back({std::string(ip.string_or_empty()), since->as_int()});
  }
}

std::vector<Evidence::Address> Evidence::addresses_of(const api::corev1::Pod& pod) const {
  const auto found = addresses_.find(sandbox_key(pod));
  std::vector<Address> addresses = found == addresses_.end() ? std::vector<Address>() : found->second;
  // The sandbox of an earlier pod with this name may still run.
  for (Address& each : addresses) each.since = std::max(each.since, pod.metadata.creation_timestamp.unix_seconds());
  return addresses;
}

Evidence::Failures Evidence::of(const std::string& component, const std::string& subject) const {
  const auto found = failures_.find({component, subject});
  Failures failures = found == failures_.end() ? Failures() : found->second;
  std::ranges::stable_sort(failures, std::greater<>(), &api::RequestFailure::last);
  return failures;
}

Evidence::Failures Evidence::of_backend(const std::string& ip) const {
  std::string prefix = host_port(ip, 0);
  prefix.pop_back();
  Failures failures;
  for (auto each = failures_.lower_bound({"ingress", prefix});
       each != failures_.end() && each->first.first == "ingress" && each->first.second.starts_with(prefix); ++each)
    failures.insert(failures.end(), each->second.begin(), each->second.end());
  return failures;
}

Evidence::Failures Evidence::refused_at(const std::string& ip) const {
  const auto found = refused_by_target_.find(ip);
  return found == refused_by_target_.end() ? Failures() : found->second;
}

std::vector<api::Run> Evidence::runs_of(const std::string& workload) const {
  const auto found = runs_.find(workload);
  return found == runs_.end() ? std::vector<api::Run>() : found->second;
}

api::Time Evidence::recorded_since(const std::string& node) const {
  const auto found = recorded_since_.find(node);
  return found == recorded_since_.end() ? api::Time() : found->second;
}

int64_t Evidence::sandbox_start(const api::corev1::Pod& pod) const {
  const auto found = sandbox_starts_.find(sandbox_key(pod));
  return found == sandbox_starts_.end() ? 0 : found->second;
}

Evidence::Failures Evidence::refusals_of(const api::corev1::Pod& pod) {
  if (!std::exchange(has_refusals_, true))
    add("api", api::parse_value(helper_.get_path("/trireme/refusals").value_or("[]")).value_or({}));
  return of("api", pod.metadata.uid);
}

void Evidence::add(const std::string& component, const api::Value& list) {
  for (const api::Value& each : api::list_at(list, {})) {
    const auto text = [&](std::string_view name) { return std::string(each.text_at({name})); };
    const auto number = [&](std::string_view name) {
      const api::Value* value = each.find(name);
      return value != nullptr && value->is_int() ? std::clamp<int64_t>(value->as_int(), 0, UINT32_MAX) : 0;
    };
    const api::RequestFailure failure{text("subject"), text("target"), text("reason"),
                                      number("first"), number("last"), number("count")};
    failures_[{component, failure.subject}].push_back(failure);
    if (component == "proxy") refused_by_target_[failure.target].push_back(failure);
  }
}

std::string occurrences(const api::RequestFailure& failure) {
  const std::string count = failure.count > 1 ? fmt::format("{} times ", failure.count) : "";
  const std::string last = api::Time::from_unix(failure.last).to_string();
  if (failure.first == failure.last) return fmt::format("{}at {}", count, last);
  return fmt::format("{}from {} to {}", count, api::Time::from_unix(failure.first).to_string(), last);
}

void add_up(std::optional<api::RequestFailure>& sum, const api::RequestFailure& failure) {
  if (!sum) {
    sum = failure;
    return;
  }
  sum->first = std::min(sum->first, failure.first);
  sum->last = std::max(sum->last, failure.last);
  sum->count += failure.count;
}

bool is_ongoing(const api::RequestFailure& failure, WallTime now) {
  constexpr int64_t kRepeatedSeconds = 5;
  const bool is_repeated = failure.count == 0 ? failure.last - failure.first >= kRepeatedSeconds : failure.count >= 3;
  return is_repeated && now - api::Time::from_unix(failure.last).wall() < std::chrono::minutes(2);
}

}  // namespace trireme::explain
