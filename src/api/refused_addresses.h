#pragma once

#include <string_view>

/// Annotations of a kubelet's serving certificate request that would be approved without some of its addresses.
namespace trireme::api {

inline constexpr std::string_view kRefusedAddresses = "trireme.io/refused-addresses";  ///< With commas between them.
inline constexpr std::string_view kRefusalReason = "trireme.io/refusal-reason";

}  // namespace trireme::api
