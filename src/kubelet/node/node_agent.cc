#include "kubelet/node/node_agent.h"

#include <algorithm>
#include <array>
#include <utility>

#include "api/codec.h"
#include "api/conditions.h"
#include "api/dial_back.h"
#include "api/ingress_source.h"
#include "api/local_path.h"
#include "api/names.h"
#include "api/validation/resources.h"
#include "api/value.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "client/time_limit.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Node;
using api::corev1::NodeStatus;

constexpr std::chrono::milliseconds kUnreadyCheck{100};  // while the node waits for its runtime or network
constexpr std::chrono::seconds kLateCheck{1};            // and when that takes longer than
constexpr std::chrono::seconds kSoon{10};
constexpr std::chrono::minutes kImageListAge{1};
/// Short enough for a second try within the node's grace period, and longer than a webhook's default timeout.
constexpr std::chrono::seconds kHeartbeatTimeout{20};
/// Upstream's time. A restart of the runtime must not take the node's pods out of their Services.
constexpr std::chrono::seconds kRuntimeDownAfter{30};

bool is_ready(const NodeStatus& status) {
  return std::any_of(status.conditions.begin(), status.conditions.end(),
                     [](const auto& condition) { return condition.type == "Ready" && condition.status == "True"; });
}

/// The labels that the kubelet restores whenever a client changes them.
std::array<std::pair<std::string_view, std::string_view>, 2> platform_labels(const MachineInfo& machine) {
  return {{{"kubernetes.io/os", "linux"}, {"kubernetes.io/arch", machine.architecture}}};
}

}  // namespace

NodeAgent::NodeAgent(const KubeletOptions& options, std::string node_name, MachineInfo machine,
                     std::vector<std::string> addresses, client::Client client, std::shared_ptr<cri::Runtime> runtime,
                     std::shared_ptr<Clock> clock, client::EventRecorder* events, std::function<NodeReport()> report)
    : options_(options),
      name_(std::move(node_name)),
      machine_(std::move(machine)),
      client_(client::with_time_limit(std::move(client), clock, kHeartbeatTimeout)),
      runtime_(std::move(runtime)),
      clock_(std::move(clock)),
      events_(events),
      report_(std::move(report)),
      addresses_(std::move(addresses)) {}

void NodeAgent::start(uint16_t server_port) {
  port_ = server_port;
  thread_ = named_thread("node-agent", [this](std::stop_token stop) { run(stop); });
  lease_thread_ = named_thread(
      "node-lease", [this](const std::stop_token& stop) { lease_.run(options_.node_lease_duration_seconds, stop); });
}

void NodeAgent::stop() {
  thread_.request_stop();
  lease_thread_ = {};
  if (thread_.joinable()) thread_.join();
}

bool NodeAgent::note_version(const Node& node) {
  resource_version_ = node.metadata.resource_version;
  const auto* ready = api::find_condition(node.status.conditions, api::corev1::kNodeReady);
  if (ready == nullptr || ready->status != "Unknown") return false;
  // One outage shows in several versions of the node, some of which may arrive after the report that ends it.
  if (std::exchange(last_outage_, ready->last_transition_time) != ready->last_transition_time) {
    outage_conditions_ = node.status.conditions;
  }
  return true;
}

void NodeAgent::observe(const Node& node) {
  lease_.set_owner(node.metadata.uid);
  const auto own = node_capacity(NodeFacts{options_, machine_, name_, {}, 0, {}, false, {}, {}, {}, report_(), {}, {}});
  api::Map<Quantity> extended;
  bool news = false;
  for (const auto& [name, amount] : node.status.capacity) {
    if (own.contains(name)) continue;
    extended.insert_or_assign(name, amount);
    news = news || node.status.allocatable.get(name) != amount;
  }
  std::set<std::string> unfounded;
  for (const auto& [name, amount] : node.status.allocatable) {
    if (!extended.contains(name) && !own.contains(name) && api::validation::is_extended_resource(name))
      unfounded.insert(name);
  }
  const std::lock_guard lock(mutex_);
  is_deleted_ = false;
  lacks_platform_ = std::ranges::any_of(platform_labels(machine_), [&](const auto& label) {
    return node.metadata.labels.get(label.first) != label.second;
  });
  const bool shows_outage = note_version(node);
  news = news || shows_outage || !unfounded.empty();
  extended_ = std::move(extended);
  unfounded_ = std::move(unfounded);
  const bool altered = accepted_ && !same_machine(node.status, *accepted_);
  if (!news && !altered) return;
  overdue_ = true;
  if (!news) {  // Two nodes of one name would answer each other without end.
    const Duration now = clock_->monotonic();
    if (corrected_at_ && now - *corrected_at_ < options_.node_status_update_frequency) return;
    corrected_at_ = now;
  }
  nap_.request_stop();
}

