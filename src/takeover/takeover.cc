#include "takeover/takeover.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "api/conditions.h"
#include "base/text.h"
#include "base/wait_notice.h"
#include "base/wait_until.h"
#include "config/folder_marker.h"
#include "config/last_start.h"
#include "controlplane/etcd_member.h"
#include "host/host.h"
#include "join/discovery.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "node/pod_shutdown.h"
#include "operations/runner.h"
#include "pki/credentials.h"
#include "process/instance_lock.h"
#include "process/progress.h"
#include "settings/resolve.h"
#include "takeover/convert.h"
#include "takeover/follow.h"
#include "takeover/former_node.h"
#include "takeover/former_service.h"
#include "takeover/old_versions.h"
#include "takeover/plan.h"
#include "takeover/record.h"
#include "takeover/rehearsal.h"

namespace trireme::takeover {
namespace {

using std::chrono::milliseconds;

constexpr Duration kStartPatience = std::chrono::minutes(5);
constexpr Duration kReadyPatience = std::chrono::minutes(2);
constexpr Duration kMinUptime = std::chrono::seconds(10);
constexpr auto kOperatorPatience = std::chrono::hours(12);

Result<Former> read_former(const Options& options, Report& report) {
  if (options.distribution == "kubeadm") return read_kubeadm(options.target, report);
  auto k3s = read_k3s(options.places, options.target, report);
  if (!options.distribution.empty() || !options.places.snapshot.empty() || (k3s.ok() && !k3s->service.unit.empty()))
    return k3s;
  Report of_kubeadm;
  auto kubeadm = read_kubeadm(options.target, of_kubeadm);
  if (kubeadm.status().is(Reason::kNotFound))
    return k3s.status().is(Reason::kNotFound)
               ? k3s.status().with_context("this machine has no cluster of kubeadm's, and")
               : std::move(k3s);
  report = std::move(of_kubeadm);
  return kubeadm;
}

void say(const std::string& text) {
  fmt::print("{}\n", text);
  std::fflush(stdout);
}

class Takeover {
 public:
  Takeover(const Options& options, Former former) : options_(options), former_(std::move(former)) {}

  /// Changes nothing. Sets the plan and the record.
  Status rehearse(Report& report) {
    record_ = {.service = former_.service, .is_server = former_.is_server, .arguments = options_.arguments};
    TRY(former_.is_server ? plan_server(report) : plan_node(report));
    if (!report.has_only_risks()) return {};
    inspect_service(former_.service, report);
    place_ = place_on_former_disk(former_.state_folder, data_);
    if (!place_.empty())
      report.change(data_.data_dir, fmt::format("links to {}, so that the data stays on its disk", place_));
    if (!linux::list_dir(place_).empty())
      report.obstacle(place_, "Trireme's data needs this place: move it away, or name a --data-dir");
    check_room_for_images(former_, place_.empty() ? data_ : config::DataFolder{place_}, report);
    check_runtime_settings(former_, report);
    if (!former_.runtime_endpoint.empty())
      report.change("the pods of " + former_.node_name, "restart once, as after a reboot");
    for (const auto& [path, text] : plan_.conversion.files) {
      if (!path.starts_with(data_.data_dir + "/")) record_.written.push_back(path);
    }
    return takeover::rehearse(former_, plan_, options_, former_.is_server && running_ ? &running_->raw() : nullptr,
                              report);
  }

  Status make_data_folder() const {
    if (!place_.empty()) {
      TRY(linux::make_dirs(place_, 0700));
      ::rmdir(data_.data_dir.c_str());
      if (::symlink(place_.c_str(), data_.data_dir.c_str()) != 0)
        return linux::errno_status("link", data_.data_dir, errno);
    }
    TRY(config::claim_data_folder(data_.data_dir));
    return linux::make_dirs(data_.takeover_folder(), 0700);
  }

  void resume(Record record) {
    record_ = std::move(record);
    answers_ = api::parse_value(linux::read_file(answers_file(data_)).value_or("")).value_or({});
    // An earlier release has planned to rename the folder of volumes. No object names the new place yet.
    if (record_.phase == Phase::kStopping) record_.volumes.to = record_.volumes.from;
  }

