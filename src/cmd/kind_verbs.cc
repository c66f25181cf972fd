#include "cmd/kind_verbs.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <map>

#include "base/environment.h"
#include "base/text.h"
#include "base/version.h"
#include "client/kubeconfig.h"
#include "cluster/contexts.h"
#include "cluster/image_source.h"
#include "cluster/kind_config.h"
#include "cluster/owner.h"
#include "cluster/user_commands.h"
#include "cmd/cluster_verbs.h"
#include "cmd/help.h"
#include "linux/file.h"

namespace trireme::cmd {
namespace {

using Words = std::vector<std::string>;

#ifdef __aarch64__
constexpr std::string_view kKindPlatform = "linux/arm64";
#else
constexpr std::string_view kKindPlatform = "linux/amd64";
#endif

cluster::Request kind_request(const char* action, const std::string& name, bool has_default_name) {
  return {
      .action = action, .cluster = name, .context = cluster::kind_context(name), .has_default_name = has_default_name};
}

/// As Go prints a list with %q.
std::string go_quoted(const Words& names) {
  return names.empty() ? "[]" : fmt::format("[\"{}\"]", join_texts(names, "\" \""));
}

Words node_names_of(const cluster::Spec& spec) {
  Words names;
  for (const cluster::NodeSpec& node : spec.nodes) names.push_back(node.name);
  return names;
}

/// Omits other users' clusters, except the one `named`, because scripts pipe kind's lists into its other verbs.
Result<std::vector<cluster::ListedCluster>> kind_clusters(const std::string& named = "") {
  TRY_ASSIGN(auto clusters, cluster::list_clusters());
  std::erase_if(clusters, [&](const auto& each) {
    return each.spec.context != cluster::kind_context(each.name) || (!each.is_own() && each.name != named);
  });
  return clusters;
}

Status kind_create(const KindFlags& flags, const Words&) {
  for (const char* variable : {"KIND_EXPERIMENTAL_DOCKER_NETWORK", "KIND_EXPERIMENTAL_PODMAN_NETWORK",
                               "KIND_EXPERIMENTAL_CONTAINERD_SNAPSHOTTER"}) {
    if (!environment_value(variable).empty())
      return Status::bad_request(
          fmt::format("{} is not supported, because Trireme's nodes are not containers; unset it", variable));
  }
  std::string name = flags.name;
  TRY_ASSIGN(cluster::Spec spec, spec_by_kind_file(flags.config, name, flags.image));
  spec.context = cluster::kind_context(name);
  cluster::choose_kubeconfig(flags.kubeconfig, spec);
  fmt::print(stderr, "Creating cluster \"{}\" ...\n", name);
  const auto made =
      cluster::create_with_context({.action = "create", .cluster = name, .option = flags.retain ? "retain" : ""}, spec);
  if (!made.ok() && made.status().message().starts_with(fmt::format("the cluster \"{}\" exists already", name))) {
    TRY_ASSIGN(const cluster::Folder folder, cluster::Folder::of(name));
    std::string message = fmt::format("node(s) already exist for a cluster with the name \"{}\"", name);
    if (const auto owner = cluster::owner_of(folder); owner && !cluster::caller_acts_for(*owner))
      message += "; it belongs to the user " + cluster::user_name(*owner);
    return {Reason::kAlreadyExists, std::move(message)};
  }
  TRY(made.status());
  cluster::warn_of_kubeconfig(*made, /*was_named=*/!flags.kubeconfig.empty());
  fmt::print(
      stderr,
      "Set kubectl context to \"{0}\"\nTrireme runs this cluster. Try:\n\nkubectl cluster-info --context {0}{1}\n",
      spec.context, kubeconfig_flag(spec));
  return {};
}

/// As in kind, a cluster that does not exist counts as deleted.
Status kind_delete_named(const std::string& name, const KindFlags& flags) {
  if (!cluster::check_name(name).ok()) return {};
  const auto spec =
      cluster::delete_with_context(kind_request("delete", name, flags.has_default_name),
                                   flags.kubeconfig.empty() ? client::kubeconfig_paths() : Words{flags.kubeconfig});
  if (spec.ok()) fmt::print(stderr, "Deleted nodes: {}\n", go_quoted(node_names_of(*spec)));
  if (spec.status().is(Reason::kNotFound)) return {};
  return spec.status().with_context(fmt::format("failed to delete cluster \"{}\"", name));
}

Status kind_delete(const KindFlags& flags, const Words&) {
  fmt::print(stderr, "Deleting cluster \"{}\" ...\n", flags.name);
  return kind_delete_named(flags.name, flags);
}

Status kind_delete_many(const KindFlags& flags, const Words& given) {
  if (!flags.all && given.empty()) return Status::bad_request("no cluster names provided");
  Words names = flags.all ? Words() : given;
  if (flags.all) {
    TRY_ASSIGN(const auto clusters, kind_clusters());
    for (const cluster::ListedCluster& each : clusters) names.push_back(each.name);
  }
  for (const std::string& name : names) TRY(kind_delete_named(name, flags));
  fmt::print(stderr, "Deleted clusters: {}\n", go_quoted(names));
  return {};
}

Status kind_get_clusters(const KindFlags&, const Words&) {
  TRY_ASSIGN(const auto clusters, kind_clusters());
  if (clusters.empty()) fmt::print(stderr, "No kind clusters found.\n");
  for (const cluster::ListedCluster& each : clusters) fmt::print("{}\n", each.name);
  return {};
}

Status kind_get_nodes(const KindFlags& flags, const Words&) {
  if (!flags.all) TRY(cluster::check_owner(kind_request("describe", flags.name, flags.has_default_name)));
  TRY_ASSIGN(auto clusters, kind_clusters(flags.all ? "" : flags.name));
  std::erase_if(clusters, [&](const auto& each) { return !flags.all && each.name != flags.name; });
  if (clusters.empty())
    fmt::print(stderr, "No kind nodes {}.\n",
               flags.all ? "for any cluster" : "found for cluster \"" + flags.name + "\"");
  for (const cluster::ListedCluster& each : clusters) fmt::print("{}\n", join_texts(node_names_of(each.spec), "\n"));
  return {};
}

/// Replaces the failure for an unknown cluster, whose remedy is a command of `trireme`, by kind's words.
Status in_kinds_words(const Status& status, std::string message) {
  return status.is(Reason::kNotFound) && status.message().starts_with("there is no cluster")
             ? Status::not_found(std::move(message))
             : status;
}

Result<cluster::Credentials> kind_credentials(const KindFlags& flags) {
  auto credentials =
      cluster::Credentials::of(cluster::submit(kind_request("credentials", flags.name, flags.has_default_name)));
  TRY(in_kinds_words(credentials.status(),
                     fmt::format("could not locate any control plane nodes for cluster named '{}'", flags.name)));
  if (flags.internal)
    credentials->kubeconfig = cluster::with_internal_address(credentials->kubeconfig, credentials->spec);
  return credentials;
}

Status kind_get_kubeconfig(const KindFlags& flags, const Words&) {
  TRY_ASSIGN(const cluster::Credentials credentials, kind_credentials(flags));
  fmt::print("{}\n", credentials.kubeconfig);
  return {};
}

Status kind_export_kubeconfig(const KindFlags& flags, const Words&) {
  TRY_ASSIGN(cluster::Credentials credentials, kind_credentials(flags));
  cluster::choose_kubeconfig(flags.kubeconfig, credentials.spec);
  TRY(cluster::write_context(credentials.kubeconfig, credentials.spec, /*make_current=*/true));
  cluster::warn_of_kubeconfig(credentials.spec, /*was_named=*/!flags.kubeconfig.empty());
  fmt::print(stderr, "Set kubectl context to \"{}\"\n", credentials.spec.context);
  return {};
}

Status kind_export_logs(const KindFlags& flags, const Words& given) {
  const std::string_view temporary = environment_value("TMPDIR");
  std::string target =
      given.empty() ? fmt::format("{}/kind-logs-XXXXXX", temporary.empty() ? "/tmp" : temporary) : given.front();
  if (target.empty()) return Status::bad_request("the folder's name is empty");
  TRY(host::Account::of_caller().with_file_rights([&] {
    return given.empty() && ::mkdtemp(target.data()) == nullptr ? linux::errno_status("create", target, errno)
                                                                : Status();
  }));
  cluster::Request request = kind_request("export-logs", flags.name, flags.has_default_name);
  request.arguments = {config::DataFolder::at(target).data_dir};
  const Status exported = cluster::submit(request).status();
  if (!exported.ok() && given.empty()) ::rmdir(target.c_str());
  TRY(in_kinds_words(exported, fmt::format("unknown cluster \"{}\"", flags.name)));
  fmt::print(stderr, "Exporting logs for cluster \"{}\" to:\n", flags.name);
  fmt::print("{}\n", target);
  return {};
}

Result<cluster::ImageSource> kind_engine_image(const std::string& image) {
  const std::string provider(environment_value("KIND_EXPERIMENTAL_PROVIDER"));
  // kind asks docker whatever the provider is.
  auto source = is_listed(provider, "podman nerdctl finch nerdctl.lima")
                    ? cluster::ImageSource::of_engine(image, {"docker", provider})
                    : cluster::ImageSource::of_engine(image);
  if (source.ok()) return source;
  return Status::not_found(fmt::format("image: \"{}\" not present locally\n  {}", image, source.status().message()));
}

template <Result<cluster::ImageSource> (*find)(const std::string&)>
Status kind_load(const KindFlags& flags, const Words& names) {
  std::vector<cluster::ImageSource> sources;
  for (const std::string& name : names) {
    TRY_ASSIGN(sources.emplace_back(), find(name));
  }
  cluster::Request request = kind_request("load", flags.name, flags.has_default_name);
  request.nodes = flags.nodes;
  for (const cluster::ImageSource& source : sources) {
    const auto images = source.load(request);
    TRY(in_kinds_words(images.status(), fmt::format("no nodes found for cluster \"{}\"", flags.name)));
    for (const std::string& image : *images) fmt::print(stderr, "Loaded {}\n", image);
  }
  return {};
}

/// Scripts compare the second word. The third is where kind names its compiler.
Status kind_version(const KindFlags& flags, const Words&) {
  fmt::print("{}\n", flags.quiet ? std::string(kKindRelease)
                                 : fmt::format("kind v{} trireme-{} {}", kKindRelease, kRelease, kKindPlatform));
  return {};
}

Status kind_completion(const KindFlags&, const Words& shell) {
  if (!is_listed(shell.front(), "bash zsh fish"))
    return Status::bad_request(
        fmt::format("completion {} is not supported; Trireme completes in bash, zsh and fish", shell.front()));
  std::map<std::string_view, std::string> next_words;  // By the word before them.
  for (const KindVerb& verb : kind_verbs()) {
    const auto words = split(verb.name, ' ');
    next_words["kind"].append(" ").append(words.front());
    if (words.size() > 1) next_words[words.front()].append(" ").append(words.back());
  }
  std::string cases;
  for (const auto& [before, words] : next_words) {
    if (shell.front() == "fish")
      fmt::print("complete -c kind -f -n 'test (commandline -opc)[-1] = {}' -a '{}'\n", before, words);
    cases +=
        fmt::format("    {}) COMPREPLY=($(compgen -W '{}' -- \"${{COMP_WORDS[COMP_CWORD]}}\")) ;;\n", before, words);
  }
  if (shell.front() == "fish") return {};
  fmt::print("{}_kind() {{\n  case ${{COMP_WORDS[COMP_CWORD-1]}} in\n{}  esac\n}}\ncomplete -o default -F _kind kind\n",
             shell.front() == "zsh" ? "autoload -U bashcompinit && bashcompinit\n" : "", cases);
  return {};
}

constexpr KindVerb kKindVerbs[] = {
    {"create cluster", "", "name config image retain wait kubeconfig", "make a cluster and its context",
     [](const KindFlags& flags, const Words& words) {
       return kind_create(flags, words).with_context("failed to create cluster");
     }},
    {"delete cluster", "", "name kubeconfig", "remove a cluster and its context", kind_delete},
    {"delete clusters", "[NAME...]", "all kubeconfig", "remove several clusters", kind_delete_many},
    {"get clusters", "", "", "list the clusters", kind_get_clusters},
    {"get nodes", "", "name all-clusters", "list a cluster's nodes", kind_get_nodes},
    {"get kubeconfig", "", "name internal", "print the administrator's kubeconfig", kind_get_kubeconfig},
    {"export kubeconfig", "", "name internal kubeconfig", "write and select a cluster's context",
     kind_export_kubeconfig},
    {"export logs", "[FOLDER]", "name", "copy the logs of nodes and pods", kind_export_logs},
    {"load docker-image", "IMAGE...", "name nodes", "give the nodes images of Docker or podman",
     kind_load<kind_engine_image>},
    {"load image-archive", "ARCHIVE...", "name nodes", "give the nodes the images of archives",
     kind_load<cluster::ImageSource::of_archive>},
    {"version", "", "", "print kind's release, and Trireme's", kind_version},
    {"completion", "SHELL", "", "print a script for bash, zsh or fish", kind_completion},
};

}  // namespace

std::span<const KindVerb> kind_verbs() { return kKindVerbs; }

}  // namespace trireme::cmd
