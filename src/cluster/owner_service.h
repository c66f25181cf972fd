#pragma once

#include <string>
#include <thread>

#include "cluster/folder.h"
#include "cluster/request.h"

/// How a keeper that runs as root answers its cluster's owner without sudo. The kernel tells it which user has
/// connected. A child process of the keeper performs each request, so a load cannot stall or end the cluster.
namespace trireme::cluster {

/// Whether the owner needs no sudo for the action. None of these gives more than the administrator's kubeconfig does.
bool is_open_to_owner(std::string_view action);
/// Forbidden unless the request is such an action for this cluster.
Status check_open_to_owner(const Request& request, const std::string& cluster);

/// Serves the socket of the access folder until the thread is stopped, which kills the children. At most 16 requests
/// run at once, and further ones wait.
Result<std::jthread> serve_owner(const Folder& folder);

/// The body of a child, `trireme cluster owner-request NAME DESCRIPTOR`. The owner gets its standard error.
Status serve_owner_request(const std::string& cluster, int connection);

}  // namespace trireme::cluster
