// Fails and interrupts every operation at every step, on a host of temporary files and a virtual clock.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <map>
#include <optional>

#include "api/local_path.h"
#include "api/yaml.h"
#include "backup/after_restore.h"
#include "backup/backup.h"
#include "config/folder_marker.h"
#include "config/identity.h"
#include "config/last_start.h"
#include "host/journal.h"
#include "join/cluster_info.h"
#include "linux/file.h"
#include "offsite/state_copy.h"
#include "operations/install/install.h"
#include "operations/members/members.h"
#include "operations/migrate/migrate.h"
#include "operations/reset/reset.h"
#include "operations/restore/from_offsite.h"
#include "operations/restore/promote.h"
#include "operations/restore/volume_orders.h"
#include "operations/role/role.h"
#include "operations/rotate/rotate.h"
#include "operations/upgrade/cluster.h"
#include "operations/upgrade/trial.h"
#include "pki/rotation.h"
#include "recovery/standby.h"
#include "store/memory_store.h"
#include "store/sqlite_snapshot.h"
#include "support/in_process_api.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::operations {
namespace {

namespace fs = std::filesystem;

void require(const Status& status) {
  if (!status.ok()) throw std::runtime_error(status.message());
}

/// The members of an etcd, of which "a" is this machine's.
struct TestEtcd final : EtcdAccess {
  explicit TestEtcd(config::DataFolder folder) : data(std::move(folder)) {}
  Result<Members> survey() override {
    Members members{.has_quorum = true};
    for (const char name : names)
      members.all.push_back({{std::string(1, name), std::string(1, name)}, true, name != 'd'});
    return members;
  }
  std::optional<std::string> own_id() override { return "a"; }
  Status remove(const std::string& id, const Members&) override {
    return std::erase(names, id.front()) == 1 ? Status() : Status::not_found("member not found");
  }
  Status check_others_are_stopped() override { return {}; }
  Status become_sole_member() override {
    names = "a";
    return controlplane::write_roster(data, {{{"a", "a"}}});
  }

  const config::DataFolder data;
  std::string names = "abcd";
};

/// A server that goes back to its earlier program as soon as it is ordered to.
struct UpgradedServer final : net::Transport {
  explicit UpgradedServer(std::string name) { report = {{}, std::move(name), "amd64", "0.1.0", true, "new", true}; }
  Result<net::Response> round_trip(const net::Request& request, std::stop_token) override {
    if (request.method == "POST") {
      report.order = upgrade::read_order(request.body)->id;
      report.phase = upgrade::Phase::kDone;
      report.build = "old";
      report.has_previous = false;
    }
    return net::Response{200, {}, upgrade::report_json(report)};
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request&, std::stop_token) override {
    return Status::unavailable("no streams");
  }

  upgrade::Report report;
};

/// Its service is a hard link to the program, which imitates /proc/PID/exe. A program named "broken" ends at once.
struct TestMachine {
  TestMachine() {
    host.service_manager = [this](const std::vector<std::string>& words) -> Result<std::string> {
      const std::string link = host.unit_file("multi-user.target.wants/" + words.back());
      if (words.front() == "enable") fs::create_symlink("unit", link, ignored);
      if (words.front() == "disable") fs::remove(link);
      if (words.front() == "restart") restart();
      return fmt::format("MainPID={}\n", pid);
    };
    for (const std::string& folder :
         {host.unit_file("multi-user.target.wants"), data.upgrade_folder(), data.pki_folder()})
      require(linux::make_dirs(folder));
    write(host.path("/proc/self/exe"), "upgrader");
    write(program, "old");
    write(fmt::format("{}/{}", data.data_dir, config::kFolderMarker), R"({"foreignEntries": []})");
  }

  ~TestMachine() {
    if (api) api->begin_shutdown();
  }

  client::Client admin() {
    if (!api) api = test::start_api_server();
    return client::Client(test::connect(*api));
  }
  template <typename T>
  void create(const std::string& yaml) {
    require(admin().create(api::decode_json<T>(api::to_json(api::parse_yaml(yaml).value())).value()).status());
  }

