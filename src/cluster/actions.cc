// What each request does in the folder of all clusters. Nothing here reads or writes a kubeconfig of the user.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "api/time.h"
#include "api/value.h"
#include "base/environment.h"
#include "base/word_list.h"
#include "cluster/access.h"
#include "cluster/descriptions.h"
#include "cluster/images.h"
#include "cluster/logs.h"
#include "cluster/operations.h"
#include "cluster/owner.h"
#include "cluster/request.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

Result<Answer> no_answer(const Status& status) { return status.ok() ? Result(Answer()) : status; }

std::string item_at(const std::vector<std::string>& items, size_t index) {
  return index < items.size() ? items[index] : "";
}

Result<Answer> credentials_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::find(request.cluster));
  return credentials_of(folder);
}

Result<Answer> describe_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::find(request.cluster));
  return describe_cluster(folder, folder.keeper_pid() != 0);
}

Result<Answer> settings_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::find(request.cluster));
  return settings_of(folder);
}

/// Naming a snapshot allows reading it, also if it is another user's.
void warn_of_snapshots_owner(const Snapshot& snapshot) {
  if (const auto saved = snapshot.state.read_spec(); saved.ok())
    warn_of_other_owner("snapshot", snapshot.name, saved->kubeconfig_owner);
}

/// The argument is the spec. Answers the credentials.
Result<Answer> create_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::of(request.cluster));
  TRY_ASSIGN(Spec spec, Spec::parse(item_at(request.arguments, 0)));
  std::optional<Snapshot> origin;
  if (!request.snapshot.empty()) {
    TRY_ASSIGN(origin, Snapshot::find(request.snapshot));
  }
  TRY_ASSIGN(const Cluster made, Cluster::create(folder, std::move(spec), origin, request.option == "retain"));
  return credentials_action(request);
}

/// Answers the last spec.
Result<Answer> delete_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::of(request.cluster));
  TRY(linux::remove_tree(folder.failed_logs_folder()));
  TRY(Folder::find(request.cluster).status());
  TRY_ASSIGN(const Spec spec, Cluster::remove(folder, request.option == "keep-logs"));
  return Answer{spec.to_json()};
}

/// Answers the descriptions of all clusters, one after the other.
Result<Answer> list_action(const Request&) {
  Answer answer;
  for (const Folder& folder : Folder::all())
    std::ranges::move(describe_cluster(folder, folder.keeper_pid() != 0), std::back_inserter(answer));
  return answer;
}

/// Answers the credentials, because a start may renew the certificate.
Result<Answer> start_action(const Request& request, Cluster& cluster) {
  TRY(request.nodes.empty() ? cluster.start() : cluster.set_node_stopped(request.nodes.front(), false));
  const ProxyVariables of_caller = callers_proxy();
  if (names_proxy(of_caller) && stored_proxy(cluster.folder()).value_or(of_caller) != of_caller)
    fmt::print(stderr,
               "Warning: the cluster keeps its own proxy variables; `trireme cluster set --name {} --proxy env` gives "
               "it those of this shell\n",
               request.cluster);
  return credentials_action(request);
}

/// The argument is a `SettingChange`, and the option "env" or "none" replaces the proxy. Answers the credentials if the
/// cluster runs.
Result<Answer> set_action(const Request& request, Cluster& cluster) {
  TRY_ASSIGN(const SettingChange change, SettingChange::parse(item_at(request.arguments, 0)));
  std::optional<ProxyVariables> proxy;
  if (!request.option.empty()) proxy = request.option == "env" ? callers_proxy() : ProxyVariables();
  TRY(cluster.change(change, proxy));
  return cluster.folder().keeper_pid() == 0 ? Answer() : credentials_action(request);
}

Result<Answer> stop_action(const Request& request, Cluster& cluster) {
  return no_answer(request.nodes.empty() ? cluster.stop() : cluster.set_node_stopped(request.nodes.front(), true));
}