void NodeAgent::accept(Node node) {
  const std::lock_guard lock(mutex_);
  resource_version_ = std::move(node.metadata.resource_version);
  accepted_ = std::move(node.status);
}

void NodeAgent::set_addresses(std::vector<std::string> addresses) {
  const std::lock_guard lock(mutex_);
  addresses_ = std::move(addresses);
  nap_.request_stop();
}

void NodeAgent::report_now() {
  const std::lock_guard lock(mutex_);
  nap_.request_stop();
}

Status NodeAgent::network() const {
  const std::lock_guard lock(mutex_);
  return network_;
}

Duration NodeAgent::runtime_silence() const {
  const std::lock_guard lock(mutex_);
  return unanswered_since_ ? clock_->monotonic() - *unanswered_since_ : Duration::zero();
}

NodeFacts NodeAgent::gather() {
  NodeFacts facts{options_, machine_, name_, {}, port_, {}, false, {}, {}, {}, {}, clock_->now(), {}};
  {
    const std::lock_guard lock(mutex_);
    facts.addresses = addresses_;
    facts.extended = extended_;
    nap_ = std::stop_source();
    if (!unanswered_since_) unanswered_since_ = clock_->monotonic();
  }
  if (version_.runtime_name.empty()) {
    if (auto version = runtime_->version(); version.ok()) version_ = *version;
  }
  facts.runtime = version_;
  if (auto conditions = runtime_->status(); conditions.ok()) {
    runtime_conditions_ = std::move(*conditions);
    {
      const std::lock_guard lock(mutex_);
      network_ = network_state(*runtime_conditions_);
      unanswered_since_.reset();
    }
    Duration now = clock_->monotonic();
    if (images_stale_.exchange(false) || now - images_at_ > kImageListAge) {
      if (auto images = runtime_->list_images(); images.ok()) images_ = std::move(*images);
      images_at_ = now;
    }
  } else if (runtime_silence() >= kRuntimeDownAfter) {
    runtime_conditions_.reset();
  }
  facts.runtime_reachable = runtime_conditions_.has_value();
  if (runtime_conditions_) facts.runtime_conditions = *runtime_conditions_;
  facts.images = images_;
  facts.node_filesystem = filesystem_space(options_.root_dir);
  facts.report = report_();
  for (const auto& [name, count] : facts.report.devices) facts.extended.erase(name);
  return facts;
}

Status NodeAgent::register_node(const NodeFacts& facts) {
  Node wanted = make_node(facts);
  auto made = client_.create(wanted);
  if (made.ok()) {
    lease_.set_owner(made->metadata.uid);
    reported_ = made->status;
    accept(std::move(*made));
    reported_at_ = clock_->monotonic();
    registered_ = true;
    log::info("Registered node", {{"node", name_}});
    announce({}, reported_);
    return {};
  }
  // Admission may refuse the creation of a node that exists, for example while a webhook's pod waits for this kubelet.
  Result<Node> existing = client_.get<Node>("", name_);
  if (!existing.ok()) return made.status().is(Reason::kAlreadyExists) ? existing.status() : made.status();
  Node& present = *existing;
  lease_.set_owner(present.metadata.uid);
  reported_ = present.status;
  if (const std::string& boot = present.status.node_info.boot_id; !boot.empty() && boot != machine_.boot_id) {
    events_->warning(node_reference(name_), "Rebooted",
                     fmt::format("Node {} has been rebooted, boot id: {}", name_, machine_.boot_id));
  }
  api::Value missing = api::Value::object();
  for (const auto& [key, value] : node_labels(facts)) {
    if (present.metadata.labels.get(key) != value) missing["labels"][key] = value;
  }
  for (const auto& [key, value] : node_annotations(facts)) {
    if (present.metadata.annotations.get(key) != value) missing["annotations"][key] = value;
  }
  for (const std::string_view key : {api::kServesIngress, api::kDialsBack, api::kLocalPathCopier}) {
    if (present.metadata.annotations.contains(key) && !wanted.metadata.annotations.contains(key))
      missing["annotations"][key] = nullptr;
  }
  if (!missing.as_object().empty()) {
    api::Value patch = api::Value::object();
    patch["metadata"] = std::move(missing);
    metadata_patch_ = api::to_json(patch);
  }
  registered_ = true;
  (void)write_metadata();  // The labels precede the status Ready if they can. `run` repeats and reports a failure.
  const Status reported = report(facts, true);
  const std::lock_guard lock(mutex_);
  overdue_ = overdue_ || !reported.ok();
  return reported;
}

