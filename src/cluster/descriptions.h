#pragma once

#include "cluster/folder.h"
#include "cluster/request.h"

/// The answers to the requests that only read a cluster. They take no lock.
namespace trireme::cluster {

inline constexpr size_t kDescriptionSize = 4;
inline constexpr const char* kUnfinishedState = "Unfinished";

/// Four texts: the cluster's name, its state, the number of running nodes, and its spec.
Answer describe_cluster(const Folder& folder, bool is_running);
/// The spec, and the administrator's kubeconfig.
Result<Answer> credentials_of(const Folder& folder);
/// A line for each setting, mount, host port and proxy variable. The proxy's password is masked.
Result<Answer> settings_of(const Folder& folder);

}  // namespace trireme::cluster
