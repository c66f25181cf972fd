#include "controllers/namespace/namespace_content.h"

#include <gtest/gtest.h>

#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

std::string condition(const api::corev1::NamespaceStatus& status, std::string_view type) {
  for (const auto& each : status.conditions) {
    if (each.type == type) return each.status + " " + each.reason + ": " + each.message;
  }
  return "none";
}

TEST(NamespaceConditionsTest, TellWhatRemains) {
  const WallTime now{std::chrono::seconds(1'700'000'000)};
  api::corev1::NamespaceStatus status;
  ContentReport report;
  report.remaining = {{"pods.", 2}, {"deployments.apps", 1}};
  report.finalizers = {{"example.com/hold", 3}};
  report.deletion_failures = {"secrets.: forbidden"};
  EXPECT_TRUE(update_conditions(status, report, now));
  ASSERT_EQ(status.conditions.size(), 5u);
  EXPECT_EQ(condition(status, "NamespaceDeletionDiscoveryFailure"),
            "False ResourcesDiscovered: All resources successfully discovered");
  EXPECT_EQ(condition(status, "NamespaceDeletionGroupVersionParsingFailure"),
            "False ParsedGroupVersions: All legacy kube types successfully parsed");
  EXPECT_EQ(condition(status, "NamespaceContentRemaining"),
            "True SomeResourcesRemain: Some resources are remaining: deployments.apps has 1 resource instances, pods. "
            "has 2 resource instances");
  EXPECT_EQ(condition(status, "NamespaceFinalizersRemaining"),
            "True SomeFinalizersRemain: Some content in the namespace has finalizers remaining: example.com/hold in 3 "
            "resource instances");
  EXPECT_EQ(condition(status, "NamespaceDeletionContentFailure"),
            "True ContentDeletionFailed: Failed to delete all resource types, 1 remaining: secrets.: forbidden");
  EXPECT_FALSE(update_conditions(status, report, now + std::chrono::hours(1)));
  EXPECT_TRUE(update_conditions(status, {}, now + std::chrono::hours(1)));
  EXPECT_EQ(condition(status, "NamespaceContentRemaining"), "False ContentRemoved: All content successfully removed");
  EXPECT_EQ(status.conditions[3].last_transition_time, api::Time(now + std::chrono::hours(1)));
  EXPECT_EQ(status.conditions[0].last_transition_time, api::Time(now));
}

/// A server, as an aggregated one may be, that deletes no collection, and refuses to delete the config map "guarded".
class WithoutCollections final : public net::Transport {
 public:
  explicit WithoutCollections(std::shared_ptr<net::Transport> inner) : inner_(std::move(inner)) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    const bool deletes = request.method == "DELETE";
    if (deletes && request.path().ends_with("/configmaps"))
      return Status(Reason::kMethodNotAllowed, "not a collection");
    if (deletes && request.path().ends_with("/guarded")) return Status(Reason::kForbidden, "it is guarded");
    return inner_->round_trip(request, std::move(stop));
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return inner_->open(request, std::move(stop));
  }

 private:
  const std::shared_ptr<net::Transport> inner_;
};

TEST_F(ControllersSuite, ContentIsDeletedOneByOneWhereCollectionsCannotBe) {
  api::corev1::Namespace doomed;
  doomed.metadata.name = "doomed";
  create(doomed);
  for (const auto& [ns, name] :
       {std::pair{"doomed", "first"}, {"doomed", "guarded"}, {"doomed", "last"}, {"default", "first"}}) {
    api::corev1::ConfigMap map;
    map.metadata.namespace_ = ns;
    map.metadata.name = name;
    create(map);
  }
  client::RawClient limited(std::make_shared<WithoutCollections>(connect()), "test");
  const ContentReport report = delete_content(limited, "doomed");
  EXPECT_EQ(report.deletion_failures, std::vector<std::string>{"configmaps.: it is guarded"});
  EXPECT_EQ(report.remaining, (std::map<std::string, int64_t>{{"configmaps.", 1}}));
  EXPECT_TRUE(client().get<api::corev1::ConfigMap>("default", "first").ok());
}

}  // namespace
}  // namespace trireme::controllers