/// The arguments are the node's settings. Answers its name.
Result<Answer> add_node_action(const Request& request, Cluster& cluster) {
  TRY_ASSIGN(std::string name, cluster.add_node(request.option == "server", request.arguments));
  return Answer{std::move(name)};
}

Result<Answer> remove_nodes_action(const Request& request, Cluster& cluster) {
  TRY(cluster.remove_nodes(request.arguments));
  return request.arguments;
}

/// Answers a sentence for each port.
Result<Answer> publish_action(const Request& request, Cluster& cluster) {
  std::vector<Port> ports;
  for (const std::string& text : request.arguments) {
    TRY_ASSIGN(ports.emplace_back(), Port::parse(text));
  }
  TRY_ASSIGN(ports, cluster.publish(ports));
  Answer answer;
  for (const Port& port : ports) answer.push_back(port.describe());
  return answer;
}

Result<Answer> unpublish_action(const Request& request, Cluster& cluster) {
  std::vector<uint16_t> ports;
  for (const std::string& text : request.arguments) {
    TRY_ASSIGN(ports.emplace_back(), parse_port_number(text));
  }
  return no_answer(cluster.unpublish(ports));
}

/// The arguments are `source` and `name` of an `ImageLoad`. Answers the images.
Result<Answer> load_action(const Request& request) {
  TRY_ASSIGN(const Cluster cluster, Cluster::open(request.cluster, Sharing::kShared));
  return load_images(cluster.folder(), cluster.spec(),
                     {request.input, item_at(request.arguments, 0), item_at(request.arguments, 1), request.nodes});
}

Result<Answer> unload_action(const Request& request, Cluster& cluster) {
  return unload_images(cluster.folder(), cluster.spec(), request.arguments);
}

/// Answers the credentials if the cluster has restarted.
Result<Answer> snapshot_action(const Request& request, Cluster& cluster) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::of(request.snapshot));
  TRY(cluster.save(snapshot));
  return cluster.folder().keeper_pid() == 0 ? Answer() : credentials_action(request);
}

/// Answers the credentials. The option "named" allows a snapshot of another cluster.
Result<Answer> reset_action(const Request& request, Cluster& cluster) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::find(request.snapshot));
  if (request.option != "named") TRY(cluster.check_owns(snapshot, "say with --name which cluster is to be reset"));
  warn_of_snapshots_owner(snapshot);
  TRY(cluster.reset(snapshot));
  return credentials_action(request);
}

Result<Answer> clone_spec_action(const Request& request) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::find(request.snapshot));
  TRY_ASSIGN(const Spec spec, spec_of_clone(snapshot));
  warn_of_snapshots_owner(snapshot);
  return Answer{spec.to_json()};
}

/// Answers a JSON array for each snapshot: its name, its number of nodes, its time, and its owner.
Result<Answer> snapshots_action(const Request&) {
  Answer answer;
  for (const Snapshot& snapshot : Snapshot::all()) {
    const Spec spec = snapshot.state.read_spec().value_or({});
    struct stat info {};
    ::stat(snapshot.state.spec_file().c_str(), &info);
    answer.push_back(api::to_json(api::Value::Array{
        snapshot.name, spec.no_node ? 0 : std::ssize(spec.nodes),
        api::Time(WallTime(std::chrono::seconds(info.st_ctime))).to_string(), user_name(spec.kubeconfig_owner)}));
  }
  return answer;
}

/// The argument names the owner, as it must for another user's snapshot. The option "check" removes nothing.
Result<Answer> delete_snapshot_action(const Request& request) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::find(request.snapshot));
  // A damaged snapshot has no owner, and must be removable.
  if (const auto saved = snapshot.state.read_spec(); saved.ok()) {
    const std::string owner = user_name(saved->kubeconfig_owner);
    const std::string named = item_at(request.arguments, 0);
    if (named.empty() ? !caller_acts_for(saved->kubeconfig_owner) : named != owner)
      return Status(Reason::kForbidden,
                    fmt::format("the snapshot \"{0}\" belongs to the user {1}; to delete it anyway, give --owner {1}",
                                snapshot.name, owner));
  }
  return no_answer(request.option == "check" ? Status() : snapshot.remove());
}

