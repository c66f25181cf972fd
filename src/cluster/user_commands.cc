#include "cluster/user_commands.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/environment.h"
#include "cluster/access.h"
#include "cluster/contexts.h"
#include "cluster/descriptions.h"
#include "cluster/kind_config.h"
#include "cluster/node_command.h"
#include "cluster/owner.h"
#include "cluster/owner_client.h"
#include "cluster/sudo.h"
#include "linux/file.h"

namespace trireme::cluster {
namespace {

bool has_quorum(const Spec& spec) {
  const auto running =
      std::ranges::count_if(spec.nodes, [](const NodeSpec& node) { return node.is_server && !node.is_stopped; });
  return running * 2 > std::ranges::count_if(spec.nodes, &NodeSpec::is_server);
}

/// The cluster's lock has been released, so another command may be restarting the cluster just now.
Status verify_beside_others(const std::string& cluster, const Credentials& credentials) {
  if (!has_quorum(credentials.spec) || verify_context(credentials.kubeconfig, credentials.spec).ok()) return {};
  TRY(submit({"await-others", cluster}).status());
  return verify_context(credentials.kubeconfig, credentials.spec);
}

bool may_write_kubeconfig(const Spec& spec) { return ::geteuid() == 0 || ::geteuid() == spec.kubeconfig_owner; }

/// Earlier releases made root's folders unreadable.
bool is_unreadable(const std::string& folder) { return ::access(folder.c_str(), R_OK) != 0 && errno == EACCES; }

/// Root's answer has the user's entries, too, if both use one folder.
Answer joined_answers(Answer of_root, const Answer& own) {
  if (clusters_folder() != roots_clusters_folder()) of_root.insert(of_root.end(), own.begin(), own.end());
  return of_root;
}

void warn_of_omitted(const Status& failure) {
  fmt::print(stderr, "Warning: those of root are left out: {}\n", failure.message());
}

Result<std::vector<ListedCluster>> sorted_clusters(const Answer& descriptions,
                                                   std::vector<ListedCluster> clusters = {}) {
  for (size_t at = 0; at + kDescriptionSize <= descriptions.size(); at += kDescriptionSize) {
    TRY_ASSIGN(Spec spec, Spec::parse(descriptions[at + 3]));
    clusters.push_back({descriptions[at], descriptions[at + 1], descriptions[at + 2], std::move(spec)});
  }
  std::ranges::sort(clusters, {}, &ListedCluster::name);
  return clusters;
}

}  // namespace

Result<Credentials> Credentials::of(const Result<Answer>& answer) {
  TRY(answer.status());
  TRY_ASSIGN(Spec spec, Spec::parse(answer->at(0)));
  return Credentials{std::move(spec), answer->at(1)};
}

void choose_kubeconfig(const std::string& file, Spec& spec) {
  const host::Account caller = host::Account::of_caller();
  spec.kubeconfig = file.empty() ? default_kubeconfig(caller) : config::DataFolder::at(file).data_dir;
  spec.kubeconfig_owner = caller.uid;
}

bool may_have_lost_kubeconfig() {
  return host::Account::of_caller().uid != ::geteuid() && environment_value("KUBECONFIG").empty();
}

void warn_of_kubeconfig(const Spec& spec, bool was_named) {
  if (!was_named && may_have_lost_kubeconfig()) {
    fmt::print(stderr,
               "Warning: sudo hides KUBECONFIG and your proxy variables. If your shell sets KUBECONFIG, kubectl still "
               "uses its former cluster. Run this command without sudo\n");
  }
  // A kubeconfig keeps its mode, although the administrator of real nodes can become root on the host.
  struct stat info {};
  if (spec.no_node || ::stat(spec.kubeconfig.c_str(), &info) != 0 || !S_ISREG(info.st_mode) ||
      (info.st_mode & S_IROTH) == 0)
    return;
  fmt::print(stderr, "Warning: {0} is world-readable, and its key gives root on this host; run: chmod o-r {0}\n",
             spec.kubeconfig);
}

Result<Spec> create_with_context(Request request, const Spec& spec) {
  TRY_ASSIGN(const Folder folder, Folder::of(request.cluster));
  if (linux::exists(folder.marker_file()) || std::ranges::count(names_of_roots_clusters(), folder.name) > 0)
    return folder.exists_already();
  const bool uses_sudo = ::geteuid() != 0 && (!spec.no_node || is_roots_snapshot(request.snapshot));
  if (uses_sudo) TRY(check_settings(spec).status());  // A mistake shows before the password prompt.
  TRY(check_context_is_free(spec, /*replaces_stale=*/spec.context == kind_context(folder.name)));
  if (uses_sudo) static_cast<void>(linux::make_dirs(roots_clusters_folder()));  // One in the user's home is the user's.
  request.arguments = {spec.to_json()};
  TRY_ASSIGN(Credentials made, Credentials::of(submit(request, uses_sudo)));
  Status usable = write_context(made.kubeconfig, made.spec, /*make_current=*/true);
  if (usable.ok()) usable = verify_beside_others(folder.name, made);
  if (usable.ok()) return std::move(made.spec);
  if (request.option == "retain") return usable;
  const Status removed = submit({.action = "delete", .cluster = folder.name, .option = "keep-logs"}).status();
  if (!removed.ok()) fmt::print(stderr, "Warning: {}\n", removed.message());
  if (has_context(made.spec)) TRY(remove_context(made.spec));
  return usable;
}

Status restart_with_context(const Request& request) {
  TRY_ASSIGN(const Answer answer, submit(request));
  if (answer.empty()) return {};
  TRY_ASSIGN(Credentials started, Credentials::of(answer));
  if (!may_write_kubeconfig(started.spec)) started.spec.kubeconfig.clear();
  TRY(write_context(started.kubeconfig, started.spec, /*make_current=*/false));
  return verify_beside_others(request.cluster, started);
}

Result<Spec> delete_with_context(const Request& request, const std::vector<std::string>& files) {
  TRY_ASSIGN(const Answer answer, submit(request));
  TRY_ASSIGN(Spec spec, Spec::parse(answer.at(0)));
  Status removed = may_write_kubeconfig(spec) || spec.kubeconfig.empty()
                       ? remove_context(spec)
                       : Status(Reason::kForbidden, spec.kubeconfig + " is another user's");
  for (const std::string& file : files) {
    choose_kubeconfig(file, spec);
    if (removed.ok() && has_context(spec)) removed = remove_context(spec);
  }
  if (!removed.ok())
    fmt::print(stderr, "Warning: the context {} was not removed: {}\n", spec.context, removed.message());
  return spec;
}

bool ListedCluster::is_own() const {
  return caller_acts_for(spec.kubeconfig_owner) || (::geteuid() != 0 && !is_roots(name));
}

Result<std::vector<ListedCluster>> list_clusters() {
  TRY_ASSIGN(const Answer own, perform({"list"}));
  Answer known = own;
  std::vector<ListedCluster> of_others;
  bool needs_sudo = is_unreadable(roots_clusters_folder());
  for (const std::string& name : names_of_roots_clusters()) {
    const std::optional<uid_t> owner = Access::of(name).owner();
    if (owner && *owner != ::geteuid()) {
      of_others.push_back({.name = name, .state = "Unknown", .spec = {.kubeconfig_owner = *owner}, .is_private = true});
    } else if (const auto answer = submit_as_owner({"describe", name}); !answer) {
      needs_sudo = needs_sudo || is_roots(name);  // Another command may have deleted the cluster meanwhile.
    } else if (!answer->status().is(Reason::kNotFound)) {
      TRY(answer->status());
      known.insert(known.end(), (*answer)->begin(), (*answer)->end());
    }
  }
  if (needs_sudo || !of_others.empty()) {
    const Result<Answer> of_root = submit_through_sudo({"list"}, needs_sudo ? Prompt::kAllowed : Prompt::kNever);
    if (of_root.ok()) return sorted_clusters(joined_answers(*of_root, own));
    if (known.empty() && of_others.empty()) return of_root.status();
    if (needs_sudo) warn_of_omitted(of_root.status());
  }
  return sorted_clusters(known, std::move(of_others));
}

Result<Answer> list_snapshots() {
  TRY_ASSIGN(Answer own, perform({"snapshots"}));
  const std::string folder = fmt::format("{}/{}", roots_clusters_folder(), kSnapshotsFolder);
  if (!is_unreadable(folder) && std::ranges::none_of(linux::list_dir(folder), is_roots_snapshot)) return own;
  Result<Answer> of_root = submit_through_sudo({"snapshots"});
  if (of_root.ok()) return joined_answers(*std::move(of_root), own);
  if (own.empty()) return of_root;
  warn_of_omitted(of_root.status());
  return own;
}

bool is_roots_snapshot(const std::string& name) {
  return check_name(name).ok() && is_roots(fmt::format("{}/{}", kSnapshotsFolder, name));
}

}  // namespace trireme::cluster
