#pragma once

#include <string_view>

namespace trireme::store {

/// The prefix of every value that the API server has encrypted before storing it.
inline constexpr std::string_view kEncryptedMarker = "k8s:enc:";

}  // namespace trireme::store
