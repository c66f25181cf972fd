#include "apiserver/http/compression.h"

#include <algorithm>

#include "apiserver/watch/gzip.h"
#include "base/text.h"

namespace trireme::apiserver {
namespace {

constexpr size_t kCompressedFrom = size_t{128} * 1024;  // as upstream

/// On loopback, compression costs more than it saves.
bool is_nearby(std::string_view address) {
  return address.empty() || address.starts_with("127.") || address.starts_with("[::1]") ||
         address.starts_with("[::ffff:127.");
}

}  // namespace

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
