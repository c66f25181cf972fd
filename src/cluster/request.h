#pragma once

#include <string>
#include <vector>

#include "base/result.h"

/// The border between a user's command and the process that works in the cluster's folder, which is root's for a
/// cluster with nodes (docs/adr/0019-cluster-commands-run-as-the-user.md).
namespace trireme::cluster {

/// actions.cc says which members each action reads.
struct Request {
  std::string action;
  std::string cluster = {};
  std::string context = {};  ///< Unless empty, a cluster with another context counts as absent.
  std::string snapshot = {};
  std::vector<std::string> nodes = {};
  std::vector<std::string> arguments = {};
  std::string option = {};        ///< A variant of the action, such as "retain".
  int input = -1;                 ///< The descriptor of an archive.
  bool has_default_name = false;  ///< The user named no cluster, so the request must not reach another user's.
};

using Answer = std::vector<std::string>;

/// Performs the request in this process.
Result<Answer> perform(const Request& request);

/// Performs it in this process, or with `uses_sudo` in a child that sudo starts. Forbidden if sudo refuses.
Result<Answer> submit(const Request& request, bool uses_sudo);
/// Uses sudo if the request's cluster is root's, unless its owner needs none for the action (owner_client.h).
Result<Answer> submit(const Request& request);
/// For the actions that need the terminal, "exec" and "logs". Replaces this process, so it returns only a failure.
Status hand_over(const Request& request);

}  // namespace trireme::cluster
