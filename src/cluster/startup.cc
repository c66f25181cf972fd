#include "cluster/startup.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <future>
#include <map>

#include "api/local_path.h"
#include "api/types/rbacv1.h"
#include "api/value.h"
#include "api/volumes.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "cluster/contexts.h"
#include "cluster/images.h"
#include "cluster/keeper.h"
#include "cluster/node_command.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"
#include "join/control_plane.h"
#include "linux/file.h"
#include "linux/log_tail.h"
#include "net/x509.h"
#include "node/trial_socket.h"

namespace trireme::cluster {
namespace {

namespace corev1 = api::corev1;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// Returns the last failure after a minute.
Status await_success(const std::function<Status()>& attempt) {
  Status status;
  wait_until([&] { return (status = attempt()).ok(); }, seconds(60), milliseconds(5));
  return status;
}

size_t log_size(const Folder& folder, const NodeSpec& node) {
  struct stat info {};
  return ::stat(folder.log_file(node.name).c_str(), &info) == 0 ? static_cast<size_t>(info.st_size) : 0;
}

/// Omits the first `former_size` bytes, which an earlier run has written.
std::string end_of_log(const Folder& folder, const NodeSpec& node, size_t former_size) {
  const std::string lines = linux::last_log_lines(folder.log_file(node.name), 10);
  const size_t size = log_size(folder, node);
  if (size < former_size || size - former_size > lines.size()) return lines;
  return size == former_size ? "" : lines.substr(lines.size() + 1 - (size - former_size));
}

Status await_node(const Folder& folder, const NodeSpec& node, size_t former_log_size) {
  const auto is_ready = [&] { return linux::exists(folder.state().node_root(node) + kReadyFile); };
  const bool has_ended =
      wait_until([&] { return is_ready() || folder.node_pid(node) == 0; }, seconds(180), milliseconds(5));
  if (is_ready()) return {};
  return Status::unavailable(fmt::format("{} {}. Its log ends:\n{}", node.name,
                                         has_ended ? "has ended at its start" : "is not ready",
                                         end_of_log(folder, node, former_log_size)));
}

bool is_invited(const State& state, const NodeSpec& node) {
  const config::DataFolder data = state.data_folder(node);
  return node.number == 1 || linux::exists(node.is_server ? data.control_plane_file() : data.membership_file());
}

/// A worker with the setting `ingress` may read Ingresses and their certificates only by this binding.
Status allow_ingress(const NodeSpec& node, client::Client& admin) {
  api::rbacv1::ClusterRoleBinding binding;
  binding.metadata.name = "trireme-ingress:" + node.name;
  binding.role_ref.api_group = "rbac.authorization.k8s.io";
  binding.role_ref.kind = "ClusterRole";
  binding.role_ref.name = "system:trireme-ingress";
  binding.subjects.emplace_back().kind = "User";
  binding.subjects.back().name = "system:node:" + node.name;
  const Status created = admin.create(binding).status();
  return created.is(Reason::kAlreadyExists) ? Status() : created;
}

Status invite(const State& state, const Spec& spec, const NodeSpec& node, client::Client& admin) {
  join::TokenSettings settings{.ttl = std::chrono::minutes(10), .description = "for " + node.name};
  if (node.is_server) {
    TRY(join::let_servers_join(admin));
    settings.groups = {std::string(join::kServerTokenGroup)};
  }
  TRY_ASSIGN(const join::BootstrapToken token, join::create_signed_token(admin, settings));
  const NodeSpec& server = *std::ranges::find_if(spec.nodes, &NodeSpec::is_server);
  TRY_ASSIGN(const std::string authority, linux::read_file(state.data_folder(server).pki_folder() + "/ca.crt"));
  TRY_ASSIGN(const std::string hash, net::public_key_fingerprint(authority));
  TRY(linux::make_dirs(state.node_root(node) + "/etc/trireme"));
  return linux::replace_file(state.node_root(node) + kInvitationFile,
                             fmt::format("token: \"{}\"\nca-hash: \"{}\"\n", token.text(), hash));
}

/// Announces the registry as KEP-1755 says.
Status announce_registry(const Spec& spec, client::Client& admin) {
  constexpr std::string_view kNamespace = "kube-public";
  constexpr std::string_view kName = "local-registry-hosting";
  constexpr std::string_view kManager = "trireme-cluster";
  if (spec.registry_port == 0) {
    // The original of a clone may have had one.
    const auto old = admin.get<corev1::ConfigMap>(kNamespace, kName);
    const bool is_own =
        old.ok() && !old->metadata.managed_fields.empty() && old->metadata.managed_fields.front().manager == kManager;
    return is_own ? admin.remove<corev1::ConfigMap>(kNamespace, kName) : Status();
  }
  api::Value map = api::Value::Map{{"apiVersion", "v1"}, {"kind", "ConfigMap"}};
  map["metadata"]["name"] = kName;
  map["data"]["localRegistryHosting.v1"] = fmt::format("host: \"localhost:{0}\"\nhostFromClusterNetwork: \"{1}:{0}\"\n",
                                                       spec.registry_port, spec.address(kSwitchNumber).to_string());
  return admin
      .patch<corev1::ConfigMap>(kNamespace, kName, client::PatchType::kApply, api::to_json(map), "",
                                {std::string(kManager), /*force=*/true})
      .status();
}

/// A line for each pod that will run again after a restart of its node: "NAMESPACE/NAME", and for a ready one a blank
/// and its first container's id.
Result<std::string> describe_pods(const Spec& spec, client::Client& admin) {
  TRY_ASSIGN(const auto pods, (admin.list<corev1::Pod, corev1::PodList>("", {})));
  std::string lines;
  for (const corev1::Pod& pod : pods.items) {
    const auto node = std::ranges::find(spec.nodes, pod.spec.node_name, &NodeSpec::name);
    if (node == spec.nodes.end() || node->is_stopped || pod.metadata.deletion_timestamp ||
        pod.spec.restart_policy != "Always")
      continue;
    const auto ready = std::ranges::find(pod.status.conditions, "Ready", &corev1::PodCondition::type);
    const bool is_ready =
        ready != pod.status.conditions.end() && ready->status == "True" && !pod.status.container_statuses.empty();
    lines += fmt::format("{}/{} {}\n", pod.metadata.namespace_, pod.metadata.name,
                         is_ready ? pod.status.container_statuses.front().container_id : "");
  }
  return lines;
}

/// A pod's status says "ready" until its node has started, so only another container shows that it runs again.
void await_pods(const State& state, const Spec& spec, client::Client& admin) {
  const std::string before = linux::read_file(state.ready_pods_file()).value_or("");
  std::map<std::string_view, std::string_view> former_containers;
  for (const std::string_view line : split_list(before, '\n')) {
    if (const auto words = split(line, ' '); words.size() == 2) former_containers[words[0]] = words[1];
  }
  if (former_containers.empty()) return;
  std::vector<std::string> waiting;
  const auto all_run = [&] {
    const auto now = describe_pods(spec, admin);
    if (!now.ok()) return false;
    waiting.clear();
    for (const std::string_view line : split_list(*now, '\n')) {
      const auto words = split(line, ' ');
      if (former_containers.contains(words[0]) && (words.size() == 1 || words[1] == former_containers[words[0]]))
        waiting.emplace_back(words[0]);
    }
    return waiting.empty();
  };
  if (!wait_until(all_run, seconds(60), milliseconds(50)))
    fmt::print(stderr, "Warning: these pods are not ready again after a minute: {}\n", join_texts(waiting, ", "));
}

/// Pods can be created in the namespace default, and the fake nodes have registered.
Status await_objects(const Spec& spec, client::Client& admin) {
  if (spec.values_of("controllers").empty()) {
    TRY(await_success([&] {
          return admin.get<corev1::ServiceAccount>("default", "default").status();
        }).with_context("the cluster accepts no pods"));
  }
  const NodeSpec& first = spec.nodes.front();
  for (const std::string& setting : first.settings) {
    if (!setting.starts_with("fake-nodes=") || first.is_stopped) continue;
    const auto has_all = [&] {
      const auto nodes = admin.list<corev1::Node, corev1::NodeList>("", {.label_selector = "trireme.io/fake-node"});
      return nodes.ok() && setting == fmt::format("fake-nodes={}", nodes->items.size());
    };
    if (!wait_until(has_all, seconds(60), milliseconds(200)))
      fmt::print(stderr, "Warning: not all fake nodes have registered after a minute\n");
  }
  return {};
}

/// The kubelet and the scheduler refuse pods under any pressure.
Status check_no_pressure(const std::string& name, client::Client& admin) {
  corev1::Node node;
  TRY(await_success([&]() -> Status {
    TRY_ASSIGN(node, admin.get<corev1::Node>("", name));
    return {};
  }));
  for (const corev1::NodeCondition& condition : node.status.conditions) {
    if (condition.type.ends_with("Pressure") && condition.status == "True")
      return Status::unavailable(fmt::format("{} takes no pods: {}", name, condition.message));
  }
  return {};
}

}  // namespace

Status start_nodes(const Folder& folder, const Spec& spec) {
  const State state = folder.state();
  std::vector<const NodeSpec*> nodes;
  std::vector<const NodeSpec*> joining;  // The Node of an older node may have the conditions of its last run.
  std::map<std::string, size_t> log_sizes;
  for (const NodeSpec& node : spec.nodes) {
    log_sizes[node.name] = log_size(folder, node);
    if (!node.is_stopped) nodes.push_back(&node);
    if (!spec.no_node && !node.is_stopped && !linux::exists(state.data_folder(node).kubelet_folder()))
      joining.push_back(&node);
    if (!spec.no_node) TRY(link_loaded_images(state, node));
    // The keeper waits for a new invitation, because the old one may have expired.
    if (!is_invited(state, node)) TRY(linux::remove_tree(state.node_root(node) + kInvitationFile));
  }
  std::stable_partition(nodes.begin(), nodes.end(), [](const NodeSpec* node) { return node->is_server; });
  TRY(apply_spec(folder));
  const auto running =
      std::ranges::count_if(nodes, [&](const NodeSpec* node) { return node->is_server && is_invited(state, *node); });
  const auto members = std::ranges::count_if(
      spec.nodes, [&](const NodeSpec& node) { return node.is_server && is_invited(state, node); });
  if (running * 2 <= members) {
    fmt::print(stderr, "Warning: the API does not answer until more than half of the servers run\n");
    return {};
  }
  for (const NodeSpec* node : nodes) {
    if (node->is_server && is_invited(state, *node)) TRY(await_node(folder, *node, log_sizes[node->name]));
  }
  TRY_ASSIGN(client::Client admin, admin_client(state, spec));
  // The nodes share the host's kernel and programs, so the trial of one holds for all.
  // A cluster that has been used may have DNS or a network of its own, which need pods first.
  const auto depth = joining.size() == nodes.size() ? node::TrialDepth::kCluster : node::TrialDepth::kStart;
  std::future<Status> trial = std::async(
      std::launch::async, [&] { return node::request_trial(state.data_folder(*nodes.front()), depth).status(); });
  for (const NodeSpec* node : nodes) {
    const bool has_ingress = spec.is_on("ingress") || std::ranges::count(node->settings, "ingress=true") > 0;
    if (has_ingress && !node->is_server) TRY(allow_ingress(*node, admin));
    if (is_invited(state, *node)) continue;
    TRY(invite(state, spec, *node, admin));
    if (!node->is_server) continue;
    TRY(apply_spec(folder));
    TRY(await_node(folder, *node, log_sizes[node->name]));  // etcd takes one new member at a time.
  }
  TRY(apply_spec(folder));
  for (const NodeSpec* node : nodes) TRY(await_node(folder, *node, log_sizes[node->name]));
  for (const NodeSpec* node : nodes) await_loaded_images(folder, *node);
  TRY(announce_registry(spec, admin));
  TRY(await_objects(spec, admin));
  TRY(trial.get().with_context(nodes.front()->name));
  if (const Status removed = remove_unloaded_images(folder, spec); !removed.ok())
    fmt::print(stderr, "Warning: unloaded images were not removed: {}\n", removed.message());
  for (const NodeSpec* node : joining) TRY(check_no_pressure(node->name, admin));
  await_pods(state, spec, admin);
  return linux::remove_tree(state.ready_pods_file());
}

Status add_standard_class(const Folder& folder, const Spec& spec) {
  using api::storagev1::StorageClass;
  if (spec.no_node || join_texts(spec.values_of("disable"), ",").contains("local-")) return {};
  TRY_ASSIGN(client::Client admin, admin_client(folder.state(), spec));
  StorageClass standard;
  standard.metadata.name = "standard";
  for (const std::string_view key : {api::kIsDefaultClass, api::kLocalPathBuiltIn})
    standard.metadata.annotations.insert_or_assign(key, "true");
  standard.provisioner = api::kSharedLocalPathProvisioner;
  standard.volume_binding_mode = std::string(api::storagev1::kVolumeBindingWaitForFirstConsumer);
  TRY(admin.create(standard).status());
  api::Value patch;
  patch["metadata"]["annotations"][api::kIsDefaultClass] = nullptr;
  const Status patched =
      admin.patch<StorageClass>("", api::kLocalPathClass, client::PatchType::kMerge, api::to_json(patch)).status();
  return patched.is(Reason::kNotFound) ? Status() : patched;  // The built-in class yields to a default that exists.
}

Status delete_node_object(const Folder& folder, const Spec& spec, const std::string& name) {
  TRY_ASSIGN(client::Client admin, admin_client(folder.state(), spec));
  Status deleted;
  const auto has_answered = [&] {
    deleted = admin.remove<corev1::Node>("", name);
    return !deleted.is(Reason::kServiceUnavailable) && !deleted.is(Reason::kTimeout);
  };
  wait_until(has_answered, seconds(30), milliseconds(200));
  return deleted.is(Reason::kNotFound) ? Status() : deleted.with_context(name + " is removed, but its Node is not");
}

Status stop_nodes(const Folder& folder, const Spec& spec) {
  if (auto admin = admin_client(folder.state(), spec); admin.ok() && folder.keeper_pid() != 0)
    static_cast<void>(linux::write_file(folder.state().ready_pods_file(), describe_pods(spec, *admin).value_or("")));
  return end_keeper(folder, Ending::kGraceful).status();
}

}  // namespace trireme::cluster
