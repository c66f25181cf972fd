#pragma once

#include <cstdint>
#include <string_view>

/// Between nghttp2's bytes and text, for the server and the client.
namespace trireme::net {

inline std::string_view as_text(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

/// For a header field, which nghttp2 only copies.
inline uint8_t* as_field_bytes(std::string_view text) {
  return const_cast<uint8_t*>(reinterpret_cast<const uint8_t*>(text.data()));
}

}  // namespace trireme::net
