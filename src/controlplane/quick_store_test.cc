#include "controlplane/quick_store.h"

#include <gtest/gtest.h>

#include <atomic>

#include "store/checks.h"
#include "store/forwarding_store.h"
#include "store/memory_store.h"

namespace trireme::controlplane {
namespace {

/// An etcd whose members a test takes away. Only what the test calls can fail.
class Failing final : public store::ForwardingStore {
 public:
  Failing() : ForwardingStore(store::memory_store(real_clock())) {}

  std::atomic<bool> works = true;
  std::atomic<bool> full = false;
  std::atomic<int> calls = 0;

  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    ++calls;
    if (full) return store::store_full("no space");
    if (!works) return Status::unavailable("no leader");
    return inner_->put(key, std::move(value), expected, lease);
  }
  Result<store::Revision> current_revision() override {
    if (!works) return Status::unavailable("no leader");
    return inner_->current_revision();
  }
};

TEST(QuickStore, RefusesAtOnceWhileEtcdFailsAndResumesByItself) {
  const auto etcd = std::make_shared<Failing>();
  const auto store = quick_to_refuse(etcd);
  ASSERT_TRUE(store->put("/a", share("1"), 0).ok());
  EXPECT_TRUE(store->put("/a", share("1"), 0).status().is(Reason::kConflict)) << "which is no failure of etcd's";
  etcd->works = false;
  EXPECT_TRUE(store->put("/b", share("1"), 0).status().is(Reason::kServiceUnavailable));
  const int before = etcd->calls;
  const Status refused = store->put("/b", share("1"), 0).status();
  EXPECT_TRUE(refused.is(Reason::kServiceUnavailable));
  EXPECT_NE(refused.message().find("etcd"), std::string::npos);
  EXPECT_NE(refused.message().find("no leader"), std::string::npos) << refused.message();
  EXPECT_EQ(etcd->calls, before) << "it was not asked";
  etcd->works = true;
  bool resumed = false;
  for (int i = 0; i < 1000 && !resumed; ++i) {
    resumed = store->put("/b", share("1"), 0).ok();
    if (!resumed) real_clock()->sleep_for(std::chrono::milliseconds(10), {});
  }
  EXPECT_TRUE(resumed);
}

TEST(QuickStore, AWriteThatAFullEtcdRefusesDoesNotFailReads) {
  const auto etcd = std::make_shared<Failing>();
  const auto store = quick_to_refuse(etcd);
  etcd->full = true;
  etcd->works = false;  // If the refusal counted as a failure, nothing could end that.
  EXPECT_TRUE(store::is_full(store->put("/a", share("1"), 0).status()));
  EXPECT_TRUE(store->range("", "", {}).ok());
}

}  // namespace
}  // namespace trireme::controlplane
