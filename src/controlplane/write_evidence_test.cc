#include "controlplane/write_evidence.h"

#include <gtest/gtest.h>

#include "store/memory_store.h"

namespace trireme::controlplane {
namespace {

class FailingDisk final : public store::ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    TRY(failure);
    return inner_->put(key, std::move(value), expected, lease);
  }

  Status failure;
};

class WriteEvidenceTest : public testing::Test {
 protected:
  Status write() { return evidence_.put("/registry/a", share("1"), 0, 0).status(); }

  const std::shared_ptr<FailingDisk> disk_ = std::make_shared<FailingDisk>(store::memory_store(real_clock()));
  WriteEvidence evidence_{disk_};
};

TEST_F(WriteEvidenceTest, ACheckOfAWorkingStoreWritesNothing) {
  ASSERT_TRUE(write().ok());
  ASSERT_TRUE(write().is(Reason::kConflict));
  const store::Revision before = *disk_->current_revision();
  EXPECT_TRUE(evidence_.check().ok());
  EXPECT_TRUE(evidence_.check().ok());
  EXPECT_EQ(*disk_->current_revision(), before);
}

TEST_F(WriteEvidenceTest, AFailureLastsUntilTheDiskWorksAgain) {
  disk_->failure = Status::unavailable("input/output error");
  ASSERT_FALSE(write().ok());
  EXPECT_EQ(evidence_.check().message(), "writes to the store fail: input/output error");
  EXPECT_FALSE(evidence_.check().ok());
  disk_->failure = {};
  EXPECT_TRUE(evidence_.check().ok());
  EXPECT_EQ(disk_->range("/", "", {})->count, 0);
}

}  // namespace
}  // namespace trireme::controlplane
