#include "apiserver/registry/budget_index.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/pod_selectors.h"
#include "integration/support/test_api_server.h"
#include "support/random_labels.h"

namespace trireme::apiserver {
namespace {

TEST(BudgetIndexTest, FindsWhatAScanFinds) {
  using Budget = api::policyv1::PodDisruptionBudget;
  test::TestApiServer server;
  Caches& caches = server.server().caches();
  BudgetIndex index({std::shared_ptr<void>(), &caches});
  test::RandomLabels random(1);
  const auto any_namespace = [&] { return std::string(random.below(2) == 0 ? "default" : "kube-system"); };
  size_t found = 0;
  for (int step = 0; step < 400 && !HasFailure(); ++step) {
    const std::string budgets = "/apis/policy/v1/namespaces/" + any_namespace() + "/poddisruptionbudgets";
    Budget budget;
    budget.metadata.name = random.word("b", 8);
    if (random.below(8) > 0) budget.spec.selector = random.selector();
    const std::string path = budgets + "/" + budget.metadata.name;
    if (random.below(4) == 0) {
      server.remove(path);
    } else if (server.post(budgets, api::encode_json(budget)).status != 201) {
      budget.metadata.resource_version = server.get(path).at({"metadata", "resourceVersion"});
      ASSERT_EQ(server.put(path, api::encode_json(budget)).status, 200);
    }
    if (random.below(50) == 0) caches.forget(api::resource_of<Budget>());
    if (random.below(2) == 0) continue;
    api::metav1::ObjectMeta pod;
    pod.namespace_ = any_namespace();
    pod.labels = random.labels();
    auto scanned = *caches.list<Budget>(pod.namespace_);
    std::erase_if(scanned, [&](const auto& each) { return !api::budget_selector(*each).matches(pod.labels); });
    EXPECT_EQ(*index.budgets_of(pod), scanned);
    found += scanned.size();
  }
  EXPECT_GT(found, 100U);
}

}  // namespace
}  // namespace trireme::apiserver