Status NodeAgent::write_metadata() {
  if (const std::lock_guard lock(mutex_); metadata_patch_.empty() && std::exchange(lacks_platform_, false)) {
    api::Value patch;
    for (const auto& [key, value] : platform_labels(machine_)) patch["metadata"]["labels"][key] = value;
    metadata_patch_ = api::to_json(patch);
  }
  if (metadata_patch_.empty()) return {};
  TRY(client_.patch<Node>("", name_, client::PatchType::kMerge, metadata_patch_).status());
  metadata_patch_.clear();
  return {};
}

Status NodeAgent::report(const NodeFacts& facts, bool force, const std::string& resource_version) {
  NodeStatus status = make_node_status(facts, reported_);
  bool due = force || clock_->monotonic() - reported_at_ >= options_.node_status_report_frequency;
  if (!due && !node_status_changed(status, reported_)) return {};
  // A strategic merge: conditions merge by type, and what others wrote stays. Addresses would, too, but a node may have
  // two of one type: they are replaced as a whole.
  TRY_ASSIGN(api::Value body, api::parse_value(api::encode_json(status)));
  api::Value replace = api::Value::object();
  replace["$patch"] = "replace";
  body["addresses"].push_back(std::move(replace));
  if (options_.has_cloud_controller()) body.erase("addresses");  // After the registration they are the controller's.
  for (const char* name : {"volumesInUse", "runtimeHandlers", "features"})
    body[name];  // Null clears what is no longer so.
  {
    const std::lock_guard lock(mutex_);
    for (const std::string& name : unfounded_) body["allocatable"][name] = api::Value();
  }
  // Others' capacities are theirs to tell: one that has been removed since must not come back.
  for (const auto& [name, amount] : facts.extended) body["capacity"].erase(name);
  api::Value patch = api::Value::object();
  patch["status"] = std::move(body);
  if (!resource_version.empty()) patch["metadata"]["resourceVersion"] = resource_version;
  auto patched = client_.patch<Node>("", name_, client::PatchType::kStrategicMerge, api::to_json(patch), "status");
  if (!patched.ok()) {
    if (patched.status().is(Reason::kNotFound)) registered_ = false;  // deleted: register again
    return patched.status();
  }
  accept(std::move(*patched));
  announce(reported_, status);
  reported_ = std::move(status);
  reported_at_ = clock_->monotonic();
  return {};
}

void NodeAgent::announce(const NodeStatus& before, const NodeStatus& after) {
  struct Row {
    std::string_view type;
    std::string_view good;
    std::string_view when_true;
    std::string_view when_false;
  };
  static constexpr Row kRows[] = {
      {"MemoryPressure", "False", "NodeHasInsufficientMemory", "NodeHasSufficientMemory"},
      {"DiskPressure", "False", "NodeHasDiskPressure", "NodeHasNoDiskPressure"},
      {"PIDPressure", "False", "NodeHasInsufficientPID", "NodeHasSufficientPID"},
      {"Ready", "True", "NodeReady", "NodeNotReady"},
  };
  for (const Row& row : kRows) {
    std::string old_value, new_value;
    for (const auto& condition : before.conditions) {
      if (condition.type == row.type) old_value = condition.status;
    }
    for (const auto& condition : after.conditions) {
      if (condition.type == row.type) new_value = condition.status;
    }
    if (old_value == new_value || new_value.empty()) continue;
    std::string_view reason = new_value == "True" ? row.when_true : row.when_false;
    events_->normal(node_reference(name_), reason, "Node " + name_ + " status is now: " + std::string(reason));
  }
}

