#include "apiserver/streaming/streams.h"

#include <gtest/gtest.h>

#include <condition_variable>

namespace trireme::apiserver {
namespace {

/// Opens streams that last until the end, and returns how many were accepted.
int open_all(Streams& streams, const std::string& user) {
  const auto until_stopped = [](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait(lock, stop, [] { return false; });
  };
  int opened = 0;
  while (opened < 100 && streams.start({.name = user}, until_stopped).ok()) ++opened;
  return opened;
}

TEST(Streams, TwoGreedyUsersLeaveRoomForAThird) {
  Streams streams(10);
  EXPECT_EQ(open_all(streams, "alice"), 10);
  EXPECT_EQ(open_all(streams, "bob"), 8);
  EXPECT_EQ(open_all(streams, "carol"), 2);
}

}  // namespace
}  // namespace trireme::apiserver
