#include "apiserver/http/compression.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <new>

#include "base/text.h"

namespace trireme::apiserver {
namespace {

constexpr int kGzipFormat = 15 + 16;                    // the largest window, and gzip's header
constexpr size_t kCompressedFrom = size_t{128} * 1024;  // as upstream

Bytef* zlib_bytes(const char* data) { return reinterpret_cast<Bytef*>(const_cast<char*>(data)); }

/// On loopback, compression costs more than it saves.
bool is_nearby(std::string_view address) {
  return address.empty() || address.starts_with("127.") || address.starts_with("[::1]") ||
         address.starts_with("[::ffff:127.");
}

}  // namespace

std::string gzip(const std::vector<SharedBytes>& pieces) {
  z_stream stream{};
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipFormat, 8, Z_DEFAULT_STRATEGY) != Z_OK)
    throw std::bad_alloc();
  std::string packed;
  std::array<char, 16384> buffer;
  const auto feed = [&](std::string_view bytes, int flush) {
    stream.next_in = zlib_bytes(bytes.data());
    stream.avail_in = static_cast<uInt>(bytes.size());
    do {
      stream.next_out = zlib_bytes(buffer.data());
      stream.avail_out = buffer.size();
      deflate(&stream, flush);
      packed.append(buffer.data(), buffer.size() - stream.avail_out);
    } while (stream.avail_out == 0);
  };
  for (const SharedBytes& piece : pieces) feed(*piece, Z_NO_FLUSH);
  feed({}, Z_FINISH);
  deflateEnd(&stream);
  packed.shrink_to_fit();
  return packed;
}

std::string gunzip(std::string_view packed, size_t size) {
  z_stream stream{};
  if (inflateInit2(&stream, kGzipFormat) != Z_OK) throw std::bad_alloc();
  std::string text(size, '\0');
  stream.next_in = zlib_bytes(packed.data());
  stream.avail_in = static_cast<uInt>(packed.size());
  stream.next_out = zlib_bytes(text.data());
  stream.avail_out = static_cast<uInt>(size);
  inflate(&stream, Z_FINISH);
  inflateEnd(&stream);
  return text;
}

bool accepts_gzip(const net::Request& request) {
  return std::ranges::count(split_list(request.headers.get("Accept-Encoding")), "gzip") > 0;
}

void compress_if_wanted(const net::Request& request, net::Headers& headers, std::vector<SharedBytes>& body) {
  size_t size = 0;
  for (const SharedBytes& piece : body) size += piece->size();
  if (size < kCompressedFrom || headers.has("ETag") || is_nearby(request.peer.address) || !accepts_gzip(request))
    return;
  // Single objects are answered by the event loop, which must not spend milliseconds.
  constexpr size_t kPiecesOfOneObject = 3;
  if (body.size() <= kPiecesOfOneObject) return;
  headers.add("Content-Encoding", "gzip");
  headers.add("Vary", "Accept-Encoding");
  body = {share(gzip(body))};
}

}  // namespace trireme::apiserver
