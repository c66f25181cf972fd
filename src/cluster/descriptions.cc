#include "cluster/descriptions.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/contexts.h"
#include "cluster/proxy_variables.h"
#include "linux/file.h"

namespace trireme::cluster {

Answer describe_cluster(const Folder& folder, bool is_running) {
  const Spec spec = folder.last_spec();
  const auto running =
      std::ranges::count_if(spec.nodes, [&](const NodeSpec& node) { return is_running && folder.node_pid(node) != 0; });
  const char* state = linux::exists(folder.unfinished_file()) || spec.nodes.empty() ? kUnfinishedState
                      : is_running                                                  ? "Running"
                                                                                    : "Stopped";
  return {folder.name, state, std::to_string(running), spec.to_json()};
}

Result<Answer> credentials_of(const Folder& folder) {
  TRY_ASSIGN(const Spec spec, folder.state().read_spec());
  TRY_ASSIGN(std::string kubeconfig, admin_kubeconfig(folder.state(), spec));
  return Answer{spec.to_json(), std::move(kubeconfig)};
}

Result<Answer> settings_of(const Folder& folder) {
  TRY_ASSIGN(const Spec spec, folder.state().read_spec());
  Answer lines = spec.settings;
  for (const Mount& mount : spec.mounts) lines.push_back("mount=" + mount.to_string());
  for (const uint16_t port : spec.host_ports) lines.push_back(fmt::format("host-port={}", port));
  for (const NodeSpec& node : spec.nodes) {
    for (const std::string& setting : node.settings) lines.push_back(fmt::format("{}: {}", node.name, setting));
    for (const Mount& mount : node.mounts) lines.push_back(fmt::format("{}: mount={}", node.name, mount.to_string()));
  }
  for (const auto& [name, value] : stored_proxy(folder).value_or({}))
    lines.push_back(fmt::format("{}={}", name, with_masked_login(value)));
  return lines;
}

}  // namespace trireme::cluster
