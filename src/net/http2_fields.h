#pragma once

#include <nghttp2/nghttp2.h>

#include <string_view>

/// Between nghttp2's bytes and text, for the server and the client.
namespace trireme::net {

inline std::string_view as_text(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

/// nghttp2 copies the field when it is submitted, with its name in lower case.
inline nghttp2_nv http2_field(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return const_cast<uint8_t*>(reinterpret_cast<const uint8_t*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace trireme::net
