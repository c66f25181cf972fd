#pragma once

#include <string>
#include <vector>

#include "offsite/record.h"
#include "operations/runner.h"

/// Restores volumes from their off-site copies into a running cluster. These operations write orders, which the nodes
/// carry out even if the command has ended. They return the volumes that have orders.
namespace trireme::operations {

struct ClaimRestore {
  std::string claim;   ///< NAMESPACE/NAME
  std::string source;  ///< The volume that the copy is of.
  offsite::Copy copy;
  std::string node = {};  ///< For a claim without a volume; empty: the node of `source`.
};
/// A claim that is missing or pending gets a new volume, which waits for it. Conflict if a pod without a controller
/// runs on the claim, because the pods are replaced.
Result<std::vector<std::string>> restore_claim(const Runner& runner, client::Client admin, const ClaimRestore& request);

struct NodeRestore {
  std::string from;
  std::string to;
  bool is_renamed = false;  ///< `to` is the same machine, so its directories stay.
  api::Time before = {};
};
/// Restores the volumes that `from` lacks, or moves all of them to `to`. Conflict if they would leave a Ready node.
Result<std::vector<std::string>> restore_node(const Runner& runner, client::Client admin, const NodeRestore& request);

/// Prints each volume's outcome as it comes. Fails if any has failed, or waits for a node that is not Ready.
Status await_restores(const client::Client& admin, std::vector<std::string> volumes, Clock& clock);

/// Why the node cannot copy or restore a volume now; empty if it can.
Result<std::string> obstacle_on_node(client::Client admin, const std::string& name);

}  // namespace trireme::operations
