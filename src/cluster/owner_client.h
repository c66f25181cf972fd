#pragma once

#include <optional>

#include "cluster/request.h"

namespace trireme::cluster {

/// Answers a request for one of root's clusters without sudo: by its keeper, or by the stored answers if it is stopped
/// (access.h). Empty, with the request's input unread, if the action needs sudo, if this user is not the owner, or if
/// an earlier release has last started the cluster.
std::optional<Result<Answer>> submit_as_owner(const Request& request);

}  // namespace trireme::cluster
