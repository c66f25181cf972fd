// What the owner of a cluster's folder does for each request. Nothing here reads or writes a kubeconfig of the user.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "api/time.h"
#include "api/value.h"
#include "base/environment.h"
#include "base/word_list.h"
#include "cluster/contexts.h"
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

/// Answers the spec, and the administrator's kubeconfig.
Result<Answer> credentials_action(const Request& request) {
  TRY_ASSIGN(const Folder folder, Folder::find(request.cluster));
  TRY_ASSIGN(const Spec spec, folder.state().read_spec());
  TRY_ASSIGN(std::string kubeconfig, admin_kubeconfig(folder.state(), spec));
  return Answer{spec.to_json(), std::move(kubeconfig)};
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

/// Answers four texts for each cluster: its name, its state, the number of running nodes, and its spec.
Result<Answer> list_action(const Request&) {
  Answer answer;
  for (const Folder& folder : Folder::all()) {
    const Spec spec = folder.last_spec();
    const auto running =
        std::ranges::count_if(spec.nodes, [&](const NodeSpec& node) { return folder.node_pid(node) != 0; });
    const char* state = linux::exists(folder.unfinished_file()) || spec.nodes.empty() ? "Unfinished"
                        : folder.keeper_pid() != 0                                    ? "Running"
                                                                                      : "Stopped";
    answer.insert(answer.end(), {folder.name, state, std::to_string(running), spec.to_json()});
  }
  return answer;
}

/// Answers the credentials, because a start may renew the certificate.
Result<Answer> start_action(const Request& request, Cluster& cluster) {
  TRY(request.nodes.empty() ? cluster.start() : cluster.set_node_stopped(request.nodes.front(), false));
  return credentials_action(request);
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
  TRY(cluster.reset(snapshot));
  return credentials_action(request);
}

Result<Answer> clone_spec_action(const Request& request) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::find(request.snapshot));
  TRY_ASSIGN(const Spec spec, spec_of_clone(snapshot));
  return Answer{spec.to_json()};
}

/// Answers a JSON array for each snapshot: its name, its number of nodes, and its time.
Result<Answer> snapshots_action(const Request&) {
  Answer answer;
  for (const Snapshot& snapshot : Snapshot::all()) {
    const Spec spec = snapshot.state.read_spec().value_or({});
    struct stat info {};
    ::stat(snapshot.state.spec_file().c_str(), &info);
    answer.push_back(
        api::to_json(api::Value::Array{snapshot.name, spec.no_node ? 0 : std::ssize(spec.nodes),
                                       api::Time(WallTime(std::chrono::seconds(info.st_ctime))).to_string()}));
  }
  return answer;
}

/// The option "check" only looks for the snapshot.
Result<Answer> delete_snapshot_action(const Request& request) {
  TRY_ASSIGN(const Snapshot snapshot, Snapshot::find(request.snapshot));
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
  return action(request, cluster);
}

struct Action {
  std::string_view name;
  Result<Answer> (*run)(const Request&);
};

constexpr Action kActions[] = {
    {"create", create_action},
    {"delete", delete_action},
    {"list", list_action},
    {"credentials", credentials_action},
    {"await-others",
     [](const Request& request) { return no_answer(Cluster::open(request.cluster, Sharing::kShared).status()); }},
    {"start", with_lock<start_action>},
    {"stop", with_lock<stop_action>},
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

/// Every action that is not listed here counts as a change.
constexpr std::string_view kReadingActions = "credentials logs export-logs";

Status check_owner_of_default(const Request& request) {
  if (!request.has_default_name || is_among(kReadingActions, request.action)) return {};
  TRY_ASSIGN(const Folder folder, Folder::of(request.cluster));
  const Spec spec = folder.last_spec();
  if (spec.nodes.empty() || belongs_to_caller(spec)) return {};
  return {Reason::kForbidden,
          fmt::format("the cluster \"{0}\" belongs to the user {1}; to change it anyway, add --name {0}", folder.name,
                      owner_name(spec))};
}

}  // namespace

Result<Answer> perform(const Request& request) {
  const Action* action = std::ranges::find(kActions, request.action, &Action::name);
  if (action == std::end(kActions)) return Status::bad_request("unknown action " + request.action);
  if (const auto folder = Folder::of(request.cluster); folder.ok() && !request.context.empty()) {
    if (const std::string context = folder->last_spec().context; !context.empty() && context != request.context)
      return Status::not_found(
          fmt::format("the cluster \"{}\" has the context {}, not {}; use `trireme cluster` for it", request.cluster,
                      context, request.context));
  }
  TRY(check_owner_of_default(request));
  return action->run(request);
}

}  // namespace trireme::cluster