  static void write(const std::string& path, std::string_view text) {
    fs::create_directories(fs::path(path).parent_path());
    require(linux::write_file(path, text));
  }
  static std::string read(const std::string& path) { return linux::read_file(path).value_or("none"); }

  std::string running() const { return host.path(fmt::format("/proc/{}/exe", pid)); }
  void restart() {
    fs::remove(running());
    ++pid;
    running_settings = read(host.path(config::kSettingsFile));
    if (read(program) == "broken") return;
    fs::create_directories(fs::path(running()).parent_path());
    fs::create_hard_link(program, running());
    for (const std::string& file : {data.data_dir + "/lock", data.started_file()}) write(file, std::to_string(pid));
  }

  /// Makes the embedded store one with a single object, beside a volume and a CA of the same content.
  void fill(const std::string& value) const {
    require(linux::remove_tree(data.store_folder()));
    const auto import = store::sqlite_import(data.database_file(), 1).value();
    require(import->add({"/registry/a", share(std::string(value))}));
    require(import->finish().status());
    require(config::write_last_start(data.last_start_file(), {.program = "v1"}));
    write(data.local_path_folder() + "/pvc-1/file", value);
    write(data.pki_folder() + "/ca.crt", value);
  }
  void back_up(const std::string& file) const {
    const auto add_volumes = [&](backup::ArchiveWriter& archive) {
      return backup::add_volumes(archive, data).status();
    };
    require(backup::write_backup(file, *store::sqlite_snapshot(data.database_file()).value(), data, *host.clock, {},
                                 add_volumes)
                .status());
  }

  static std::string objects(Result<std::unique_ptr<store::Snapshot>> state) {
    std::string text;
    for (const auto& entry : state.ok() ? (*state)->next().value() : std::vector<store::SnapshotEntry>())
      text += *entry.value;
    return text;
  }
  std::string stored() const {
    return fmt::format("file={} etcd={} uses-etcd={} volume={} ca={}",
                       objects(store::sqlite_snapshot(data.database_file())), objects(store::snapshot_of(*etcd)),
                       !recovery::last_etcd(data).empty(), read(data.local_path_folder() + "/pvc-1/file"),
                       read(data.pki_folder() + "/ca.crt"));
  }
  MoveRequest move_request() const {
    MoveRequest request{.open_etcd = [this](const auto&, const auto&, bool) -> Result<recovery::EtcdState> {
      return recovery::EtcdState{nullptr, etcd, {"--etcd-servers=test"}};
    }};
    request.etcd.servers = {"test"};
    return request;
  }
  pki::Pki keys() const { return pki::Pki::open(data.pki_folder(), *host.clock).value(); }

  /// The files below `folder` with their contents, but for locks and the index of SQLite's log.
  static std::map<std::string, std::string> files(const std::string& folder) {
    std::map<std::string, std::string> all;
    for (const auto& each : fs::recursive_directory_iterator(folder)) {
      const std::string path = each.path();
      if (each.is_directory() || path.ends_with("lock") || path.ends_with("-shm") || path.ends_with("-wal")) continue;
      all[path.substr(folder.size())] = each.is_symlink() ? "link" : read(path);
    }
    return all;
  }
  static std::string names(const std::string& folder) {
    std::string text;
    for (const auto& [name, content] : files(folder)) text += name + " ";
    return text;
  }