  /// No step is undone after a failure, because other machines may have followed: that is `trireme takeover undo`.
  operations::Plan steps() {
    operations::Plan plan{.command = "trireme takeover", .progress = operations::Progress::kAlwaysTimed};
    const auto add = [&](Phase phase, std::string name, Status (Takeover::*run)()) {
      plan.steps.push_back({std::move(name), [this, run] { return (this->*run)(); }, nullptr, record_.phase > phase});
    };
    add(Phase::kPreparing, "", &Takeover::install);
    if (!former_.runtime_endpoint.empty() || !options_.places.snapshot.empty())
      add(Phase::kPreparing, "images", &Takeover::bring_images);
    add(Phase::kPreparing, "", &Takeover::prepare_to_stop);
    add(Phase::kStopping,
        former_.service.distribution == Distribution::kK3s ? "k3s stopped" : "kubelet and control plane stopped",
        &Takeover::stop_control_plane);
    add(Phase::kStopping, is_first() ? "objects copied" : "", is_first() ? &Takeover::copy_state : &Takeover::follow);
    if (is_first()) add(Phase::kServing, "API server", &Takeover::start_api);
    add(Phase::kServing, "pods stopped", &Takeover::release_node);
    add(Phase::kStarting, "node", &Takeover::start_node);
    add(Phase::kStarting, "workloads", &Takeover::wait_for_workloads);
    plan.verify = [this]() -> Status {
      TRY(wait_for_ready_node());
      return enter(Phase::kSwitched);
    };
    return plan;
  }

  /// Sets `first_server_` on a machine that follows.
  Status find_first_server() {
    const std::string given =
        options_.first_server.empty() && !former_.is_server ? former_.server_url : options_.first_server;
    if (given.empty())
      return former_.is_server ? Status() : Status::bad_request("name the cluster's server with --first-server");
    const bool has_port = given.contains("://") || (given.contains(':') && !IpAddress::parse(given));
    TRY_ASSIGN(first_server_, join::server_url(has_port ? given : url_of(given)));
    return {};
  }

 private:
  bool is_first() const { return former_.is_server && first_server_.empty(); }

  /// All servers of a cluster have the same port.
  std::string url_of(const std::string& address) const {
    const api::Value* port = former_.conversion.translation.settings.find("https-port");
    return pki::server_address(address,
                               port != nullptr && port->is_int() ? static_cast<uint16_t>(port->as_int()) : 6443);
  }

  Status enter(Phase phase) {
    record_.phase = phase;
    return write_record(data_, record_);
  }

  Result<settings::Settings> read_settings() const {
    settings::Input input(former_.is_server ? settings::Role::kServer : settings::Role::kJoin, "");
    TRY(input.read({}).status());
    return settings::resolve_here(input).checked();
  }

  Status plan_from(Objects objects, Report& report) {
    TRY(upgrade_stored_versions(answers_, objects, report));
    const api::Value node = objects.get("/registry/minions/" + former_.node_name).value;
    const PlanOptions options{options_.target, options_.settings, !record_.other_servers.empty() || !is_first()};
    TRY_ASSIGN(plan_, make_plan(former_, std::move(objects), node, options, report));
    return {};
  }

  /// A cluster that is down can be taken over, too, from its store alone.
  Status find_running_server(Report& report) {
    if (!options_.places.snapshot.empty()) return {};
    const std::string_view bound = former_.conversion.translation.settings.text_at({"bind-address"});
    const std::string url =
        url_of(bound.empty() || bound == "0.0.0.0" || bound == "::" ? "127.0.0.1" : std::string(bound));
    if (!may_be_serving(url, former_.keys.at("ca.crt"))) {
      report.change("the API server", "does not run, so neither objects nor workloads are compared");
      return {};
    }
    TRY_ASSIGN(client::Client server, connect_to_former_server(former_, url));
    if (const Status asked = server.raw().get_path("/api").status(); !asked.ok()) {
      report.risk("the API server", "neither objects nor workloads can be compared: " + asked.message());
      return {};
    }
    running_ = std::move(server);
    return {};
  }