Result<Answer> exec_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::find(request.cluster));
  TRY_ASSIGN(Spec spec, folder.state().read_spec());
  if (spec.no_node) return Status::bad_request("the cluster has no nodes");
  TRY_ASSIGN(const NodeSpec* node,
             spec.find_node(request.nodes.empty() ? spec.nodes.at(0).name : request.nodes.front()));
  TRY_ASSIGN(std::vector<std::string> command, enter_node(folder, *node));
  const std::string_view path = environment_value("PATH");
  command.insert(command.end(), {"env", "KUBECONFIG=" + config::DataFolder().kubeconfig_file(), "HOME=/root",
                                 fmt::format("PATH=/run/bin:{}", path.empty() ? "/usr/bin" : path)});
  command.insert(command.end(), request.arguments.begin(), request.arguments.end());
  if (request.arguments.empty()) command.emplace_back("sh");
  return linux::replace_process(std::move(command));
}

template <Result<Answer> (*action)(const Request&, Cluster&)>
Result<Answer> with_lock(const Request& request) {
  TRY_ASSIGN(Cluster cluster, Cluster::open(request.cluster));
  static_cast<void>(store_keepers_proxy(cluster.folder()));  // A full disk must not prevent a stop.
  Result<Answer> answer = action(request, cluster);
  update_access(cluster.folder());
  return answer;
}

struct Action {
  std::string_view name;
  Result<Answer> (*run)(const Request&);
};

constexpr Action kActions[] = {
    {"create", create_action},
    {"delete", delete_action},
    {"list", list_action},
    {"describe", describe_action},
    {"credentials", credentials_action},
    {"settings", settings_action},
    {"await-others",
     [](const Request& request) { return no_answer(Cluster::open(request.cluster, Sharing::kShared).status()); }},
    {"start", with_lock<start_action>},
    {"stop", with_lock<stop_action>},
    {"set", with_lock<set_action>},
    {"add-node", with_lock<add_node_action>},
    {"remove-node", with_lock<remove_nodes_action>},
    {"publish", with_lock<publish_action>},
    {"unpublish", with_lock<unpublish_action>},
    {"load", load_action},
    {"unload", with_lock<unload_action>},
    {"snapshot", with_lock<snapshot_action>},
    {"reset", with_lock<reset_action>},
    {"clone-spec", clone_spec_action},
    {"snapshots", snapshots_action},
    {"delete-snapshot", delete_snapshot_action},
    {"clear-cache", [](const Request&) { return no_answer(linux::remove_tree(image_cache_folder())); }},
    {"exec", exec_action},
    {"logs",
     [](const Request& request) {
       return no_answer(print_logs(request.cluster, item_at(request.nodes, 0), request.option == "follow"));
     }},
    {"export-logs",
     [](const Request& request) { return no_answer(export_logs(request.cluster, item_at(request.arguments, 0))); }},
};

/// These warn of no other owner, because they are a further step of a verb, or name the owner in their own failure.
constexpr std::string_view kActionsWithoutWarning = "create describe await-others";

}  // namespace

Result<Answer> perform(const Request& request) {
  const Action* action = std::ranges::find(kActions, request.action, &Action::name);
  if (action == std::end(kActions)) return Status::bad_request("unknown action " + request.action);
  if (const auto folder = Folder::of(request.cluster); folder.ok()) {
    TRY(check_context(request, folder->last_spec()));
    TRY(check_owner(request));
    if (const auto owner = owner_of(*folder); owner && !is_among(kActionsWithoutWarning, request.action))
      warn_of_other_owner("cluster", folder->name, *owner);
  }
  return action->run(request);
}

}  // namespace trireme::cluster
