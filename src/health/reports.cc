#include "health/reports.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "api/codec.h"
#include "api/types/coordinationv1.h"
#include "api/value.h"
#include "base/hash.h"
#include "base/metrics.h"

namespace trireme::health {
namespace {

using api::coordinationv1::Lease;
using api::corev1::Node;

constexpr const char* kLeaseNamespace = "kube-system";
constexpr std::chrono::seconds kLeaseDuration{180};

std::string reports_selector() { return fmt::format("{}=true", kProblemsKey); }

void add_reported(const api::metav1::ObjectMeta& object, const std::string& machine, std::vector<Problem>& all) {
  auto problems = decode_problems(object.annotations.get(kProblemsKey), machine);
  if (problems.ok()) {
    std::ranges::move(*problems, std::back_inserter(all));
  } else {
    all.push_back(
        {object.name, "report", problems.status().message(), fmt::format("Remove the label {}", kProblemsKey)});
  }
}

bool has_part(const std::vector<Problem>& problems, const std::string& part) {
  return std::ranges::count(problems, part, &Problem::part) > 0;
}

}  // namespace

std::vector<Problem> published_problems(client::Client client, WallTime now) {
  // From the cache, which also answers while the store does not.
  const client::ListOptions labelled{.label_selector = reports_selector(), .resource_version = "0"};
  std::vector<Problem> all;
  const auto leases = client.list<Lease, api::coordinationv1::LeaseList>(kLeaseNamespace, labelled).value_or({});
  for (const Lease& lease : leases.items) {
    if (lease.spec.renew_time && now < lease.spec.renew_time->wall() + kLeaseDuration)
      add_reported(lease.metadata, lease.spec.holder_identity.value_or(""), all);
  }
  const auto nodes = client.list<Node, api::corev1::NodeList>("", labelled).value_or({});
  for (const Node& node : nodes.items) add_reported(node.metadata, node.metadata.name, all);
  return all;
}

Status withdraw_other_reports(client::Client client, const std::vector<std::string>& remaining) {
  const auto leases =
      client.list<Lease, api::coordinationv1::LeaseList>(kLeaseNamespace, {.label_selector = reports_selector()});
  TRY(leases.status());
  for (const Lease& lease : leases->items) {
    if (std::ranges::count(remaining, lease.spec.holder_identity.value_or("")) > 0) continue;
    const Status removed = client.remove<Lease>(kLeaseNamespace, lease.metadata.name);
    if (!removed.is(Reason::kNotFound)) TRY(removed);
  }
  return {};
}

std::string problem_metrics(const std::vector<Problem>& problems) {
  std::set<std::string> series;  // A scrape fails on a series that comes twice.
  for (const Problem& each : problems)
    series.insert(metrics::label_text({"machine", "part"}, {each.machine, each.part}));
  std::string out;
  metrics::print_head(out, "trireme_machine_problem", "gauge", "1 for each part of any machine that is not healthy.");
  for (const std::string& labels : series) out += fmt::format("trireme_machine_problem{} 1\n", labels);
  return out;
}

Reporter::Reporter(Carrier carrier, std::string machine, client::Client client, std::shared_ptr<Clock> clock)
    : carrier_(carrier),
      machine_(std::move(machine)),
      client_(std::move(client)),
      clock_(std::move(clock)),
      events_(client_, clock_) {}

Status Reporter::publish(const std::vector<Problem>& problems) {
  record_events(problems);
  return carrier_ == Carrier::kNode ? write_node(problems) : write_lease(problems);
}

void Reporter::withdraw() {
  if (has_lease_) static_cast<void>(client_.remove<Lease>(kLeaseNamespace, lease_name()));  // Otherwise it expires.
}

/// A server without a node may have a name that no object can have.
std::string Reporter::lease_name() const { return fmt::format("trireme-server-{:016x}", fnv1a_64(machine_)); }

Status Reporter::write_lease(const std::vector<Problem>& problems) {
  auto present = client_.get<Lease>(kLeaseNamespace, lease_name());
  if (!present.ok() && !present.status().is(Reason::kNotFound)) return present.status();
  const bool exists = present.ok();
  has_lease_ = !problems.empty();
  if (!has_lease_) return exists ? client_.remove<Lease>(kLeaseNamespace, lease_name()) : Status();
  Lease lease = std::move(present).value_or({});
  lease.metadata.namespace_ = kLeaseNamespace;
  lease.metadata.name = lease_name();
  lease.metadata.labels[kProblemsKey] = "true";
  lease.metadata.annotations[kProblemsKey] = encode_problems(problems);
  lease.spec.holder_identity = machine_;
  lease.spec.lease_duration_seconds = static_cast<int32_t>(kLeaseDuration.count());
  lease.spec.renew_time = api::MicroTime(clock_->now());
  return (exists ? client_.update(lease) : client_.create(lease)).status();
}

Status Reporter::write_node(const std::vector<Problem>& problems) {
  const auto node = client_.get<Node>("", machine_);
  if (problems.empty() && node.status().is(Reason::kNotFound)) return {};
  TRY(node.status());
  const bool is_labelled = node->metadata.labels.contains(kProblemsKey);
  if (problems.empty() ? !is_labelled
                       : is_labelled && node->metadata.annotations.get(kProblemsKey) == encode_problems(problems))
    return {};
  api::Value patch;
  patch["metadata"]["labels"][kProblemsKey] = problems.empty() ? api::Value() : "true";
  patch["metadata"]["annotations"][kProblemsKey] = problems.empty() ? api::Value() : encode_problems(problems);
  return client_.patch<Node>("", machine_, client::PatchType::kMerge, api::to_json(patch)).status();
}

void Reporter::record_events(const std::vector<Problem>& problems) {
  api::corev1::ObjectReference node;
  node.kind = "Node";
  node.name = node.uid = machine_;  // As in the kubelet's events, by which `kubectl describe node` finds them.
  client::EventRecorder events = events_.recorder("trireme", machine_);
  for (const Problem& problem : problems) {
    if (!has_part(announced_, problem.part)) events.warning(node, "PartUnhealthy", problem.text());
  }
  for (const Problem& problem : announced_) {
    if (!has_part(problems, problem.part))
      events.normal(node, "PartHealthy", fmt::format("{} on {} is healthy again", problem.part, machine_));
  }
  announced_ = problems;
}

}  // namespace trireme::health