  Status plan_server(Report& report) {
    TRY_ASSIGN(StoredState state, read_former_store(former_.store, /*may_be_running=*/true));
    TRY_ASSIGN(Objects objects, open_objects(former_, std::move(state)));
    TRY(find_running_server(report));
    if (running_) answers_ = ask_for_old_versions(running_->raw(), objects);
    if (running_ && former_.service.distribution == Distribution::kK3s) check_way_to_nodes(former_, objects, report);
    record_.other_servers = other_servers(former_, objects);
    if (is_first()) check_for_unknown_servers(former_, objects, real_clock()->now(), report);
    for (const std::string& address : is_first() ? record_.other_servers : std::vector<std::string>()) {
      TRY_ASSIGN(client::Client other, connect_with_former_keys(former_, url_of(address)));
      if (is_taken_over(other))
        report.obstacle("server " + address, fmt::format("Trireme runs there already: add --first-server {}", address));
      report.change("server " + address,
                    "must follow before this one switches, and the objects move into Trireme's own etcd");
    }
    TRY(plan_from(std::move(objects), report));
    const api::Value* anonymous = plan_.conversion.translation.settings.find("anonymous-auth");
    if (!record_.other_servers.empty() && anonymous != nullptr && *anonymous == api::Value(false))
      report.obstacle("anonymous-auth",
                      "further servers need it to join: add --set anonymous-auth=true, and switch it off afterwards");
    inspect_objects(former_, *plan_.objects, report);
    record_.volumes = plan_volume_link(former_.volumes_folder, data_, report);
    return {};
  }

  Status plan_node(Report& report) {
    TRY_ASSIGN(client::Client cluster, connect_with_former_keys(former_, first_server_));
    const auto json = cluster.raw().get(api::resource_of<api::corev1::Node>(), "", former_.node_name);
    if (!json.ok() || !is_taken_over(cluster)) {
      report.obstacle(first_server_, json.ok()
                                         ? "run `trireme takeover` on that server first"
                                         : "the node's certificate does not work there: " + json.status().message());
      return {};
    }
    const StoredObject node{"", api::parse_value(*json).value_or({})};
    running_ = cluster;
    // The server's rehearsal has not seen the pods that have started since.
    for (const api::corev1::Pod& pod : node::pods_of_node(cluster, former_.node_name))
      inspect_restart({"", api::parse_value(api::encode_json(pod)).value_or({})}, report);
    TRY_ASSIGN(plan_, make_plan(former_, std::nullopt, node.value, {options_.target, options_.settings}, report));
    const std::string from(node.annotation(kVolumesFrom).empty() ? former_.volumes_folder
                                                                 : node.annotation(kVolumesFrom));
    record_.volumes = plan_volume_link(from, data_, report);
    return {};
  }

  /// Two control planes with the same keys would each take the other's nodes for lost.
  Status wait_for_other_servers() const {
    std::vector<std::string> running = record_.other_servers;
    const auto all_have_stopped = [&] {
      running = record_.other_servers;
      std::erase_if(running, [&](const std::string& address) {
        return !may_be_serving(url_of(address), former_.keys.at("ca.crt"));
      });
      return running.empty();
    };
    if (all_have_stopped()) return {};
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    say(fmt::format("Waiting for the other servers. On {}, run:\n\n  trireme takeover --first-server {}\n",
                    join_texts(running, " and "), settings.machine.advertise_address));
    return wait_until(all_have_stopped, kOperatorPatience, milliseconds(250))
               ? Status()
               : Status::timeout("the other servers still run");
  }

  Status install() {
    TRY(enter(Phase::kPreparing));
    TRY(linux::replace_file(answers_file(data_), api::to_json(answers_)));
    TRY(setup::write_converted_files(plan_.conversion, options_.target));
    if (!former_.is_server) {
      TRY_ASSIGN(client::Client cluster, connect_with_former_keys(former_, first_server_));
      TRY(join_as_node(former_, cluster, first_server_, data_));
    }
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    TRY(options_.others.install(settings, !former_.is_server));
    return systemctl({"daemon-reload"});
  }

  Status bring_images() {
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    return settings.node ? copy_images(former_, *settings.node) : Status();
  }

  Status prepare_to_stop() {
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    if (running_) {
      TRY_ASSIGN(record_.before, observe(*running_, observer(settings)));
    }
    if (is_first()) TRY(wait_for_other_servers());
    return enter(Phase::kStopping);
  }

  Status stop_control_plane() {
    if (is_first()) last_writes_.emplace(former_.store);
    TRY(stop_service(record_.service));
    return stop_control_plane_pods(former_);
  }

