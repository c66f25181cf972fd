#include <fmt/format.h>

#include "cluster/proxy_variables.h"
#include "cluster/setting_change.h"
#include "cluster/user_commands.h"
#include "cmd/cluster_verbs.h"

namespace trireme::cmd {
namespace {

/// The cluster's spec tells which of the files that the settings name are mounted already.
Result<cluster::SettingChange> change_by_flags(const ClusterFlags& flags, cluster::Request request) {
  request.action = "describe";
  TRY_ASSIGN(const cluster::Answer description, cluster::submit(request));
  TRY_ASSIGN(const cluster::Spec present, cluster::Spec::parse(description.at(3)));
  cluster::Spec added{.no_node = present.no_node, .mounts = present.mounts};
  TRY(add_host_flags(flags, added));
  added.mounts.erase(added.mounts.begin(), added.mounts.begin() + std::ssize(present.mounts));
  cluster::SettingChange change{flags.unset, added.settings, added.mounts, added.host_ports};
  TRY(cluster::changed_spec(present, change).status());  // Such a mistake shows before the password prompt.
  return change;
}

}  // namespace

Status change_cluster(const ClusterFlags& flags, cluster::Request request) {
  const bool changes = !flags.settings.empty() || !flags.unset.empty() || !flags.mounts.empty() ||
                       !flags.host_ports.empty() || !flags.proxy.empty();
  if (flags.proxy == "env" && !cluster::names_proxy(cluster::callers_proxy()))
    return Status::bad_request(
        "flag --proxy: this shell has no variable such as HTTPS_PROXY, or sudo hides it; `--proxy none` removes the "
        "cluster's proxy");
  if (changes) {
    TRY_ASSIGN(const cluster::SettingChange change, change_by_flags(flags, request));
    cluster::Request set = request;
    set.action = "set";
    set.arguments = {change.to_json()};
    set.option = flags.proxy;
    TRY(cluster::restart_with_context(set));
  }
  request.action = "settings";
  TRY_ASSIGN(const cluster::Answer lines, cluster::submit(request));
  if (lines.empty()) fmt::print(stderr, "The cluster {} has the default settings and no proxy.\n", request.cluster);
  for (const std::string& line : lines) fmt::print("{}\n", line);
  return {};
}

}  // namespace trireme::cmd
