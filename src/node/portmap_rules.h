#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "linux/nft_journal.h"
#include "linux/nft_watcher.h"

/// The host ports of another vendor's network, and of pods from earlier releases, are iptables rules that the CNI
/// plugin portmap writes once, when a sandbox is made. These functions call the plugin again after the rules were
/// flushed.
namespace trireme::node {

/// What portmap was called with for one sandbox.
struct PortmapCall {
  std::string sandbox_id;
  std::string interface;
  std::string network_namespace;
  std::string input;  ///< JSON: the plugin's configuration, the port mappings and the result of the other plugins.
};

/// Reads a file of the CNI library's cache. Nothing for a sandbox without host ports, or a network without portmap.
std::optional<PortmapCall> portmap_call(std::string_view cached_result);

/// Restores the missing rules of the runtime's sandboxes now, and again after each deletion in iptables' table "nat".
/// The same thread restores the tables of `journal`, for a node that has no policy enforcer to do so.
Result<std::unique_ptr<linux::nft::Watcher>> keep_portmap_rules(const std::string& runtime_endpoint,
                                                                const std::string& cni_program_folder,
                                                                std::shared_ptr<Clock> clock,
                                                                std::shared_ptr<linux::nft::Journal> journal);

}  // namespace trireme::node