  Status copy_state() {
    TRY_ASSIGN(StoredState state, read_former_store(former_.store, /*may_be_running=*/false));
    if (last_writes_) last_writes_->add_to(state);
    last_writes_.reset();
    TRY_ASSIGN(Objects objects, open_objects(former_, std::move(state)));
    Report reported_before;
    TRY(plan_from(std::move(objects), reported_before));
    TRY(setup::write_converted_files(plan_.conversion, options_.target));
    controlplane::EtcdMember::end_leftover(data_.etcd_folder());
    for (const std::string& left :
         {data_.etcd_folder() + "/data", data_.etcd_roster_file(), data_.committed_move_file()})
      TRY(linux::remove_tree(left));
    // Without this note, the server would take the store for an earlier release's, and back it up first.
    TRY(config::write_last_start(data_.last_start_file(), {.program = config::program_version()}));
    TRY(write_cluster(former_, plan_, plan_.objects->state(), data_));
    TRY(linux::copy_durably(data_.database_file(), baseline_file(data_)));
    if (!record_.other_servers.empty()) {
      TRY_ASSIGN(const std::string old_store, options_.others.move_to_own_etcd(data_));
      TRY(linux::remove_tree(old_store));
    }
    TRY(linux::replace_file(data_.node_hold_file(), ""));
    return enter(Phase::kServing);
  }

  Status follow() {
    TRY_ASSIGN(client::Client cluster, connect_with_former_keys(former_, first_server_));
    if (!is_taken_over(cluster)) say(fmt::format("Waiting for `trireme takeover` on {}", first_server_));
    if (!wait_until([&] { return is_taken_over(cluster); }, kOperatorPatience, milliseconds(250)))
      return Status::timeout("the first server has not switched");
    if (former_.is_server) {
      TRY_ASSIGN(const settings::Settings settings, read_settings());
      TRY(process::step("keys of the cluster",
                        [&] { return join_as_server(former_, cluster, first_server_, settings); }));
    }
    TRY(mark_as_taken_over(cluster, former_.node_name));
    return enter(Phase::kServing);
  }

  Status start_service() const {
    const std::string unit = host::unit_name(!former_.is_server);
    TRY(systemctl({"enable", "--no-reload", unit}));
    return systemctl({"start", "--no-block", unit});
  }

  Status await(std::string_view what, const std::function<bool()>& condition) const {
    if (wait_until(condition, std::max(kStartPatience, options_.timeout), milliseconds(50))) return {};
    return Status::unavailable(
        fmt::format("Trireme has not {}: see `journalctl -u {}`", what, host::unit_name(!former_.is_server)));
  }

  Result<client::Client> connect_to_cluster() const {
    if (!is_first()) return connect_with_former_keys(former_, first_server_);
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    return connect_with_former_keys(
        former_, url_of(settings.machine.bind_address == "0.0.0.0" ? "127.0.0.1" : settings.machine.advertise_address));
  }

  Status wait_for_ready_node() const {
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    if (!settings.node || former_.node_name.empty()) return {};
    TRY_ASSIGN(client::Client cluster, connect_to_cluster());
    std::string reason;
    const auto is_ready = [&] {
      const auto node = cluster.get<api::corev1::Node>("", former_.node_name);
      const bool is_ours = node.ok() && node->status.node_info.kubelet_version.contains("+trireme");
      const auto* ready = is_ours ? api::find_condition(node->status.conditions, api::corev1::kNodeReady) : nullptr;
      reason = ready != nullptr ? ready->message : "its kubelet has not reported";
      return ready != nullptr && ready->status == api::corev1::kConditionTrue;
    };
    if (wait_until(is_ready, std::max(kReadyPatience, options_.timeout), milliseconds(100))) return {};
    return Status::unavailable(fmt::format("node {} is not ready: {}", former_.node_name, reason));
  }

  Observer observer(const settings::Settings& settings) const {
    return {settings.node ? former_.node_name : "", settings.machine.network.domain, former_.is_server,
            api::Time::parse(record_.pods_stopped).value_or({}),
            record_.pods_stopped.empty() ? Duration() : kMinUptime};
  }

  Status wait_for_workloads() {
    if (record_.before.empty()) return {};
    TRY_ASSIGN(const settings::Settings settings, read_settings());
    TRY_ASSIGN(const client::Client cluster, connect_to_cluster());
    Report differences;
    WaitNotice notice(*real_clock());
    const auto match = [&] {
      differences = {};
      if (const auto after = observe(cluster, observer(settings)); after.ok()) {
        report_differences(record_.before, *after, differences);
      } else {
        differences.risk("the API server", "cannot be asked: " + after.status().message());
      }
      differences.accept(options_.accepted);
      if (differences.has_obstacles()) notice.show("the workloads do not all work as before");
      return !differences.has_obstacles() || options_.accepts_differences;
    };
    const bool is_accepted = wait_until(match, options_.timeout, milliseconds(500));
    if (!differences.text().empty()) say(options_.prints_json ? api::to_json(differences.json()) : differences.text());
    return is_accepted ? Status()
                       : Status::unavailable(
                             "Trireme runs, but this does not work as before; --accept NAME or --accept-differences "
                             "accepts it");
  }

