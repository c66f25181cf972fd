#include "client/cache.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "api/pod_selectors.h"
#include "support/random_labels.h"

namespace trireme::client {
namespace {

/// Budgets have both labels and a selector.
using Budget = api::policyv1::PodDisruptionBudget;

const Budget& budget_of(const void* object) { return *static_cast<const Budget*>(object); }

class CacheHistory : public testing::TestWithParam<unsigned> {
 protected:
  void change_something() {
    const std::string ns = random_.word("n", 2);
    const std::string name = random_.word("b", 20);
    if (random_.below(4) == 0) {
      cache_.remove(ns, name);
      return;
    }
    Budget budget;
    if (const AnyPointer known = cache_.get(ns, name)) budget = budget_of(known.get());
    budget.metadata.namespace_ = ns;
    budget.metadata.name = name;
    if (random_.below(2) == 0) budget.metadata.labels = random_.labels();
    if (random_.below(2) == 0) budget.spec.selector = random_.selector();
    if (random_.below(8) == 0) budget.spec.selector.reset();
    cache_.put(std::make_shared<const Budget>(std::move(budget)));
  }

  std::vector<AnyPointer> scan(std::string_view ns, const std::function<bool(const Budget&)>& wanted) {
    std::vector<AnyPointer> all = cache_.list(ns);
    std::erase_if(all, [&](const AnyPointer& each) { return !wanted(budget_of(each.get())); });
    found_ += all.size();
    return all;
  }

  /// The indexes are added to a cache that has objects already.
  void run(const std::function<void()>& add_index, const std::function<void()>& compare) {
    for (int step = 0; step < 30; ++step) change_something();
    add_index();
    for (int step = 0; step < 1000 && !HasFailure(); ++step) {
      change_something();
      compare();
    }
    EXPECT_GT(found_, 1000U);
  }

  test::RandomLabels random_{GetParam()};
  Cache cache_{api::type_info<Budget>()};
  size_t found_ = 0;
};

TEST_P(CacheHistory, SelectFindsWhatAScanFinds) {
  run([] {},
      [&] {
        const std::string ns = random_.word("n", 2);
        const api::LabelSelector selector = *api::LabelSelector::from(random_.selector());
        EXPECT_EQ(cache_.select(ns, selector),
                  scan(ns, [&](const Budget& each) { return selector.matches(each.metadata.labels); }));
        EXPECT_TRUE(cache_.select(ns, api::LabelSelector::nothing()).empty());
      });
}

TEST_P(CacheHistory, SelectingFindsWhatAScanFinds) {
  run([&] { cache_.index_selectors([](const void* each) { return api::budget_selector(budget_of(each)); }); },
      [&] {
        const std::string ns = random_.word("n", 2);
        const auto labels = random_.labels();
        EXPECT_EQ(cache_.selecting(ns, labels),
                  scan(ns, [&](const Budget& each) { return api::budget_selector(each).matches(labels); }));
      });
}

TEST_P(CacheHistory, ANamedIndexFindsAndCountsWhatAScanFinds) {
  const auto values_of = [](const void* object) {
    std::vector<std::string> values;
    for (const auto& [key, value] : budget_of(object).metadata.labels) values.push_back(value);
    return values;
  };
  run([&] { cache_.add_index("value", values_of); },
      [&] {
        const std::string value = random_.word("v", 3);
        const auto scanned =
            scan("", [&](const Budget& each) { return std::ranges::count(values_of(&each), value) > 0; });
        EXPECT_EQ(cache_.by_index("value", value), scanned);
        EXPECT_EQ(cache_.count("value", value), scanned.size());
        EXPECT_EQ(cache_.counts("value")[value], scanned.size());
      });
}

INSTANTIATE_TEST_SUITE_P(Seeds, CacheHistory, testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace trireme::client
