#include "net/request_budget.h"

#include <gtest/gtest.h>

#include <vector>

namespace trireme::net {
namespace {

class RequestBudgetTest : public ::testing::Test {
 protected:
  /// Null if the budget refuses it.
  std::unique_ptr<RequestBudget::Share> take(const std::string& label, const std::string& caller, size_t bytes) {
    auto share = std::make_unique<RequestBudget::Share>(budget_, [this, label] { evicted_.push_back(label); });
    const bool fits = (caller.empty() || share->assign(caller)) && share->grow(bytes);
    return fits ? std::move(share) : nullptr;
  }

  const std::shared_ptr<RequestBudget> budget_ = std::make_shared<RequestBudget>(1000);
  std::vector<std::string> evicted_;
};

TEST_F(RequestBudgetTest, UnknownCallersLoseTheirOldestRequest) {
  const auto first = take("first", "", 100);
  const auto second = take("second", "", 100);
  EXPECT_TRUE(take("third", "", 100));
  EXPECT_EQ(evicted_, std::vector<std::string>{"first"});
  EXPECT_FALSE(first->grow(1));
  EXPECT_TRUE(second->grow(150));
}

TEST_F(RequestBudgetTest, AUserOverHalfLosesTheNewRequestUntilAnotherEnds) {
  auto first = take("first", "alice", 400);
  EXPECT_FALSE(take("second", "alice", 101));
  EXPECT_TRUE(take("other", "bob", 500));
  first.reset();
  EXPECT_TRUE(take("third", "alice", 500));
  EXPECT_TRUE(evicted_.empty());
}

TEST_F(RequestBudgetTest, AFullBudgetTakesFromTheLargestUserWhoseRequestIsStillArriving) {
  const auto complete = take("complete", "alice", 500);
  complete->on_eviction(nullptr);
  const auto arriving = take("arriving", "bob", 450);
  const auto small = take("small", "carol", 100);
  EXPECT_TRUE(small);
  EXPECT_EQ(evicted_, std::vector<std::string>{"arriving"});
  EXPECT_FALSE(take("large", "dave", 450));
}

}  // namespace
}  // namespace trireme::net
