#include "apiserver/http/compression.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "apiserver/watch/gzip.h"

namespace trireme::apiserver {
namespace {

TEST(CompressionTest, LargeListsToOtherMachinesAreCompressed) {
  const std::vector<SharedBytes> list(100, share(std::string(2000, 'a')));
  net::Request request{.headers = {{"Accept-Encoding", "br, gzip"}}, .peer = {.address = "192.0.2.1:1"}};
  net::Headers headers;
  auto body = list;
  compress_if_wanted(request, headers, body);
  EXPECT_EQ(headers.get("Content-Encoding"), "gzip");
  ASSERT_EQ(body.size(), 1U);
  EXPECT_EQ(gunzip(*body[0], 200'000), std::string(200'000, 'a'));

  request.peer.address = "127.0.0.1:1";
  body = list;
  compress_if_wanted(request, headers, body);
  EXPECT_EQ(body, list);
}

}  // namespace
}  // namespace trireme::apiserver
