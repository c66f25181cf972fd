#include "offsite/coordinator.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/yaml.h"
#include "linux/file.h"
#include "support/eventually.h"
#include "support/in_process_api.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::offsite {
namespace {

using std::chrono::hours;
using testing::HasSubstr;

class CoordinatorTest : public testing::Test {
 protected:
  void SetUp() override {
    if (!check_restic_is_installed().ok()) GTEST_SKIP() << "needs restic";
    ASSERT_TRUE(linux::write_file(settings_.secret_file, "RESTIC_PASSWORD=the-password-of-the-backups").ok());
    ASSERT_TRUE(linux::make_dirs(settings_.address).ok());
    for (const char* name : {"a", "b"}) {
      create<api::corev1::Node>(fmt::format("metadata: {{name: {}}}", name));
      create<api::corev1::PersistentVolume>(fmt::format(R"(
metadata: {{name: pv-{0}, annotations: {{pv.kubernetes.io/provisioned-by: trireme.io/local-path, local-path.trireme.io/node: {0}}}}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {{storage: 1Gi}}
  claimRef: {{namespace: shop, name: {0}}}
  local: {{path: /volumes/{0}}}
  nodeAffinity: {{required: {{nodeSelectorTerms: [{{matchExpressions: [{{key: k, operator: Exists}}]}}]}}}})",
                                                        name));
    }
  }
  void TearDown() override { server_->begin_shutdown(); }

  template <typename T>
  void create(const std::string& yaml) {
    ASSERT_EQ(
        admin_.create(api::decode_json<T>(api::to_json(api::parse_yaml(yaml).value())).value()).status().message(), "");
  }
  std::unique_ptr<Coordinator> start(const std::string& server) {
    const auto write = [this](const std::string& folder) {
      ++uploads_;
      return linux::write_file(folder + "/file", "state");
    };
    return std::make_unique<Coordinator>(
        Coordinator::Options{settings_, server, {{folder_.path() + "/" + server}, write}}, admin_, clock_);
  }
  View view() { return read_view(admin_).value(); }
  bool await_state() {
    return test::Eventually{.limit =
                                std::chrono::minutes(1)}([&] { return view().state.entry.backup.id == view().round; });
  }
  Status report(Coordinator& coordinator, const std::string& node, const std::string& error = "") {
    return coordinator.take_report(node, {.volume = "pv-" + node,
                                          .attempt = {.id = view().round, .error = error},
                                          .copied = api::Time(clock_->now()),
                                          .verdict = Verdict::kConsistent});
  }
  std::string wake_of(const std::string& node) {
    return admin_.get<api::corev1::Node>("", node)->metadata.annotations.get(kWakeKey);
  }