Status NodeAgent::synchronize(bool is_conditional) {
  const NodeFacts facts = gather();
  bool given_up = false;
  std::string precondition;
  {
    const std::lock_guard lock(mutex_);
    given_up = std::exchange(overdue_, false);
    if (!outage_conditions_.empty()) reported_.conditions = std::exchange(outage_conditions_, {});
    if (is_conditional) precondition = resource_version_;
  }
  const Status status = registered_ ? report(facts, given_up, precondition) : Status();
  if (!status.ok() && given_up) {
    const std::lock_guard lock(mutex_);
    overdue_ = true;
  }
  return !registered_ && options_.register_node ? register_node(facts) : status;
}

Status NodeAgent::resolve_conflict() {
  TRY_ASSIGN(const Node current, client_.get<Node>("", name_));
  {
    const std::lock_guard lock(mutex_);
    note_version(current);
  }
  return synchronize(/*is_conditional=*/false);
}

void NodeAgent::note_trouble(const Status& heartbeat) {
  Status trouble;
  if (const auto* ready = api::find_condition(reported_.conditions, api::corev1::kNodeReady); !heartbeat.ok()) {
    if (!heartbeat.is(Reason::kServiceUnavailable) && !heartbeat.is(Reason::kTimeout)) trouble = heartbeat;
  } else if (ready != nullptr && !is_ready(reported_)) {
    trouble = Status::unavailable(ready->message);
  }
  const std::lock_guard lock(mutex_);
  if (trouble_.ok()) trouble_since_ = clock_->monotonic();
  trouble_ = std::move(trouble);
}

void NodeAgent::observe_deletion() {
  const std::lock_guard lock(mutex_);
  is_deleted_ = true;
}

Status NodeAgent::lasting_trouble() const {
  const std::lock_guard lock(mutex_);
  if (is_deleted_) return Status::not_found("its Node was deleted");
  return clock_->monotonic() - trouble_since_ < std::chrono::seconds(15) ? Status() : trouble_;
}

void NodeAgent::run(std::stop_token stop) {
  std::optional<Duration> troubled_since;  // not ready, or the API not reached
  bool failing = false;
  while (!stop.stop_requested()) {
    Status status = synchronize(/*is_conditional=*/true);
    if (status.is(Reason::kConflict)) status = resolve_conflict();
    if (status.ok() || (registered_ && status.is(Reason::kTimeout))) has_reported_ = true;
    if (const Status written = write_metadata(); status.ok()) status = written;
    const Duration now = clock_->monotonic();
    if (!status.ok() && !std::exchange(failing, true)) {
      log::warning("Could not report the node to the API; will try again", {{"node", name_}, {"error", status}});
    } else if (status.ok() && std::exchange(failing, false)) {
      log::info("The node is reported to the API again", {{"node", name_}});
    }
    if (status.ok()) status = lease_.last_attempt();
    note_trouble(status);
    Duration wait = options_.node_status_update_frequency;
    const bool troubled = !status.ok() || !is_ready(reported_) || runtime_silence() > Duration::zero();
    if (!troubled) troubled_since.reset();
    if (troubled && !troubled_since) troubled_since = now;
    if (troubled) wait = std::min<Duration>(wait, now - *troubled_since > kSoon ? kLateCheck : kUnreadyCheck);
    if (failing) wait = jittered_down(wait, api::system_random());
    std::stop_token awake;
    {
      const std::lock_guard lock(mutex_);
      awake = nap_.get_token();
    }
    std::stop_callback wake(stop, [this] {
      const std::lock_guard lock(mutex_);
      nap_.request_stop();
    });
    clock_->sleep_for(wait, awake);
  }
}

}  // namespace trireme::kubelet
