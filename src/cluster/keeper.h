#pragma once

#include <chrono>

#include "base/result.h"
#include "cluster/folder.h"
#include "process/instance_lock.h"

/// The keeper is the one process of a cluster that runs on the host. It holds the switch, relays the ports, serves the
/// image cache and the owner's requests, and is the parent of the nodes. A cluster runs exactly as long as its keeper
/// does.
namespace trireme::cluster {

/// How long a node may take to stop. It gives each of its two stages of pods up to a minute.
inline constexpr std::chrono::seconds kNodeGrace{140};

/// The body of that process. Returns after SIGTERM, when the nodes have stopped.
Status run_keeper(const Folder& folder);

/// Starts the keeper unless it runs, and returns when it has started and stopped what the spec says.
Status apply_spec(const Folder& folder);

enum class Ending : uint8_t { kGraceful, kKill };
/// Ends the keeper and the nodes, and removes what they have in the kernel, also after a crash. No keeper starts while
/// the result exists.
Result<process::InstanceLock> end_keeper(const Folder& folder, Ending ending);

/// The program of the local registry: CNCF Distribution.
Result<std::string> find_registry_program();

}  // namespace trireme::cluster
