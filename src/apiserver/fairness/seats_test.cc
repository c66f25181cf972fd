#include "apiserver/fairness/seats.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::apiserver::fairness {
namespace {

/// With 49 seats, the default levels have a fifth of their shares: global-default has 4, of which it lends 2.
class SeatsTest : public testing::Test {
 protected:
  Ticket ticket_of(const std::string& user, const std::string& group = "system:authenticated", size_t bytes = 0) const {
    const RequestInfo info{.is_resource = true, .verb = "list", .ns = "default", .resource = "pods"};
    return {.classifier = classifier_,
            .flow = classifier_->classify(info, {.name = user, .groups = {group}}),
            .bytes = bytes};
  }
  /// How many of `count` requests are executed at once; the others are queued.
  int send(const std::string& user, int count, const std::string& group = "system:authenticated") {
    int executed = 0;
    for (int i = 0; i < count; ++i) {
      Ticket ticket = ticket_of(user, group);
      if (seats_.try_take(ticket)) {
        ++executed;
      } else {
        EXPECT_EQ(seats_.enqueue(ticket), "");
      }
    }
    return executed;
  }

  const std::shared_ptr<const Classifier> classifier_ = std::make_shared<const Classifier>(Classifier::of_defaults(49));
  Seats seats_;
};

TEST_F(SeatsTest, TheDefaultSchemasSortUsersIntoLevels) {
  EXPECT_TRUE(ticket_of("admin", "system:masters").flow.level->exempt);
  EXPECT_EQ(ticket_of("system:node:a", "system:nodes").flow.level->name, "system");
  EXPECT_EQ(ticket_of("system:serviceaccount:a:b", "system:serviceaccounts").flow.level->name, "workload-low");
  const Flow system = ticket_of("system:serviceaccount:kube-system:b", "system:serviceaccounts").flow;
  EXPECT_EQ(system.level->name, "workload-high");
  EXPECT_EQ(system.distinguisher, "default");
  EXPECT_EQ(ticket_of("alice", "no-known-group").flow.level->name, "catch-all");
}

TEST_F(SeatsTest, AFloodLeavesSeatsForAnotherFlowOfItsLevel) {
  EXPECT_EQ(send("noisy", 100), Seats::kMostOfFlow);
  EXPECT_EQ(send("quiet", 1), 1);
}

TEST_F(SeatsTest, BorrowersLeaveEveryLevelItsOwnSeats) {
  // 4 of its own, and 18 + 4 + 2 + 2 that workload-low, workload-high, node-high and system lend.
  EXPECT_EQ(send("a", 16) + send("b", 16) + send("c", 16), 30);
  EXPECT_EQ(send("system:node:a", 10, "system:nodes"), 6);
}

TEST_F(SeatsTest, FlowsTakeTurns) {
  send("a", 15);
  send("b", 15);
  EXPECT_EQ(send("noisy", 100) + send("quiet", 1), 0);
  std::vector<std::string> served;
  for (int i = 0; i < 3; ++i) {
    seats_.release(ticket_of("a").flow);
    served.push_back(seats_.next()->flow.distinguisher);
    EXPECT_FALSE(seats_.next());
  }
  EXPECT_THAT(served, testing::ElementsAre("noisy", "quiet", "noisy"));
}

TEST_F(SeatsTest, QueuesAreLimitedInRequestsAndInBytes) {
  send("noisy", Seats::kMostOfFlow + 6 * 50);
  Ticket one_more = ticket_of("noisy");
  EXPECT_EQ(seats_.enqueue(one_more), "queue-full");
  for (const std::string_view expected : {"", "queue-full"}) {
    Ticket large = ticket_of("large", "system:authenticated", Seats::kMostBytesOfFlow);
    EXPECT_EQ(seats_.enqueue(large), expected);
  }
  Ticket unqueued = ticket_of("alice", "no-known-group");
  EXPECT_EQ(seats_.enqueue(unqueued), "concurrency-limit");
}

}  // namespace
}  // namespace trireme::apiserver::fairness
