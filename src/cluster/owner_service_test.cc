#include "cluster/owner_service.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include "cluster/request_stream.h"
#include "linux/write_all.h"

namespace trireme::cluster {
namespace {

Descriptor stream_with(std::string_view text) {
  Descriptor file(::memfd_create("stream", MFD_CLOEXEC));
  EXPECT_TRUE(linux::write_all(file.get(), "stream", text).ok());
  ::lseek(file.get(), 0, SEEK_SET);
  return file;
}

TEST(OwnerService, ServesOnlyReadsAndLoadsOfItsOwnCluster) {
  for (const char* action : {"describe", "credentials", "settings", "load"}) {
    EXPECT_TRUE(check_open_to_owner({action, "dev"}, "dev").ok()) << action;
    EXPECT_TRUE(check_open_to_owner({action, "shop"}, "dev").is(Reason::kForbidden)) << action;
  }
  for (const char* action : {"", "list", "create", "delete", "start", "set", "exec", "logs", "export-logs", "snapshot"})
    EXPECT_TRUE(check_open_to_owner({action, "dev"}, "dev").is(Reason::kForbidden)) << action;
}

TEST(RequestLine, LeavesTheArchiveUnread) {
  const RequestLine sent{{.action = "load", .cluster = "dev", .arguments = {"a\nb"}, .has_default_name = true}};
  const Descriptor stream = stream_with(sent.to_json() + "\narchive");
  EXPECT_EQ(RequestLine::read(stream.get()).value_or({}).to_json(), sent.to_json());
  EXPECT_EQ(Reply::read(stream.get()).printed, "archive");
}

TEST(Reply, SeparatesWarningsFromTheAnswer) {
  const Reply loaded = Reply::read(stream_with("Warning: a\n\n{\"answer\":[\"shop:1\"]}").get());
  EXPECT_EQ(loaded.printed, "Warning: a\n");
  EXPECT_EQ(loaded.answer.value_or(Answer()).value_or({}), Answer{"shop:1"});
  const Reply refused = Reply::read(stream_with("\n{\"reason\":\"Forbidden\",\"message\":\"no\"}").get());
  EXPECT_TRUE(refused.answer.value_or(Answer()).status().is(Reason::kForbidden));
  for (const char* text : {"", "Killed\n", "\n{\"answer\":["})
    EXPECT_FALSE(Reply::read(stream_with(text).get()).answer.has_value()) << text;
}

}  // namespace
}  // namespace trireme::cluster
