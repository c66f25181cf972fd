#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "kubelet/config/config.h"
#include "node/settings.h"

namespace trireme::node {

/// Records the kubelet's folders outside the data folder for `remove_kubelet_folders`. What an earlier release has kept
/// in the data folder is mounted at its new place, so that running pods keep their volumes and logs.
Status prepare_kubelet_folders(const config::DataFolder& options, const kubelet::KubeletOptions& kubelet);

/// Root of a pod's user namespace is an ordinary user of the machine, and must pass through the data folder to its root
/// file system. This lets all users pass, after closing everything else in that folder to them.
Status open_way_to_containers(const config::DataFolder& options);

/// The kubelet's root folder at the last start.
std::string last_kubelet_root(const config::DataFolder& options);

/// Unmounts and deletes what the kubelet has made outside the data folder; with `keep_data` it only unmounts.
Status remove_kubelet_folders(const config::DataFolder& options, bool keep_data);

/// The Node's addresses among the machine's. A second address that was detected, not given by --node-ip, is left out
/// unless the cluster has its family or the node serves Ingresses, because nothing would answer there.
std::vector<std::string> published_addresses(const NodeSettings& node, std::vector<std::string> addresses);

/// The addresses for clients outside the cluster: the public ones, and the own one of a family that has none.
std::vector<std::string> shown_addresses(const std::vector<std::string>& own, std::vector<std::string> public_ones);

}  // namespace trireme::node
