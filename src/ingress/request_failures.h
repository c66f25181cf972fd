#pragma once

#include <string>
#include <string_view>

#include "api/value.h"

namespace trireme::ingress {

/// The reasons of answers 5xx begin with these, and end with the status. nginx's own errors have its words.
inline constexpr std::string_view kAnsweredByBackend = "the program has answered ";
inline constexpr std::string_view kAnsweredByIngress = "the ingress itself has answered ";

/// The failed requests at the end of the error log of the nginx in `folder`, as a list of api::RequestFailure. The
/// subject is the backend's "ADDRESS:PORT". For a request that has reached none it is the host of the rule, so that
/// one tenant's failures do not displace another's. The target is "HOST/PATH", without a query.
api::Value request_failures(const std::string& folder, int64_t now);

}  // namespace trireme::ingress