  /// In memory, because the operations sync each file.
  const test::TempFolder root{::access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp"};
  const config::DataFolder data{root.path() + "/data"};
  host::Host host{data, root.path(), nullptr,
                  std::make_shared<VirtualClock>(real_clock()->now(), VirtualClock::Sleep::kAdvances)};
  const std::string program = root.path() + "/opt/trireme";
  const std::string backup = root.path() + "/backup";
  const std::shared_ptr<store::Store> etcd = store::memory_store(host.clock);
  std::unique_ptr<apiserver::ApiServer> api;
  TestEtcd members{data};
  const std::shared_ptr<UpgradedServer> servers[2] = {std::make_shared<UpgradedServer>("a"),
                                                      std::make_shared<UpgradedServer>("b")};
  int pid = 100;
  std::string running_settings;
  std::error_code ignored;
};

struct Scenario {
  std::string name;
  std::function<void(TestMachine&)> set_up;
  std::function<Status(TestMachine&, const Runner&)> command;
  std::function<std::string(TestMachine&)> state;
  std::string goal;
  bool is_of_cluster_upgrade = false;  ///< It has its own journal, and its dry run lists the machines.
};
void PrintTo(const Scenario& scenario, std::ostream* out) { *out << scenario.name; }

void fill_and_back_up(TestMachine& m) {
  m.fill("saved");
  m.back_up(m.backup);
  m.fill("later");
}

void start_joined_node(TestMachine& m) {
  m.write(m.data.membership_file(), "{}");
  m.write(m.program + ".previous", "older");
  m.restart();
}

/// What `trireme upgrade` does after its checks.
Status try_program(TestMachine& m, const Runner& runner, const std::string& next, bool is_back = false) {
  Trial trial{upgrade::read_record(m.data), [] { return std::vector<health::Problem>(); }, m.running()};
  if (is_in_trial(trial.record.phase)) return run_trial(runner, trial);
  m.write(next_program(m.program), next);
  trial.record = {{.phase = upgrade::Phase::kPreparing}};
  trial.record.program = m.program;
  trial.record.timeout = std::chrono::minutes(1);
  trial.record.is_back = is_back;
  const Status outcome = run_trial(runner, trial);
  if (runner.dry_run) fs::remove(next_program(m.program));
  return outcome;
}

std::string programs(TestMachine& m) {
  return fmt::format("runs={} previous={} {}{}", m.read(m.running()), m.read(m.program + ".previous"),
                     m.names(m.host.path("/opt")), m.names(m.host.unit_file("")));
}

Scenario rotation(std::string name, const std::string& kind, bool finishes) {
  const auto set_up = [=](TestMachine& m) {
    m.keys();
    if (finishes) require(rotate({m.host}, {}, {kind}));
  };
  const auto step = [=](TestMachine& m) {
    return fmt::format(
        "{}", static_cast<int>(kind == "ca" ? pki::authority_step(m.keys(), kind) : pki::account_key_step(m.keys())));
  };
  return {
      std::move(name), set_up,
      [=](TestMachine&, const Runner& runner) { return rotate(runner, {.finish = finishes, .force = true}, {kind}); },
      step, fmt::format("{}", static_cast<int>(finishes ? pki::RotationStep::kNone : pki::RotationStep::kSigning))};
}

void join_servers(TestMachine& m) {
  m.write(m.data.pki_folder() + "/ca.crt", "x");
  m.write(m.data.etcd_folder() + "/data/member/wal", "log");
  m.create<api::corev1::ConfigMap>(
      "{metadata: {namespace: kube-system, name: trireme-cluster}, data: {apiServers: "
      "'https://a:1,https://127.0.0.1:1'}}");
}

std::string membership(TestMachine& m) {
  const auto facts = m.admin().get<api::corev1::ConfigMap>("kube-system", "trireme-cluster").value();
  return fmt::format("{} {} {}", m.members.names, facts.data.get("apiServers"), m.read(config::left_mark(m.data)));
}

Status leave(TestMachine& m, const Runner& runner) {
  controlplane::ServerSettings server{.machine = {m.data, "a"}};
  server.machine.advertise_address = "a";
  server.api.port = 1;
  return leave_control_plane(runner, server, m.admin(), m.members);
}

Status go_back(TestMachine& m, const Runner& runner) {
  return upgrade_cluster(runner, {.machine = {m.data, "a"}}, {.timeout = Seconds(60)}, m.admin(),
                         {{"a", m.servers[0]}, {"b", m.servers[1]}});
}

/// The claims shop/a and shop/b have volumes on the node "lost".
void create_volumes(TestMachine& m) {
  m.create<api::corev1::Node>(
      "{metadata: {name: new, annotations: {local-path.trireme.io/root: /new, backup.trireme.io/copies-volumes: "
      "'true'}}, status: {conditions: [{type: Ready, "
      "status: 'True'}]}}");
  m.create<api::storagev1::StorageClass>("{metadata: {name: local}, provisioner: trireme.io/local-path}");
  for (const char* name : {"a", "b"}) {
    m.create<api::corev1::PersistentVolume>(fmt::format(R"(
metadata: {{name: pv-{0}, annotations: {{pv.kubernetes.io/provisioned-by: trireme.io/local-path, local-path.trireme.io/node: lost}}}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {{storage: 1Gi}}
  claimRef: {{namespace: shop, name: {0}}}
  local: {{path: /old/{0}}}
  nodeAffinity: {{required: {{nodeSelectorTerms: [{{matchExpressions: [{{key: k, operator: Exists}}]}}]}}}})",
                                                        name));
  }
  require(offsite::write_key(m.admin(), "volume.pv-c", R"({"capacity": "1Gi", "class": "local", "node": "new"})"));
}

std::string volume_orders(TestMachine& m) {
  std::string text;
  const offsite::View view = offsite::read_view(m.admin()).value();
  for (const offsite::Item& item : view.volumes)
    text += fmt::format("{} in {} from {}; ", item.name(), item.path.substr(0, 4),
                        item.restore ? item.restore->source : "none");
  return text;
}

/// restic takes seconds to make a repository, so all runs share one.
const offsite::Settings& offsite_copy() {
  static const test::TempFolder storage;
  static const offsite::Settings settings = [] {
    offsite::Settings made{storage.path(), storage.path() + "/env"};
    require(linux::write_file(made.secret_file, "RESTIC_PASSWORD=the-password-of-the-backups"));
    TestMachine original;
    original.fill("saved");
    const auto write = [&](const std::string& folder) {
      original.back_up(fmt::format("{}/{}", folder, offsite::kStateFile));
      return Status();
    };
    offsite::Report report;
    require(offsite::upload_state({offsite::Secret::read(made)->of_state(), {}}, {original.data, write}, "id",
                                  *real_clock(), report));
    return made;
  }();
  return settings;
}

std::vector<Scenario> scenarios() {
  return {
      {"Install",
       [](TestMachine& m) {
         m.write(m.host.path(config::kSettingsFile), "max-pods: 1\n");
         m.restart();
       },
       [](TestMachine& m, const Runner& runner) {
         const bool is_written = m.read(m.host.path(config::kSettingsFile)).ends_with("2\n");
         return install(
             runner,
             {.program = m.program, .more_settings = is_written ? "" : "max-pods: 2\n", .manuals = {{"page", ""}}});
       },
       [](TestMachine& m) {
         std::string text =
             m.running_settings + m.read(m.host.path(config::kSettingsFile)) + m.names(m.host.unit_file(""));
         for (const char* folder : {"/usr", "/root"})
           text += fs::exists(m.host.path(folder)) ? m.names(m.host.path(folder)) : "";
         return text;
       },
       "max-pods: 1\n---\nmax-pods: 2\nmax-pods: 1\n---\nmax-pods: 2\nmulti-user.target.wants/trireme.service "
       "trireme.service "
       "trireme.service.d/data-folder.conf /local/bin/trireme /local/share/page /.kube/config "},
      {"Upgrade", start_joined_node, [](TestMachine& m, const Runner& runner) { return try_program(m, runner, "new"); },
       programs, "runs=new previous=old /trireme /trireme.previous "},
      {"UpgradeBack", start_joined_node,
       [](TestMachine& m, const Runner& runner) { return try_program(m, runner, "older", /*is_back=*/true); }, programs,
       "runs=older previous=none /trireme "},
      {"Restore", fill_and_back_up,
       [](TestMachine& m, const Runner& runner) {
         return restore(runner, {.file = m.backup, .with_volumes = true}).status();
       },
       &TestMachine::stored, "file=saved etcd= uses-etcd=false volume=saved ca=saved"},
      {"Rollback", fill_and_back_up,
       [](TestMachine& m, const Runner& runner) { return roll_back(runner, m.backup, {}).status(); },
       &TestMachine::stored, "file=saved etcd= uses-etcd=false volume=later ca=saved"},
      {"Promote",
       [](TestMachine& m) {
         m.fill("saved");
         m.write(m.data.standby_folder() + "/pki/ca.crt", "saved");
         m.back_up(recovery::standby_copy(m.data));
         for (const std::string& path : {m.data.store_folder(), m.data.last_start_file()}) fs::remove_all(path);
         m.write(m.data.membership_file(), "{}");
       },
       [](TestMachine& m, const Runner& runner) {
         join::Membership membership;
         membership.node_name = "spare";
         return m.host.is_node() ? promote(runner, membership, /*force=*/true, {}).status()
                                 : Status::not_found("promoted");
       },
       [](TestMachine& m) { return m.stored() + (m.host.is_node() ? " node" : " server"); },
       "file=saved etcd= uses-etcd=false volume=saved ca=saved server"},
      {"MigrateToEtcd", [](TestMachine& m) { m.fill("x"); },
       [](TestMachine& m, const Runner& runner) { return migrate_to_etcd(runner, m.move_request()).status(); },
       &TestMachine::stored, "file= etcd=x uses-etcd=true volume=x ca=x"},
      {"MigrateToFile",
       [](TestMachine& m) {
         m.fill("x");
         require(migrate_to_etcd({m.host}, m.move_request()).status());
       },
       [](TestMachine& m, const Runner& runner) { return migrate_to_file(runner, m.move_request()).status(); },
       &TestMachine::stored, "file=x etcd=x uses-etcd=false volume=x ca=x"},
      rotation("RotateCa", "ca", false),
      rotation("FinishCa", "ca", true),
      rotation("RotateAccountKey", "service-account-key", false),
      rotation("FinishAccountKey", "service-account-key", true),
      {"ChangeRole", [](TestMachine& m) { m.fill("x"); },
       [](TestMachine&, const Runner& runner) {
         return set_role_aside(runner, {"trireme join", true}).status();
       },
       [](TestMachine& m) {
         return m.stored() + (fs::exists(config::unfinished_role_folder(m.data)) ? " unfinished" : "");
       },
       "file= etcd= uses-etcd=false volume=x ca=none"},
      {"ServerLeave", join_servers, leave, membership, "bcd https://127.0.0.1:1 left\n"},
      {"ServerRemove", join_servers,
       [](TestMachine& m, const Runner& runner) { return remove_member(runner, m.members, "d"); }, membership,
       "abc https://a:1,https://127.0.0.1:1 none"},
      {"ServerRemoveByUrl", join_servers,
       [](TestMachine& m, const Runner& runner) {
         return retire_lost_server(runner, m.admin(), "https://127.0.0.1:1");
       },
       membership, "abcd https://a:1 none"},
      {"ServerRecover", join_servers,
       [](TestMachine& m, const Runner& runner) { return recover_from_member(runner, m.members); },
       [](TestMachine& m) { return m.members.names; }, "a"},
      {"UpgradeCluster", [](TestMachine&) {}, go_back,
       [](TestMachine& m) { return m.servers[0]->report.build + m.servers[1]->report.build; }, "oldold", true},
      {"RestoreClaim", create_volumes,
       [](TestMachine& m, const Runner& runner) {
         return restore_claim(runner, m.admin(), {"shop/c", "pv-c", {"1"}}).status();
       },
       volume_orders, "shop/a in /old from none; shop/b in /old from none; shop/c in /new from pv-c; "},
      {"RestoreNode", create_volumes,
       [](TestMachine& m, const Runner& runner) {
         return restore_node(runner, m.admin(), {"lost", "new"}).status();
       },
       volume_orders, "shop/a in /new from pv-a; shop/b in /new from pv-b; "},
      {"RestoreFromOffsite", [](TestMachine& m) { m.fill("later"); },
       [](TestMachine&, const Runner& runner) { return restore_from_offsite(runner, offsite_copy(), {}, {}).status(); },
       [](TestMachine& m) { return m.stored() + (backup::read_after_restore(m.data) ? " ordered" : ""); },
       "file=saved etcd= uses-etcd=false volume=later ca=saved ordered"},
      {"Reset", [](TestMachine& m) { m.fill("x"); },
       [](TestMachine& m, const Runner& runner) { return reset(runner, {{m.data}}, /*keep_data=*/false); },
       [](TestMachine& m) { return fs::exists(m.data.data_dir) ? "there" : "deleted"; }, "deleted"},
  };
}

/// Simulates SIGKILL: no further code of the operation runs, but its locks are released.
struct Killed {};

/// The moments of a run are the beginning and the end of each step, of the verification, and of each undo.
struct Faults {
  int fails_at = -1;
  int is_killed_at = -1;
  int moments = 0;
  bool may_undo = true;  ///< So far.

