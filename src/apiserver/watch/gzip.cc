#include "apiserver/watch/gzip.h"

#include <zlib.h>

#include <array>
#include <new>

namespace trireme::apiserver {
namespace {

constexpr int kGzipFormat = 15 + 16;  // the largest window, and gzip's header

Bytef* zlib_bytes(const char* data) { return reinterpret_cast<Bytef*>(const_cast<char*>(data)); }

}  // namespace

std::string gzip(const std::vector<SharedBytes>& pieces, bool thorough) {
  z_stream stream{};
  if (deflateInit2(&stream, thorough ? Z_DEFAULT_COMPRESSION : Z_BEST_SPEED, Z_DEFLATED, kGzipFormat, 8,
                   Z_DEFAULT_STRATEGY) != Z_OK)
    throw std::bad_alloc();
  std::string packed;
  std::array<char, 16384> buffer{};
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

}  // namespace trireme::apiserver
