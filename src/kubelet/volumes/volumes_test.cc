#include "api/volumes.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>

#include "api/local_path.h"
#include "base/virtual_clock.h"
#include "client/informer_factory.h"
#include "kubelet/volumes/atomic_writer.h"
#include "kubelet/volumes/claim_source.h"
#include "kubelet/volumes/local_paths.h"
#include "linux/file.h"
#include "net/server.h"
#include "net/transport.h"
#include "support/in_process_api.h"
#include "support/refusing_transport.h"
#include "support/temp_folder.h"

namespace trireme::kubelet {
namespace {

using api::corev1::PersistentVolume;
using api::corev1::PersistentVolumeClaim;
using api::corev1::Pod;

class VolumesTest : public testing::Test {
 protected:
  VolumesTest() {
    char name[] = "/tmp/trireme-volumes-XXXXXX";
    folder_ = ::mkdtemp(name);
    server_ = test::start_api_server();
    wire_ = std::make_shared<test::RefusingTransport>(net::in_process_transport(*server_, {}));
    raw_ = std::make_shared<client::RawClient>(wire_, "test");
  }
  ~VolumesTest() override { (void)linux::remove_tree(folder_); }

  static PersistentVolume local(const std::string& name, const std::string& path) {
    PersistentVolume volume;
    volume.metadata.name = name;
    volume.metadata.creation_timestamp = api::Time(real_clock()->now());
    volume.metadata.annotations.insert_or_assign(api::kProvisionedBy, std::string(api::kLocalPathProvisioner));
    volume.metadata.annotations.insert_or_assign(api::kLocalPathNode, std::string("n1"));
    volume.spec.persistent_volume_source.local.emplace().path = path;
    return volume;
  }

  LocalPaths paths_of(const std::string& node, std::shared_ptr<Clock> clock = real_clock()) {
    return {folder_, records_.path(), node, client::Client(raw_), std::move(clock), pool_};
  }

