#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/request.h"

/// Carries a request to a child process that sudo starts, `trireme cluster privileged [REQUEST]`.
namespace trireme::cluster {

enum class Prompt : uint8_t {
  kAllowed,
  kNever,  ///< sudo asks for no password, and prints nothing.
};

/// Forbidden if sudo refuses.
Result<Answer> submit_through_sudo(const Request& request, Prompt prompt = Prompt::kAllowed);
/// Replaces this process by sudo, so it returns only a failure.
Status hand_over_to_sudo(const Request& request);

/// The body of the child.
Status serve_request(const std::vector<std::string>& words);

}  // namespace trireme::cluster
