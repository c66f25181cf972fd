#include "apiserver/streaming/spdy_tunnels.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::apiserver {
namespace {

using namespace std::string_literals;  // NOLINT: for texts with zeros

TEST(CommandTunnelTest, TheCloseSignalEndsStandardInput) {
  const auto tunnel = command_tunnel(Query("stdin=1&stdout=1"));
  net::Tunnel::Output output;
  tunnel->from_client("\0ab"s, true, output);
  tunnel->from_client("c", false, output);
  tunnel->from_client("\4no terminal", true, output);
  tunnel->from_client("\xff\0"s, true, output);
  EXPECT_EQ(output.to_server, "\0\0\0\1\0\0\0\2ab"s + "\0\0\0\1\0\0\0\1c"s + "\0\0\0\1\1\0\0\0"s);
}

TEST(CommandTunnelTest, DataFramesBecomeMessagesHoweverTheyAreCut) {
  const std::string frames =
      "\x80\3\0\2\0\0\0\3xyz"s + "\0\0\0\3\0\0\0\2hi"s + "\0\0\0\3\1\0\0\0"s + "\0\0\0\7\0\0\0\1!"s;
  net::Tunnel::Output whole;
  command_tunnel(Query("stdout=1"))->from_server(frames, whole);
  EXPECT_THAT(whole.to_client, testing::ElementsAre("\1hi", "\3!"));
  const auto tunnel = command_tunnel(Query("stdout=1"));
  net::Tunnel::Output bytewise;
  for (const char& byte : frames) tunnel->from_server({&byte, 1}, bytewise);
  EXPECT_THAT(bytewise.to_client, testing::ElementsAre("\1h", "\1i", "\3!"));
}

}  // namespace
}  // namespace trireme::apiserver