  const test::TempFolder records_;
  std::string folder_;
  std::unique_ptr<apiserver::ApiServer> server_;
  std::shared_ptr<test::RefusingTransport> wire_;
  std::shared_ptr<client::RawClient> raw_;
  TaskPool pool_{2};
};

TEST_F(VolumesTest, DirectoriesAreMadeWhereTheyBelongOnly) {
  LocalPaths paths = paths_of("n1");
  const ::mode_t before = ::umask(077);
  ASSERT_TRUE(paths.prepare(local("v", folder_ + "/v_ns_c")).ok());
  ::umask(before);
  struct stat info {};
  ASSERT_EQ(::stat((folder_ + "/v_ns_c").c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 07777, 0777U);

  EXPECT_TRUE(paths.prepare(local("w", "/tmp/elsewhere-" + std::to_string(::getpid()) + "/w")).ok());
  EXPECT_FALSE(linux::exists("/tmp/elsewhere-" + std::to_string(::getpid())));
  LocalPaths other = paths_of("n2");
  EXPECT_TRUE(other.prepare(local("x", folder_ + "/x")).ok());
  EXPECT_FALSE(linux::exists(folder_ + "/x")) << "another node's";

  ASSERT_TRUE(linux::write_file(folder_ + "/v_ns_c/file", "data").ok());
  EXPECT_FALSE(paths.remove("../" + folder_.substr(5)).ok());
  EXPECT_FALSE(paths.remove("..").ok());
  EXPECT_TRUE(linux::exists(folder_ + "/v_ns_c/file"));
  EXPECT_TRUE(paths.remove("v_ns_c").ok());
  EXPECT_FALSE(linux::exists(folder_ + "/v_ns_c"));
  EXPECT_TRUE(paths.remove("v_ns_c").ok()) << "gone already";
  EXPECT_TRUE(paths.prepare(local("v", folder_ + "/v_ns_c")).is(Reason::kNotFound)) << "named by a restored backup";
}

TEST_F(VolumesTest, NothingIsMadeOrDeletedWhileTheDiskIsNotMounted) {
  LocalPaths paths = paths_of("n1");
  ASSERT_TRUE(linux::write_file(folder_ + "/" + std::string(api::kLocalPathDiskNote), "").ok());
  EXPECT_TRUE(paths.prepare(local("v", folder_ + "/v")).is(Reason::kNotFound));
  EXPECT_FALSE(linux::exists(folder_ + "/v"));
  EXPECT_TRUE(paths.remove("w").is(Reason::kNotFound));
}

TEST_F(VolumesTest, ADirectoryIsMadeOnlyOnce) {
  LocalPaths paths = paths_of("n1");
  const PersistentVolume volume = local("v", folder_ + "/v");
  ASSERT_TRUE(paths.prepare(volume).ok());
  ASSERT_TRUE(linux::remove_tree(folder_).ok());
  EXPECT_TRUE(paths.prepare(volume).is(Reason::kNotFound));
  EXPECT_TRUE(paths_of("n1").prepare(volume).is(Reason::kNotFound)) << "after a restart";
  EXPECT_FALSE(linux::exists(folder_));
  ASSERT_TRUE(linux::make_dirs(folder_ + "/v").ok());
  EXPECT_TRUE(paths.prepare(volume).ok());
}

TEST_F(VolumesTest, AVolumeOlderThanTheRecordsCountsAsMade) {
  const auto clock = std::make_shared<VirtualClock>();
  PersistentVolume volume = local("v", folder_ + "/v");
  volume.metadata.creation_timestamp = api::Time(clock->now() - std::chrono::seconds(1));
  EXPECT_TRUE(paths_of("n1", clock).prepare(volume).is(Reason::kNotFound));
  volume.metadata.creation_timestamp = api::Time(clock->now());
  clock->advance(std::chrono::hours(1));
  EXPECT_TRUE(paths_of("n1", clock).prepare(volume).ok()) << "provisioned while the kubelet was stopped";
}

TEST_F(VolumesTest, ANodeWhoseClockIsAheadMakesNewVolumes) {
  const auto listener = net::Server::start({.address = "127.0.0.1"}, *server_).value();
  raw_ = std::make_shared<client::RawClient>(
      net::http_transport({.base_url = "http://127.0.0.1:" + std::to_string(listener->port())}).value(), "test");
  LocalPaths paths = paths_of("n1", std::make_shared<VirtualClock>(real_clock()->now() + std::chrono::hours(2)));
  PersistentVolume volume = local("v", folder_ + "/v");
  volume.metadata.creation_timestamp = api::Time(real_clock()->now() + std::chrono::minutes(5));
  EXPECT_TRUE(paths.prepare(volume).ok());
}

TEST_F(VolumesTest, AnOldOrderDeletesNothingThatIsToBeKept) {
  client::Client client(raw_);
  api::corev1::Node node;
  node.metadata.name = "n1";
  const auto order = [&](const std::string& name, const std::string& policy, const std::string& phase) {
    ASSERT_TRUE(linux::make_dirs(folder_ + "/" + name).ok());
    node.metadata.annotations.insert_or_assign(std::string(api::kLocalPathRemoval) + name, name);
    if (policy.empty()) return;
    PersistentVolume volume;
    volume.metadata.name = name;
    volume.spec.capacity["storage"] = Quantity::of(1);
    volume.spec.access_modes = {"ReadWriteOnce"};
    volume.spec.persistent_volume_reclaim_policy = policy;
    volume.spec.persistent_volume_source.host_path.emplace().path = "/mnt";
    auto made = client.create(volume);
    ASSERT_TRUE(made.ok()) << made.status().to_string();
    made->status.phase = phase;
    ASSERT_TRUE(client.update_status(*made).ok());
  };
  order("given-up", "Delete", "Released");
  order("rescued", "Retain", "Released");
  order("in-use-again", "Delete", "Bound");
  order("unanswered", "Delete", "Released");
  order("unknown", "", "");
  wire_->refuse("GET /persistentvolumes/unanswered");
  ASSERT_TRUE(client.create(node).ok());

  client::InformerFactory informers(raw_, real_clock());
  auto& nodes = informers.informer<api::corev1::Node>();
  informers.start();
  ASSERT_TRUE(informers.wait_synced());
  informers.stop();
  LocalPaths paths = paths_of("n1");
  paths.follow(nodes);
  pool_.shut_down();
  EXPECT_EQ(linux::list_dir(folder_), (std::vector<std::string>{"in-use-again", "rescued", "unanswered", "unknown"}));
  const auto answered = client.get<api::corev1::Node>("", "n1");
  ASSERT_TRUE(answered.ok());
  for (const auto& [key, value] : answered->metadata.annotations) {
    EXPECT_EQ(value == api::kLocalPathRemoved, key.ends_with("given-up")) << key;
  }
}

TEST_F(VolumesTest, ClaimsMustBeThereBoundAndThePodsOwn) {
  client::Client client(raw_);
  ClaimSource claims(client);
  Pod pod;
  pod.metadata.namespace_ = "default";
  pod.metadata.name = "web";
  pod.metadata.uid = "p1";
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = "data";
  const auto message = [&] {
    const std::string text = claims.find(pod, volume).status().message();
    const std::string begin =
        "Unable to attach or mount volumes: unmounted volumes=[data], unattached volumes=[], failed to process "
        "volumes=[data]: error processing PVC default/";
    EXPECT_TRUE(text.starts_with(begin)) << text;
    return text.substr(std::min(begin.size(), text.size()));
  };
  EXPECT_TRUE(claims.find(pod, volume).ok() && !*claims.find(pod, volume)) << "an emptyDir has no claim";
  volume.volume_source.persistent_volume_claim.emplace().claim_name = "data";
  EXPECT_EQ(message(), "data: failed to fetch PVC from API server: persistentvolumeclaims \"data\" not found");

  PersistentVolumeClaim claim;
  claim.metadata.namespace_ = "default";
  claim.metadata.name = "data";
  claim.spec.access_modes = {"ReadWriteOnce"};
  claim.spec.resources.requests["storage"] = Quantity::of(1);
  claim.spec.volume_name = "v";
  auto made = client.create(claim);
  ASSERT_TRUE(made.ok()) << made.status().to_string();
  EXPECT_EQ(message(), "data: PVC is not bound");
  made->status.phase = "Bound";
  made = client.update_status(*made);
  ASSERT_TRUE(made.ok());
  EXPECT_EQ(message(), "data: failed to fetch PV v from API server: persistentvolumes \"v\" not found");

  PersistentVolume persistent;
  persistent.metadata.name = "v";
  persistent.spec.capacity["storage"] = Quantity::of(1);
  persistent.spec.access_modes = {"ReadWriteOnce"};
  persistent.spec.persistent_volume_source.host_path.emplace().path = "/mnt";
  auto& reference = persistent.spec.claim_ref.emplace();
  reference.namespace_ = "default";
  reference.name = "data";
  reference.uid = "another";
  auto volume_made = client.create(persistent);
  ASSERT_TRUE(volume_made.ok());
  EXPECT_TRUE(message().starts_with("data: found PV object v with a pv.Spec.ClaimRef.UID another"));
  volume_made->spec.claim_ref->uid = made->metadata.uid;
  ASSERT_TRUE(client.update(*volume_made).ok());
  auto found = claims.find(pod, volume);
  ASSERT_TRUE(found.ok()) << found.status().to_string();
  EXPECT_EQ((*found)->metadata.name, "v");

  // What a pod has it keeps; what another pod asks for is looked up again.
  ASSERT_TRUE(client.remove<PersistentVolumeClaim>("default", "data").ok());
  EXPECT_TRUE(claims.find(pod, volume).ok());
  claims.release("p1");
  EXPECT_FALSE(claims.find(pod, volume).ok());
}

TEST(ProjectedLinks, BelongToTheOwnerAndGroupOfTheirFiles) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  const test::TempFolder folder;
  const auto owner_of = [&](const std::string& name) {
    struct stat info {};
    EXPECT_EQ(::lstat((folder.path() + "/" + name).c_str(), &info), 0) << name;
    return std::pair<int, int>(info.st_uid, info.st_gid);
  };
  for (const char* text : {"first", "renewed"}) {
    const FilePayload token{text, 0600, 1000};
    ASSERT_TRUE(
        write_atomically(folder.path(), {{"token", token}, {"sub/token", token}, {"ca.crt", {"ca"}}}, 2000).ok());
    for (const char* name : {"token", "sub"}) EXPECT_EQ(owner_of(name), std::pair(1000, 2000)) << name;
    for (const char* name : {"ca.crt", "..data"}) EXPECT_EQ(owner_of(name), std::pair(0, 2000)) << name;
  }
}

}  // namespace
}  // namespace trireme::kubelet
