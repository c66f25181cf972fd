#pragma once

#include <string_view>

namespace trireme::api {

/// "true" on a node that connects back to a server on request (docs/adr/0026-nodes-dial-back.md).
inline constexpr std::string_view kDialsBack = "trireme.io/dial-back";

}  // namespace trireme::api