  /// The first server's API answers meanwhile, because a pod may take its whole grace period.
  Status start_api() {
    TRY_ASSIGN(client::Client own, connect_to_cluster());
    TRY(start_service());
    return await("served the API", [&] { return own.raw().get_path("/version").ok(); });
  }

  Status start_node() {
    TRY(linux::remove_tree(data_.node_hold_file()));
    TRY(start_service());
    TRY(await("started", [&] { return linux::exists(data_.started_file()); }));
    return wait_for_ready_node();
  }

  Status release_node() {
    TRY_ASSIGN(const client::Client cluster, connect_to_cluster());
    const std::jthread heartbeats = keep_node_alive(cluster, former_.node_name);
    TRY(stop_former_pods(former_, cluster, data_));
    TRY(move_volumes(record_.volumes, data_));
    record_.pods_stopped = api::Time(real_clock()->now()).to_string();
    return enter(Phase::kStarting);
  }

  const Options& options_;
  const config::DataFolder data_{options_.target.data_dir};
  const Former former_;
  std::string first_server_;               ///< Its URL; empty on that server.
  std::string place_;                      ///< Of the data folder, if that becomes a link.
  std::optional<client::Client> running_;  ///< The API server that this machine uses before the switch.
  api::Value answers_;
  std::optional<LastWrites> last_writes_;
  Plan plan_;
  Record record_;
};

void check_is_unused(const Options& options, Report& report) {
  const config::DataFolder data{options.target.data_dir};
  if (linux::exists(data.pki_folder()) || linux::exists(data.membership_file()))
    report.obstacle(data.data_dir, "it holds a cluster of Trireme's; `trireme detach` sets that aside");
  if (setup::has_settings(options.target.config))
    report.obstacle(options.target.config,
                    "it has settings, which would be replaced: move it away, and give yours with --set");
}

}  // namespace

Status conclude(Report report, const Options& options) {
  report.accept(options.accepted);
  fmt::print("{}\n", options.prints_json ? api::to_json(report.json()) : report.text());
  std::fflush(stdout);
  if (report.has_obstacles()) {
    return Status::bad_request(fmt::format("nothing was changed, because of the obstacles{}",
                                           report.has_only_risks() ? "; --accept NAME accepts one" : ""));
  }
  if (report.has_losses() && !options.accepts_losses)
    return Status::bad_request("nothing was changed, because of the losses; --accept-losses accepts them");
  return {};
}

Status take_over(const Options& options) {
  if (::geteuid() != 0) return {Reason::kForbidden, "a takeover needs root"};
  const config::DataFolder data{options.target.data_dir};
  Result<Record> record = read_record(data);
  if (!record.status().is(Reason::kNotFound)) TRY(record.status());
  if (record.ok() && record->phase == Phase::kReturning)
    return Status::bad_request("`trireme takeover undo` was interrupted: run it again");
  if (record.ok() && record->phase >= Phase::kSwitched) {
    say(fmt::format("Trireme has taken over from {} already.", name_of(record->service.distribution)));
    return {};
  }
  Report report;
  TRY_ASSIGN(Former former, read_former(options, report));
  const char* former_name = name_of(former.service.distribution);
  Takeover takeover(options, std::move(former));
  TRY(takeover.find_first_server());
  const bool is_under_way = record.ok() && record->phase > Phase::kPreparing;
  if (is_under_way && options.dry_run)
    return Status::bad_request("a takeover was interrupted: continue it with `trireme takeover`, or undo it");
  if (!is_under_way) {
    if (!record.ok()) check_is_unused(options, report);
    TRY(takeover.rehearse(report));
    TRY(conclude(report, options));
    if (options.dry_run) return {};
    TRY(takeover.make_data_folder());
  }
  TRY_ASSIGN(const auto lock, process::InstanceLock::take(data.takeover_folder()));
  if (is_under_way) takeover.resume(*std::move(record));
  if (const Status done = operations::Runner{{data}}.run(takeover.steps()); !done.ok())
    return {done.reason(),
            done.message() + "\n`trireme takeover` continues from here, and `trireme takeover undo` returns."};
  say(
      fmt::format("Trireme has taken over from {0}.\n"
                  "  trireme status             shows how it is\n"
                  "  trireme takeover undo      returns to {0}\n"
                  "  trireme takeover finish    removes {0}, when every machine has followed",
                  former_name));
  return {};
}

}  // namespace trireme::takeover
