#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "cluster/image_source.h"
#include "cluster/keeper.h"
#include "cluster/owner.h"
#include "cluster/owner_service.h"
#include "cluster/sudo.h"
#include "cluster/user_commands.h"
#include "cmd/cluster_verbs.h"
#include "cmd/commands.h"
#include "cmd/help.h"
#include "host/programs.h"
#include "linux/file.h"
#include "process/command_line.h"
#include "process/table.h"

namespace trireme::cmd {
namespace {

using cluster::Folder;
using Words = std::vector<std::string>;

std::string cluster_name(const ClusterFlags& flags) { return flags.name.empty() ? kDefaultCluster : flags.name; }

cluster::Request cluster_request(const char* action, const ClusterFlags& flags, Words arguments = {},
                                 const char* option = "") {
  return {.action = action,
          .cluster = cluster_name(flags),
          .nodes = flags.node.empty() ? Words() : Words{flags.node},
          .arguments = std::move(arguments),
          .option = option,
          .has_default_name = flags.name.empty()};
}

/// Prints a line for each text of the answer.
Status print_answer(const Result<cluster::Answer>& answer, std::string_view before = "", std::string_view after = "") {
  TRY(answer.status());
  for (const std::string& text : *answer) fmt::print("{}{}{}\n", before, text, after);
  return {};
}

Status list_clusters(const ClusterFlags& flags, const Words&) {
  TRY_ASSIGN(const auto clusters, cluster::list_clusters());
  const uid_t caller = host::Account::of_caller().uid;
  const bool shows_owner = flags.output == "json" || std::ranges::any_of(clusters, [&](const auto& each) {
                             return each.spec.kubeconfig_owner != caller;
                           });
  Words columns = {"NAME", "STATE", "NODES", "CONTEXT", "API", "PORTS"};
  if (shows_owner) columns.emplace_back("OWNER");
  process::Table table(std::move(columns));
  for (const auto& [name, state, running, spec, is_private] : clusters) {
    api::Value::Array ports;
    for (const cluster::Port& port : spec.ports) ports.emplace_back(port.to_string());
    api::Value::Array row = {name,
                             state,
                             spec.no_node ? "none" : fmt::format("{}/{}", running, spec.nodes.size()),
                             spec.context,
                             spec.api.listener(),
                             ports};
    if (is_private) row = {name, state, "-", "-", "-", ports};
    if (shows_owner) row.emplace_back(cluster::user_name(spec.kubeconfig_owner));
    table.add(std::move(row));
  }
  if (table.empty() && flags.output != "json") {
    fmt::print(stderr, "There is no cluster in {}.\n", cluster::roots_clusters_folder());
  } else {
    fmt::print("{}", table.in_format(flags.output));
  }
  return {};
}

Status set_running(const ClusterFlags& flags, bool runs) {
  TRY(runs ? cluster::restart_with_context(cluster_request("start", flags))
           : cluster::submit(cluster_request("stop", flags)).status());
  fmt::print("{} is {}.\n", flags.node.empty() ? "The cluster " + cluster_name(flags) : flags.node,
             runs ? "running" : "stopped");
  return {};
}

Status set_settings(const ClusterFlags& flags, const Words& settings) {
  for (const std::string& setting : settings) {
    if (!setting.contains('='))
      return Status::bad_request(fmt::format("\"{}\" is not NAME=VALUE; --name selects a cluster", setting));
  }
  ClusterFlags with_settings = flags;
  with_settings.settings = settings;
  return change_cluster(with_settings, cluster_request("", flags));
}

Status delete_cluster(const cluster::Request& request) {
  TRY(cluster::delete_with_context(request).status());
  fmt::print("The cluster {} is deleted.\n", request.cluster);
  return {};
}

Status delete_own_clusters() {
  TRY_ASSIGN(const auto clusters, cluster::list_clusters());
  for (const cluster::ListedCluster& each : clusters) {
    if (!each.is_own()) {
      fmt::print(stderr, "The cluster {} stays, because another user has created it.\n", each.name);
    } else if (const Status deleted = delete_cluster({"delete", each.name}); !deleted.is(Reason::kNotFound)) {
      TRY(deleted);
    }
  }
  return {};
}

Status delete_clusters(const ClusterFlags& flags, const Words&) {
  if (flags.all)
    return flags.name.empty() ? delete_own_clusters() : Status::bad_request("name a cluster, or give --all");
  Status deleted = delete_cluster(cluster_request("delete", flags));
  if (!deleted.is(Reason::kNotFound)) return deleted;
  if (flags.name.empty() && !cluster::list_clusters().value_or({}).empty())
    return Status::not_found(fmt::format("{}. Name the cluster to delete, or give --all", deleted.message()));
  // A CI job deletes its cluster also after a failed `create`.
  fmt::print("Nothing was deleted: {}.\n", deleted.message());
  return {};
}

Status print_logs(const ClusterFlags& flags, const Words&) {
  return cluster::hand_over(cluster_request("logs", flags, {}, flags.follow ? "follow" : ""));
}

Status execute_in_node(const ClusterFlags& flags, const Words& words) {
  return cluster::hand_over(cluster_request("exec", flags, words));
}

Status print_kubeconfig(const ClusterFlags& flags, const Words&) {
  TRY_ASSIGN(const auto credentials, cluster::Credentials::of(cluster::submit(cluster_request("credentials", flags))));
  fmt::print("{}", credentials.kubeconfig);
  return {};
}

Status add_node(const ClusterFlags& flags, const Words&) {
  return print_answer(cluster::submit(cluster_request("add-node", flags, flags.settings, flags.server ? "server" : "")),
                      "", " has joined.");
}

Status remove_nodes(const ClusterFlags& flags, const Words& names) {
  return print_answer(cluster::submit(cluster_request("remove-node", flags, names)), "", " is removed.");
}

Status publish_ports(const ClusterFlags& flags, const Words& texts) {
  return print_answer(cluster::submit(cluster_request("publish", flags, texts)));
}

Status unpublish_ports(const ClusterFlags& flags, const Words& texts) {
  return cluster::submit(cluster_request("unpublish", flags, texts)).status();
}

Result<cluster::ImageSource> find_image_source(const std::string& name) {
  const bool is_path = name == "-" || name.starts_with('/') || name.starts_with('.');
  if (is_path || (linux::exists(name) && !linux::is_directory(name))) return cluster::ImageSource::of_archive(name);
  auto image = cluster::ImageSource::of_engine(name);
  if (image.ok()) return image;
  return Status::not_found(fmt::format("\"{}\" is no file, and no local image:\n  {}", name, image.status().message()));
}

Status load_all(const ClusterFlags& flags, const Words& names) {
  std::vector<cluster::ImageSource> sources;
  for (const std::string& name : names) {
    TRY_ASSIGN(sources.emplace_back(), find_image_source(name));
  }
  for (const cluster::ImageSource& source : sources)
    TRY(print_answer(source.load(cluster_request("load", flags)), "Loaded "));
  return {};
}

Status unload_all(const ClusterFlags& flags, const Words& images) {
  return print_answer(cluster::submit(cluster_request("unload", flags, images)), "Removed ");
}

Status save_snapshot(const ClusterFlags& flags, const Words& names) {
  TRY(cluster::restart_with_context({.action = "snapshot",
                                     .cluster = cluster_name(flags),
                                     .snapshot = names.front(),
                                     .has_default_name = flags.name.empty()}));
  fmt::print("The cluster {} is saved as {}.\n", cluster_name(flags), names.front());
  return {};
}

Status reset_to_snapshot(const ClusterFlags& flags, const Words& names) {
  TRY(cluster::restart_with_context({.action = "reset",
                                     .cluster = cluster_name(flags),
                                     .snapshot = names.front(),
                                     .option = flags.name.empty() ? "" : "named",
                                     .has_default_name = flags.name.empty()}));
  fmt::print("The cluster {} is reset to {}.\n", cluster_name(flags), names.front());
  return {};
}

Status list_snapshots(const ClusterFlags& flags, const Words&) {
  TRY_ASSIGN(const cluster::Answer answer, cluster::list_snapshots());
  const api::Value caller = host::Account::of_caller().name;
  std::vector<api::Value::Array> rows;
  for (const std::string& row : answer) {
    TRY_ASSIGN(const api::Value cells, api::parse_value(row));
    rows.push_back(cells.as_array());
  }
  Words columns = {"NAME", "NODES", "SAVED"};
  if (flags.output == "json" || std::ranges::any_of(rows, [&](const auto& row) { return row.back() != caller; }))
    columns.emplace_back("OWNER");
  process::Table table(columns);
  for (api::Value::Array& row : rows) {
    row.resize(columns.size());
    table.add(std::move(row));
  }
  fmt::print("{}", table.in_format(flags.output));
  return {};
}

Status delete_snapshots(const ClusterFlags& flags, const Words& names) {
  for (const char* option : {"check", ""}) {
    for (const std::string& name : names)
      TRY(cluster::submit({.action = "delete-snapshot", .snapshot = name, .arguments = {flags.owner}, .option = option},
                          cluster::is_roots_snapshot(name))
              .status());
  }
  return {};
}

Status clear_cache(const ClusterFlags&, const Words&) {
  const std::string cache = std::filesystem::path(cluster::image_cache_folder()).filename();
  return cluster::submit({"clear-cache"}, cluster::is_roots(cache)).status();
}

Status keep_cluster(const ClusterFlags& flags, const Words&) {
  TRY_ASSIGN(const Folder folder, Folder::find(cluster_name(flags)));
  return cluster::run_keeper(folder);
}

Status serve_owner_request(const ClusterFlags&, const Words& words) {
  int connection = -1;
  std::from_chars(words.back().data(), words.back().data() + words.back().size(), connection);
  return cluster::serve_owner_request(words.front(), connection);
}

struct Verb {
  std::string_view name;
  /// "[NAME]" is the cluster's. Other words are required unless they have brackets, and "..." lets them repeat.
  std::string_view arguments;
  std::string_view flags;    ///< With blanks between them.
  std::string_view summary;  ///< Empty for a verb that only Trireme itself uses.
  Status (*run)(const ClusterFlags& flags, const Words& arguments);
};

constexpr Verb kVerbs[] = {
    {"create", "[NAME]",
     "name nodes servers no-node fake-nodes config from emulated-version set mount publish host-port api-port registry "
     "subnet context kubeconfig dry-run",
     "make a cluster and its context", [](const ClusterFlags& flags, const Words&) { return create_cluster(flags); }},
    {"list", "", "output", "list the clusters", list_clusters},
    {"stop", "[NAME]", "name node", "stop a cluster, or one --node",
     [](const ClusterFlags& flags, const Words&) { return set_running(flags, false); }},
    {"start", "[NAME]", "name node", "start it again",
     [](const ClusterFlags& flags, const Words&) { return set_running(flags, true); }},
    {"set", "[SETTING=VALUE...]", "name unset mount host-port proxy", "change a cluster's settings, or print them",
     set_settings},
    {"delete", "[NAME]", "name all", "remove a cluster and its context", delete_clusters},
    {"logs", "[NAME]", "name node follow", "print the logs of the nodes", print_logs},
    {"kubeconfig", "[NAME]", "name", "print the administrator's kubeconfig", print_kubeconfig},
    {"add-node", "[NAME]", "name server set", "add a node", add_node},
    {"remove-node", "NODE...", "name", "remove nodes with their data", remove_nodes},
    {"exec", "[-- COMMAND...]", "name node", "run a command or a shell in a node", execute_in_node},
    {"publish", "PORT...", "name", "publish ports, written as for --publish", publish_ports},
    {"unpublish", "HOST-PORT...", "name", "close published ports", unpublish_ports},
    {"load", "IMAGE|ARCHIVE...", "name", "give the nodes images of Docker, podman or files", load_all},
    {"unload", "IMAGE...", "name", "remove loaded images", unload_all},
    {"snapshot", "SNAPSHOT", "name", "save objects, volumes and images", save_snapshot},
    {"reset", "SNAPSHOT", "name", "return to a snapshot", reset_to_snapshot},
    {"snapshots", "", "output", "list the snapshots", list_snapshots},
    {"delete-snapshot", "SNAPSHOT...", "owner", "remove snapshots", delete_snapshots},
    {"clear-cache", "", "", "remove the pulled images that clusters share", clear_cache},
    {"privileged", "[REQUEST]", "", "",
     [](const ClusterFlags&, const Words& words) { return cluster::serve_request(words); }},
    {"owner-request", "NAME DESCRIPTOR...", "", "", serve_owner_request},
    {"keeper", "[NAME]", "", "", keep_cluster},
};

std::string usage_of_all_verbs() {
  std::string text = "trireme cluster VERB [flags]";
  for (const Verb& verb : kVerbs) {
    if (!verb.summary.empty())
      text += fmt::format("\n  {:<29}{}", fmt::format("{} {}", verb.name, verb.arguments), verb.summary);
  }
  return text +
         "\n\nThrow-away clusters on this machine. For nodes, the command calls sudo, but not when a cluster's creator "
         "lists it, prints its kubeconfig or loads images. `trireme cluster VERB --help` lists the flags of one verb.";
}

/// An unset variable in a script must not select the default cluster, all nodes or the user's own kubeconfig.
void refuse_empty_text(FlagSet::Flag& flag) {
  if (flag.type != FlagSet::Type::kText) return;
  flag.set = [set = flag.set](std::string_view text) {
    return text.empty() ? Status::bad_request("the value is empty; give one, or omit the flag") : set(text);
  };
}

/// `verb` is null for the help of all verbs.
FlagSet cluster_flags(const Verb* verb, ClusterFlags& given) {
  FlagSet flags(verb == nullptr ? usage_of_all_verbs()
                                : fmt::format("trireme cluster {} {}: {}", verb->name, verb->arguments, verb->summary));
  const auto takes = [&](std::string_view name) { return verb == nullptr || is_listed(name, verb->flags); };
  const auto add = [&](const char* name, auto* value, const char* help) {
    if (takes(name)) refuse_empty_text(flags.add(name, value, help));
  };
  add("name", &given.name, "the cluster (default: dev)");
  add("nodes", &given.nodes, "number of nodes, the servers included");
  add("servers", &given.servers, "how many of them are servers; more than one need etcd");
  add("no-node", &given.no_node, "only a control plane, which needs no root");
  add("fake-nodes", &given.fake_nodes, "nodes that report their pods as running, without containers");
  add("config", &given.config, "a configuration file of kind; - is the standard input");
  add("from", &given.from, "clone this snapshot");
  add("emulated-version", &given.emulated_version, "serve the API of this Kubernetes release, 1.32 to 1.36");
  if (takes("set"))
    flags.add_unsplit("set", &given.settings, "NAME=VALUE: any setting of `trireme server`; may be repeated");
  if (takes("unset"))
    flags.add_unsplit("unset", &given.unset,
                      "SETTING[=VALUE], mount=NODE-PATH or host-port=PORT: remove it; may be repeated");
  if (takes("proxy"))
    refuse_empty_text(flags.add_choice("proxy", &given.proxy, {"env", "none"},
                                       "replace the cluster's HTTP proxy by that of this shell, or remove it"));
  if (takes("mount"))
    flags.add_unsplit("mount", &given.mounts,
                      "HOST-PATH[:NODE-PATH][:ro]: give all nodes a file or folder; may be repeated");
  if (takes("publish"))
    flags
        .add("publish", &given.ports,
             "[ADDRESS:][HOST-PORT:]NODE-PORT[/udp][@NODE]: publish a node's port, by default on 127.0.0.1")
        .also("p");
  add("host-port", &given.host_ports, "ports of this machine's loopback that nodes reach as localhost:PORT");
  add("api-port", &given.api_port, "[ADDRESS:]PORT of the API (default: a free port of 127.0.0.1)");
  add("subnet", &given.subnet, "the nodes' network, an IPv4 /24 (default: one that the host has no route to)");
  add("registry", &given.registry, "run a local registry on this port");
  add("context", &given.context, "name of its context (default: trireme-NAME)");
  add("kubeconfig", &given.kubeconfig, "file that gets the context, or none (default: as kubectl chooses)");
  add("dry-run", &given.dry_run, "check the settings and print the cluster's description");
  add("node", &given.node, "only this node");
  add("server", &given.server, "the new node is a server");
  add("owner", &given.owner, "the user who owns the snapshots, if that is another one");
  add("all", &given.all, "all clusters that you have created; for root, all");
  if (takes("follow")) flags.add("follow", &given.follow, "keep printing new lines").also("f");
  if (takes("output")) process::add_output_flag(flags, given.output);
  if (verb != nullptr) return flags;
  std::vector<VerbHelp> verbs;
  for (const Verb& each : kVerbs) verbs.push_back({.name = each.name, .flags = each.flags});
  FlagSet shown = flags_by_verb(flags, verbs, {});
  shown.set_common("name nodes servers no-node config from set mount publish registry");
  return shown;
}

/// The nodes get these as their host's. A request for help must not call this, because `install` makes such requests
/// for the man pages, and then checks the programs on its PATH.
void use_own_programs() { host::set_programs_on_path(host::own_shipped_folder().has_value()); }

Status run_cluster_verb(const Words& words) {
  const Verb* verb = std::ranges::find(kVerbs, words.empty() ? "" : words.front(), &Verb::name);
  ClusterFlags given;
  FlagSet flags = cluster_flags(verb == std::end(kVerbs) ? nullptr : verb, given);
  if (process::print_help_if_asked(flags, {words.begin(), std::ranges::find(words, "--")})) return {};
  if (verb == std::end(kVerbs))
    return Status::bad_request(fmt::format("cluster: {}; `trireme cluster --help` lists them",
                                           words.empty() ? "name a verb" : "unknown verb \"" + words.front() + "\""));
  const bool takes_name = verb->arguments == "[NAME]";
  const size_t most = verb->arguments.empty() ? 0 : !verb->arguments.contains("...") ? 1 : words.size();
  TRY_ASSIGN(const Words arguments, parse_arguments(flags, {words.begin() + 1, words.end()}, most));
  if (arguments.empty() && most > 0 && !verb->arguments.starts_with('['))
    return Status::bad_request(fmt::format("usage: trireme cluster {} {}", verb->name, verb->arguments));
  if (takes_name && !arguments.empty()) {
    // An empty variable in a script must not mean the default cluster.
    TRY(Folder::of(arguments.front()).status());
    if (!given.name.empty() && given.name != arguments.front())
      return Status::bad_request("the argument and --name are different clusters");
    given.name = arguments.front();
  }
  if (verb->name != "exec" && std::ranges::count(arguments, "") > 0)
    return Status::bad_request(
        fmt::format("an argument is empty; usage: trireme cluster {} {}", verb->name, verb->arguments));
  use_own_programs();
  return verb->run(given, arguments);
}

}  // namespace

int cluster_command(const Words& words) {
  if (words.empty() || words.front() != "machine") return exit_code(run_cluster_verb(words));
  use_own_programs();
  return cluster_machine({words.begin() + 1, words.end()});
}

}  // namespace trireme::cmd
