// Status and Box manage their memory themselves. The sanitizers judge these tests, too.

#include <gtest/gtest.h>

#include <thread>
#include <vector>

#include "base/box.h"
#include "base/status.h"

namespace trireme {
namespace {

TEST(StatusOwnershipTest, TheLastCopyMayEndOnAnyThread) {
  std::vector<std::jthread> threads;
  const Status failure = Status::not_found("pod").with_code(410).with_context("get");
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([own = failure.with_details({.name = "a"}), shared = failure] {
      for (int round = 0; round < 1000; ++round) {
        Status copy = own;
        copy = shared;
        EXPECT_EQ(copy.to_string(), "NotFound: get: pod");
        EXPECT_EQ(copy.code(), 410);
      }
    });
  }
}

struct Link {
  int value = 0;
  Box<Link> next;
};

TEST(BoxOwnershipTest, TakesOverABoxThatItContains) {
  Box<Link> first = Link{1, Link{2, Link{3, {}}}};
  const Box<Link> copy = first;
  first = std::move(first->next);
  EXPECT_EQ(first->value, 2);
  EXPECT_EQ(first->next->value, 3);
  EXPECT_EQ(copy->value, 1);
}

}  // namespace
}  // namespace trireme
