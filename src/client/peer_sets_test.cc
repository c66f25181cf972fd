#include "client/peer_sets.h"

#include <gtest/gtest.h>

namespace trireme::client {
namespace {

TEST(PeerSetUpdateTest, ParsesThePrintedDigest) {
  const PeerSetUpdate printed{.key = "shop;;;", .digest = digest_of_members({})};
  const Result<PeerSetUpdate> parsed = PeerSetUpdate::parse(printed.line());
  ASSERT_TRUE(parsed.ok());
  EXPECT_EQ(parsed->digest, printed.digest);
}

TEST(PeerSetUpdateTest, RefusesADigestThatIsNotHexadecimal) {
  for (const std::string digest : {R"(1\\)", R"(1\")", R"(1\r\n)", "1&watch=false", "1.2"}) {
    const Result<PeerSetUpdate> parsed = PeerSetUpdate::parse(R"({"set":"shop;;;","digest":")" + digest + R"("})");
    ASSERT_FALSE(parsed.ok()) << digest;
    EXPECT_EQ(parsed.status().message(), "the digest of a peer set is not hexadecimal");
  }
}

}  // namespace
}  // namespace trireme::client