  const test::TempFolder folder_;
  const Settings settings_{folder_.path() + "/storage", folder_.path() + "/env", "@every 12h"};
  const std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  client::Client admin_{test::connect(*server_)};
  /// Ahead, so that the volumes are older than the first round.
  const std::shared_ptr<test::VirtualClock> clock_ =
      std::make_shared<test::VirtualClock>(real_clock()->now() + std::chrono::minutes(10));
  std::atomic<int> uploads_ = 0;
};

TEST_F(CoordinatorTest, OneOfTwoServersUploadsTheStateInEachRound) {
  const auto first = start("first");
  const auto second = start("second");
  for (const int round : {1, 2}) {
    for (Coordinator* each : {first.get(), second.get(), first.get()}) static_cast<void>(each->reconcile());
    ASSERT_TRUE(await_state());
    EXPECT_EQ(view().state.entry.backup.error, "");
    static_cast<void>(second->reconcile());
    EXPECT_EQ(uploads_, round);
    clock_->advance(hours(12));
  }
}

TEST_F(CoordinatorTest, TheFirstRoundCopiesTheVolumesThoughItsRecordIsCreatedASecondLater) {
  const WallTime began = real_clock()->now();
  ASSERT_TRUE(test::Eventually()([&] { return api::Time(real_clock()->now()).wall() > began; }));
  ASSERT_TRUE(write_key(admin_, kRoundKey, api::MicroTime(began).to_string()).ok());
  EXPECT_EQ(start("first")->tasks_for("a")->volumes.size(), 1U);
}

TEST_F(CoordinatorTest, AShareThatIsNotMountedGetsNoCopy) {
  ASSERT_TRUE(linux::remove_tree(settings_.address).ok());
  const auto coordinator = start("first");
  static_cast<void>(coordinator->reconcile());
  ASSERT_TRUE(await_state());
  EXPECT_THAT(coordinator->reconcile().message(), HasSubstr("mount or create it"));
  EXPECT_FALSE(linux::exists(settings_.address));
}

TEST_F(CoordinatorTest, ANodeGetsOnlyItsOwnVolumesAndRetriesAFailure) {
  const auto coordinator = start("first");
  ASSERT_EQ(coordinator->reconcile().message(), "");
  const Tasks tasks = Tasks::parse(coordinator->tasks_for("a").value().json()).value();
  ASSERT_EQ(tasks.volumes.size(), 1U);
  EXPECT_EQ(tasks.volumes[0].repository.address, settings_.address + "/volumes/pv-a");
  EXPECT_TRUE(coordinator->take_report("a", {.volume = "pv-b"}).is(Reason::kForbidden));

  ASSERT_TRUE(report(*coordinator, "a", "refused").ok());
  EXPECT_EQ(coordinator->reconcile().message(), "the backup of shop/a has failed: refused");
  EXPECT_TRUE(coordinator->tasks_for("a")->volumes.empty());
  EXPECT_FALSE(view().volumes[0].entry.copied);
  const std::string before = wake_of("a");
  clock_->advance(std::chrono::minutes(5));
  static_cast<void>(coordinator->reconcile());
  EXPECT_NE(wake_of("a"), before);
  EXPECT_EQ(coordinator->tasks_for("a")->volumes.size(), 1U);
}

TEST_F(CoordinatorTest, ASilentNodeBecomesAProblemAnHourAfterItsCopyWasDue) {
  const auto coordinator = start("first");
  ASSERT_TRUE(coordinator->reconcile().ok());
  ASSERT_TRUE(await_state());
  for (const char* node : {"a", "b"}) ASSERT_TRUE(report(*coordinator, node).ok());
  clock_->advance(hours(12));
  EXPECT_EQ(coordinator->reconcile().message(), "");
  ASSERT_TRUE(await_state());
  ASSERT_TRUE(report(*coordinator, "a").ok());
  clock_->advance(hours(1));
  EXPECT_THAT(coordinator->reconcile().message(), HasSubstr("shop/b on node b has had no backup since"));
  EXPECT_THAT(coordinator->metrics(), HasSubstr(R"(claim="shop/b",persistentvolume="pv-b"} 46800)"));
}

TEST_F(CoordinatorTest, ADeletedVolumeKeepsItsCopiesForTheRetention) {
  const auto coordinator = start("first");
  const Restic restic(Secret::read(settings_)->of_volume("pv-a"), {});
  ASSERT_TRUE(restic.list_or_create().ok());
  ASSERT_TRUE(restic.finish(restic.upload({folder_.path(), "env"}).value(), Verdict::kConsistent).ok());
  ASSERT_TRUE(report(*coordinator, "a").ok());
  ASSERT_TRUE(admin_.remove<api::corev1::PersistentVolume>("", "pv-a").ok());
  static_cast<void>(admin_.patch<api::corev1::PersistentVolume>("", "pv-a", client::PatchType::kMerge,
                                                                R"({"metadata":{"finalizers":null}})"));
  for (const auto& [days, copies] : {std::pair(0, 1U), {29, 1U}, {2, 0U}}) {
    clock_->advance(std::chrono::days(days));
    static_cast<void>(coordinator->reconcile());
    ASSERT_TRUE(await_state());
    EXPECT_EQ(restic.list()->size(), copies) << days;
    EXPECT_EQ(view().deleted.size(), copies);
  }
}

}  // namespace
}  // namespace trireme::offsite
