#include "controllers/nodelifecycle/node_lifecycle_controller.h"

#include <algorithm>

#include "api/value.h"
#include "base/first_failure.h"
#include "base/log.h"
#include "client/retry.h"
#include "controllers/support/end_of_pass.h"
#include "controllers/support/pods.h"

namespace trireme::controllers {

using api::coordinationv1::Lease;
using api::corev1::Node;
using api::corev1::Pod;
namespace v1 = api::corev1;

namespace {

constexpr std::string_view kReadyByZone = "ready-by-zone";
constexpr std::string_view kUnreadyByZone = "unready-by-zone";
/// A key that no node can have.
constexpr const char* kAllUnready = "/unready";
/// As upstream has. A write that waits for a webhook then holds up only its own node.
constexpr int kNodeWorkers = 8;
/// A stale taint evicts pods, so a refused write is repeated soon.
constexpr client::RateLimit kNodeRetries{.maximum = std::chrono::seconds(10)};

void index_by_zone(client::Informer<Node>& nodes, std::string_view index, bool ready) {
  nodes.add_index(std::string(index), [ready](const Node& node) -> std::vector<std::string> {
    if ((ready_status(node) == v1::kConditionTrue) != ready) return {};
    return {zone_of(node)};
  });
}

client::Scope node_leases() {
  client::Scope scope;
  scope.ns = "kube-node-lease";
  return scope;
}

bool has_execute_taint(const Node& node) {
  return std::ranges::any_of(node.spec.taints, [](const v1::Taint& taint) {
    return taint.effect == v1::kTaintEffectNoExecute &&
           (taint.key == v1::kTaintNodeNotReady || taint.key == v1::kTaintNodeUnreachable);
  });
}

/// It was heard from, and is not any more. The kubelet of a node that says itself that it is not ready goes on telling
/// which of its pods are: those on the host's network are without a network plugin, too.
bool is_silent(const Node& node) { return ready_heartbeat(node) && ready_status(node) == v1::kConditionUnknown; }

/// Whether no lease was renewed well after that of `node`, as when a webhook refuses them all.
bool have_all_leases_stalled(client::Informer<Lease>& leases, const std::string& node, Duration margin) {
  const auto own = leases.get(node_leases().ns, node);
  if (!own || !own->spec.renew_time) return false;
  const api::MicroTime later(own->spec.renew_time->wall() + margin);
  return std::ranges::none_of(leases.list(), [&](const auto& each) { return each->spec.renew_time > later; });
}

}  // namespace

NodeLifecycleController::NodeLifecycleController(const ControllerContext& context)
    : Controller(context, "node-lifecycle-controller", kNodeWorkers, kNodeRetries),
      nodes_(context.informers->informer<Node>()),
      leases_(context.informers->informer<Lease>(node_leases())),
      pods_(context.informers->informer<Pod>()),
      events_(context.events->recorder("node-controller")),
      rates_{context.options.node_eviction_rate, context.options.secondary_node_eviction_rate,
             context.options.unhealthy_zone_threshold, context.options.large_cluster_size_threshold},
      evictions_("node_collector_evictions_total",
                 "Number of Node evictions that happened since current instance of NodeController started.", {"zone"}),
      update_duration_("node_collector_update_node_health_duration_seconds",
                       "Duration in seconds for NodeController to update the health of a single node.", {},
                       metrics::exponential_bounds(0.001, 4, 8)) {
  index_by_node(pods_);
  index_by_zone(nodes_, kReadyByZone, true);
  index_by_zone(nodes_, kUnreadyByZone, false);
  nodes_.add_handler([this](const NodePointer& before, const NodePointer& after) {
    const std::string& name = (after ? after : before)->metadata.name;
    if (!after) {
      forget(name);
      enqueue_unready_but(name);
      events_.normal(*before, "RemovingNode", fmt::format("Node {0} event: Removing Node {0} from Controller", name));
      return;
    }
    if (!before)
      events_.normal(*after, "RegisteredNode", fmt::format("Node {0} event: Registered Node {0} in Controller", name));
    if (!before || ready_heartbeat(*before) != ready_heartbeat(*after)) heard_from(name);
    enqueue(name);
  });
  leases_.add_handler([this](const auto& before, const auto& after) {
    if (after && (!before || before->spec.renew_time != after->spec.renew_time)) heard_from(after->metadata.name);
  });
  pods_.add_handler([this](const PodPointer& before, const PodPointer& after) {
    // A pod that turns ready on a node that is silent: its kubelet's last words came late.
    if (!after || after->spec.node_name.empty() || !is_ready(*after) || (before && is_ready(*before))) return;
    const NodePointer node = nodes_.get("", after->spec.node_name);
    if (node && is_silent(*node)) enqueue(node->metadata.name);
  });
}

void NodeLifecycleController::heard_from(const std::string& node) {
  const std::lock_guard lock(mutex_);
  known_[node].heard = clock().monotonic();
  known_[node].is_extended = false;
}

void NodeLifecycleController::forget(const std::string& node) {
  const std::lock_guard lock(mutex_);
  known_.erase(node);
}

Duration NodeLifecycleController::silence_left(const Node& node) {
  const auto& options = context().options;
  const Duration grace = ready_heartbeat(node) ? options.node_monitor_grace_period : options.node_startup_grace_period;
  const Duration now = clock().monotonic();
  const std::lock_guard lock(mutex_);
  const auto [entry, fresh] = known_.try_emplace(node.metadata.name);
  if (fresh) entry->second.heard = now;
  return entry->second.heard + grace - now;
}

void NodeLifecycleController::extend_if_late(const Node& node) {
  constexpr Duration kLate = std::chrono::seconds(3);
  const Duration overdue = -silence_left(node);
  const std::lock_guard lock(mutex_);
  Known& known = known_[node.metadata.name];
  if (overdue > kLate && !std::exchange(known.is_extended, true))
    known.heard += overdue + context().options.node_monitor_grace_period / 4;
}

Result<bool> NodeLifecycleController::has_unseen_renewal(const std::string& node) {
  const std::string ns = node_leases().ns;
  const auto cached = leases_.get(ns, node);
  // The manager's role may list these leases, but not get them.
  TRY_ASSIGN(const auto live, (shared_client().list<Lease, api::coordinationv1::LeaseList>(
                                  ns, {.field_selector = "metadata.name=" + node})));
  return !live.items.empty() && (!cached || cached->spec.renew_time != live.items.front().spec.renew_time);
}

std::map<std::string, ZoneHealth> NodeLifecycleController::zones() const {
  std::map<std::string, ZoneHealth> out;
  for (const auto& [zone, nodes] : nodes_.counts(kReadyByZone)) out[zone].ready = static_cast<int>(nodes);
  for (const auto& [zone, nodes] : nodes_.counts(kUnreadyByZone)) out[zone].not_ready = static_cast<int>(nodes);
  return out;
}

void NodeLifecycleController::note_readiness(const NodePointer& node) {
  const std::string now(ready_status(*node));
  std::string before;
  {
    const std::lock_guard lock(mutex_);
    before = std::exchange(known_[node->metadata.name].ready, now);
  }
  if (before == now) return;
  if (before == v1::kConditionTrue) {
    log::warning("Node is not ready", {{"node", node->metadata.name}, {"ready", now}});
    events_.normal(*node, "NodeNotReady", fmt::format("Node {} status is now: NodeNotReady", node->metadata.name));
  }
  enqueue_unready_but(node->metadata.name);
}

void NodeLifecycleController::enqueue_unready_but(const std::string& node) {
  constexpr size_t kManyNodes = 100;
  for (const auto& [zone, count] : nodes_.counts(kUnreadyByZone)) {
    // In a large outage, all the changes that are queued share one pass.
    if (count > kManyNodes && node != kAllUnready) return enqueue(kAllUnready);
    for (const NodePointer& other : nodes_.by_index(kUnreadyByZone, zone)) {
      if (other->metadata.name != node) enqueue(other->metadata.name);
    }
  }
}

bool NodeLifecycleController::may_evict(const Node& node, Duration& wait) {
  const auto all = zones();
  if (is_cut_off(all, rates_.threshold)) return false;
  // What was begun goes on, however many have followed.
  if (has_execute_taint(node)) return true;
  const std::string zone = zone_of(node);
  const double rate = eviction_rate(all, zone, rates_);
  if (rate <= 0) return false;
  const Duration now = clock().monotonic();
  const std::lock_guard lock(mutex_);
  Duration& next = next_eviction_[zone];
  if (next > now) {
    wait = next - now;
    return false;
  }
  next = now + std::chrono::duration_cast<Duration>(std::chrono::duration<double>(1 / rate));
  return true;
}

Status NodeLifecycleController::write_taints(const NodePointer& node, bool execute) {
  std::vector<v1::Taint> taints = node->spec.taints;
  if (!apply_taints(taints, wanted_taints(*node, execute), clock().now())) return {};
  return client::retry_on_conflict(clock(), [&]() -> Status {
    TRY_ASSIGN(Node fresh, client().get<Node>("", node->metadata.name));
    // Only what this pass knew is acted on: a node that changed since comes again.
    if (ready_status(fresh) != ready_status(*node)) return {};
    const bool had = has_execute_taint(fresh);
    // The view may not show yet what an earlier pass has begun.
    const bool goes_on = had && !is_cut_off(zones(), rates_.threshold);
    if (!apply_taints(fresh.spec.taints, wanted_taints(fresh, execute || goes_on), clock().now())) return {};
    const bool evicts = !had && has_execute_taint(fresh);
    TRY(client().update(fresh).status());
    if (evicts) evictions_.add({zone_of(fresh)});
    return {};
  });
}

Status NodeLifecycleController::write_labels(const NodePointer& node) {
  const auto labels = missing_beta_labels(*node);
  if (labels.empty()) return {};
  api::Value patch = api::Value::object();
  patch["metadata"] = api::Value::object();
  patch["metadata"]["labels"] = api::Value::object();
  for (const auto& [name, value] : labels) patch["metadata"]["labels"][name] = value;
  const std::string& name = node->metadata.name;
  const Status written = client().patch<Node>("", name, client::PatchType::kMerge, api::to_json(patch)).status();
  return written.is(Reason::kNotFound) ? Status() : written;
}

Status NodeLifecycleController::mark_pods_not_ready(const std::string& node) {
  Status failure;
  for (const PodPointer& pod : pods_.by_index(kPodsByNode, node)) {
    if (!is_ready(*pod)) continue;
    Pod changed = *pod;
    for (auto& condition : changed.status.conditions) {
      if (condition.type != v1::kPodReady) continue;
      condition.status = v1::kConditionFalse;
      condition.last_transition_time = api::Time(clock().now());
    }
    events_.warning(*pod, "NodeNotReady", "Node is not ready");
    const auto written = client().update_status(changed);
    if (!written.ok() && !written.status().is(Reason::kNotFound)) failure = written.status();
  }
  return failure;
}

Result<Outcome> NodeLifecycleController::reconcile(const std::string& key) {
  if (key == kAllUnready) enqueue_unready_but(key);
  const NodePointer node = nodes_.get("", key);
  if (!node) return Outcome::done();
  const Duration begin = clock().monotonic();
  const Result<Outcome> outcome = sync(node);
  update_duration_.observe({}, clock().monotonic() - begin);
  return outcome;
}

Result<Outcome> NodeLifecycleController::sync(const NodePointer& node) {
  const std::string& name = node->metadata.name;
  FirstFailure failure;
  bool is_lost = is_silent(*node);
  Duration next = silence_left(*node);
  if (next <= Duration::zero()) {
    Node changed = *node;
    if (mark_unknown(changed, clock().now())) {
      TRY_ASSIGN(const bool is_renewed, has_unseen_renewal(name));
      if (is_renewed) heard_from(name);
      extend_if_late(*node);
      next = silence_left(*node);
      if (next <= Duration::zero()) {
        // The change comes back as an event, and the taints follow from it.
        const Status written = client().update_status(changed).status();
        if (written.ok() || written.is(Reason::kNotFound)) return Outcome::done();
        // The node may just have reported, or it could not write either.
        if (written.is(Reason::kConflict) || written.is(Reason::kTimeout) || written.is(Reason::kServiceUnavailable))
          return written;
        if (have_all_leases_stalled(leases_, name, context().options.node_monitor_grace_period / 2)) {
          heard_from(name);  // Its silence is unknown, so its grace period begins again.
          return written;
        }
        failure.note(written);
        is_lost = is_silent(changed);
      }
    }
  }
  note_readiness(node);
  // The pods are first, because a write to the Node may wait for a webhook.
  if (is_lost) failure.note(mark_pods_not_ready(name));
  const bool ready = ready_status(*node) == v1::kConditionTrue;
  Duration wait{};
  const bool execute = !ready && ready_heartbeat(*node) && may_evict(*node, wait);
  failure.note(write_taints(node, execute));
  failure.note(write_labels(node));
  if (wait > Duration::zero() && (next <= Duration::zero() || wait < next)) next = wait;
  return end_of_pass(*this, name, failure.status(), next);
}

void NodeLifecycleController::print_metrics(std::string& out) const {
  const auto all = zones();
  const auto gauge = [&](std::string_view name, std::string_view help, auto value) {
    metrics::print_head(out, name, "gauge", help);
    for (const auto& [zone, health] : all) {
      out += fmt::format("{}{} {}\n", name, metrics::label_text({"zone"}, {zone}), value(health));
    }
  };
  gauge("node_collector_zone_size", "Gauge measuring number of registered Nodes per zones.",
        [](const ZoneHealth& zone) { return zone.ready + zone.not_ready; });
  gauge("node_collector_unhealthy_nodes_in_zone", "Gauge measuring number of not Ready Nodes per zones.",
        [](const ZoneHealth& zone) { return zone.not_ready; });
  gauge("node_collector_zone_health", "Gauge measuring percentage of healthy nodes per zone.",
        [](const ZoneHealth& zone) { return 100.0 * zone.ready / (zone.ready + zone.not_ready); });
  evictions_.print(out);
  update_duration_.print(out);
}

}  // namespace trireme::controllers
