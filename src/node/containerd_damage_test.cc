#include "node/containerd_damage.h"

#include <gtest/gtest.h>

namespace trireme::node {
namespace {

TEST(ContainerdDamageTest, OnlyTheDatabasesOwnFailuresSinceTheLastStartCount) {
  const std::string start = "time=\"0\" level=info msg=\"starting containerd\" version=1.6.20\n";
  const std::string invalid =
      R"(time="0" level=warning msg="failed to load plugin io.containerd.metadata.v1.bolt" error="invalid database")";
  const std::string panic = "panic: invalid freelist page: 0\n\ngoroutine 1 [running]:\n";
  const std::string of_bolt = "go.etcd.io/bbolt.(*freelist).read(0x0)\n";
  const std::string of_containerd = "github.com/containerd/containerd/metadata.view(0x0)\n";
  EXPECT_TRUE(log_shows_damaged_database(start + invalid));
  EXPECT_TRUE(log_shows_damaged_database(start + panic + of_bolt + of_containerd));
  EXPECT_FALSE(log_shows_damaged_database(start + panic + of_containerd + of_bolt));
  EXPECT_FALSE(log_shows_damaged_database(start + panic + of_bolt + start));
  EXPECT_FALSE(log_shows_damaged_database(
      start + R"(time="0" level=error msg="exec [ msg=\"failed to load plugin invalid database\npanic: ] failed")"));
}

}  // namespace
}  // namespace trireme::node
