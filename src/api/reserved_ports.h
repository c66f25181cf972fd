#pragma once

#include <string_view>

namespace trireme::api {

/// Annotation of a Node: ports on which the machine itself serves, as "22/TCP,8472/UDP". A service of type LoadBalancer
/// does not get the node's address with one of them.
inline constexpr std::string_view kReservedPorts = "trireme.io/reserved-ports";
/// What a node without the annotation reserves.
inline constexpr std::string_view kDefaultReservedPorts = "22/TCP";

}  // namespace trireme::api
