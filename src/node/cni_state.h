#pragma once

#include <string>

namespace trireme::node {

/// Where containerd's CNI library keeps the result of each pod's network.
inline constexpr const char* kCniResultsFolder = "/var/lib/cni/results";

/// Deletes what a power cut has left half written, because neither the CNI library nor host-local syncs its files: the
/// results in `results_folder` that are no JSON, with which containerd refuses to stop a sandbox, and the empty leases
/// below `leases_folder`, whose addresses would never be free again. To be called while containerd does not run.
void remove_torn_cni_files(const std::string& results_folder, const std::string& leases_folder);

}  // namespace trireme::node