  Status pass_moment() {
    const int now = moments++;
    if (now == is_killed_at) throw Killed();
    return now == fails_at ? Status::internal("injected") : Status();
  }
  void wrap(std::function<Status()>& action, bool has_undo) {
    action = [this, inner = action, has_undo]() -> Status {
      may_undo = may_undo && has_undo;
      TRY(pass_moment());
      TRY(inner());
      return pass_moment();
    };
  }
  /// Nothing if the command was killed.
  std::optional<Status> run(const Scenario& scenario, TestMachine& machine) {
    const auto wrap_all = [this](Plan& plan) {
      for (Step& step : plan.steps) {
        wrap(step.run, step.undo != nullptr);
        if (step.undo) wrap(step.undo, true);
      }
      wrap(plan.verify, true);
    };
    try {
      return scenario.command(machine, {machine.host, /*dry_run=*/false, wrap_all});
    } catch (const Killed&) {
      return std::nullopt;
    }
  }
};

class OperationTest : public testing::TestWithParam<Scenario> {
 protected:
  void SetUp() override {
    if (GetParam().name.ends_with("Offsite") && !offsite::check_restic_is_installed().ok())
      GTEST_SKIP() << "needs restic";
  }

  /// Returns the number of moments that the faulty run has had.
  static int check(Faults faults) {
    SCOPED_TRACE(fmt::format("fails at {}, killed at {}", faults.fails_at, faults.is_killed_at));
    const Scenario& scenario = GetParam();
    TestMachine machine;
    scenario.set_up(machine);
    const std::string before = scenario.state(machine);
    const config::DataFolder journal = scenario.is_of_cluster_upgrade ? machine.data.cluster_upgrade() : machine.data;
    const std::optional<Status> outcome = faults.run(scenario, machine);
    if (outcome) {
      EXPECT_EQ(outcome->ok(), faults.fails_at < 0) << outcome->message();
    }
    if (outcome && (outcome->ok() || faults.may_undo)) {
      EXPECT_EQ(scenario.state(machine), outcome->ok() ? scenario.goal : before);
      EXPECT_FALSE(host::Journal::abandoned(journal));
    } else if (const std::string now = scenario.state(machine); now != before && now != scenario.goal) {
      EXPECT_TRUE(host::Journal::abandoned(journal)) << "status must report " << now;
    }
    // The first repetition of an upgrade may finish its way back.
    for (int left = 2; left > 0 && scenario.state(machine) != scenario.goal; --left)
      static_cast<void>(scenario.command(machine, {machine.host}));
    EXPECT_EQ(scenario.state(machine), scenario.goal);
    return faults.moments;
  }
};

TEST_P(OperationTest, ADryRunChangesNoFile) {
  TestMachine machine;
  GetParam().set_up(machine);
  const auto before = machine.files(machine.root.path());
  testing::internal::CaptureStdout();
  EXPECT_EQ(GetParam().command(machine, {machine.host, /*dry_run=*/true}).message(), "");
  EXPECT_TRUE(testing::internal::GetCapturedStdout().starts_with(GetParam().is_of_cluster_upgrade ? "server b: would"
                                                                                                  : "Would "));
  EXPECT_EQ(machine.files(machine.root.path()), before);
}

TEST_P(OperationTest, AFailureIsUndoneOrReportedAndARepetitionReachesTheGoal) {
  const int moments = check({});
  ASSERT_GE(moments, 4);
  int with_undo = 0;
  for (int at = 0; at < moments; ++at) {
    check({.is_killed_at = at});
    with_undo = check({.fails_at = at});
  }
  for (int at = moments; at < with_undo; ++at) check({.fails_at = moments - 1, .is_killed_at = at});
}

TEST(RestoreNodeTest, FinishesAMoveThatWasKilledAfterTheOldVolumeWasDeleted) {
  TestMachine machine;
  create_volumes(machine);
  auto volume = machine.admin().get<api::corev1::PersistentVolume>("", "pv-a").value();
  volume.metadata.name = volume.spec.claim_ref->name = "pv-c";
  volume.metadata.annotations[api::kLocalPathNode] = "new";
  require(offsite::write_key(machine.admin(), "moving.pv-c", api::encode_json(volume)));
  require(restore_node({machine.host}, machine.admin(), {"lost", "new"}).status());
  EXPECT_TRUE(volume_orders(machine).ends_with("shop/pv-c in /new from pv-c; "));
  EXPECT_FALSE(offsite::read_record(machine.admin())->data.contains("moving.pv-c"));
}

INSTANTIATE_TEST_SUITE_P(All, OperationTest, testing::ValuesIn(scenarios()),
                         [](const auto& each) { return each.param.name; });

TEST(InstallTest, ARunningNodeGetsItsJoinCommandBackIfTheNewOneFails) {
  TestMachine machine;
  const std::string file = machine.host.path("/etc/default/trireme-node");
  Installation node{.program = machine.program, .is_node = true, .join_arguments = "own"};
  ASSERT_TRUE(install({machine.host}, node).ok());
  machine.host.service_manager = [&, usual = machine.host.service_manager](const std::vector<std::string>& words) {
    const bool fails = words.front() == "restart" && machine.read(file).contains("other");
    return fails ? Result<std::string>(Status::internal("refused")) : usual(words);
  };
  node.join_arguments = "other";
  EXPECT_FALSE(install({machine.host}, node).ok());
  EXPECT_EQ(machine.read(file), "JOIN=\"own\"\n");
}

TEST(TrialTest, ABrokenProgramIsTakenBackAndThePreviousOneStays) {
  TestMachine machine;
  start_joined_node(machine);
  EXPECT_EQ(try_program(machine, {machine.host}, "broken").message(),
            "the new program did not become healthy: after 1m0s: it does not run. The earlier program runs again");
  EXPECT_EQ(programs(machine), "runs=old previous=older /trireme /trireme.previous ");
}

TEST(TrialTest, RecordsOfCommitF02fd9f3AreFinishedOrUndone) {
  struct Case {
    const char* phase;
    const char* program;
    const char* result;
  };
  for (const Case& each : {Case{"trial", "new", "runs=new previous=old /trireme /trireme.previous "},
                           Case{"trial", "broken", "runs=old previous=none /trireme "},
                           Case{"going-back", "new", "runs=old previous=none /trireme "}}) {
    TestMachine machine;
    start_joined_node(machine);
    fs::rename(machine.program, machine.program + ".previous");
    machine.write(machine.program, each.program);
    machine.write(machine.program + ".upgrader", "old");
    machine.write(machine.host.unit_file("trireme-upgrade.service"), "");
    machine.write(machine.data.upgrade_folder() + "/record.json",
                  fmt::format(R"({{"order":"","phase":"{}","message":"","sha256":"1","build":"2","program":"{}",)"
                              R"("restartCommand":"","snapshot":"","timeout":"5m0s","unhealthyBefore":[]}})",
                              each.phase, machine.program));
    static_cast<void>(try_program(machine, {machine.host}, ""));
    EXPECT_EQ(programs(machine), each.result) << each.phase << " " << each.program;
  }
}

}  // namespace
}  // namespace trireme::operations
