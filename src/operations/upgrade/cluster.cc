#include "operations/upgrade/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <span>
#include <utility>

#include "api/conditions.h"
#include "api/names.h"
#include "api/types/corev1.h"
#include "api/value.h"
#include "base/log.h"
#include "base/text.h"
#include "base/version.h"
#include "base/wait_notice.h"
#include "config/folder_marker.h"
#include "controlplane/routes.h"
#include "host/journal.h"
#include "linux/file.h"
#include "process/connect.h"
#include "upgrade/agent.h"
#include "upgrade/release.h"
#include "upgrade/shelf.h"

namespace trireme::operations {
namespace {

using api::corev1::Node;
using upgrade::beside;
using upgrade::kSignatureFile;
using upgrade::kSumsFile;
using upgrade::Order;
using upgrade::Phase;
using upgrade::read_report;
using upgrade::Report;

constexpr Duration kReportPoll = std::chrono::seconds(1);
constexpr Duration kOrderTimeout = std::chrono::minutes(2);  ///< Until a machine has taken its order.
constexpr Duration kPrepareTimeout = std::chrono::minutes(30);

/// A machine, and how it is reached.
struct Target {
  std::string name;
  std::shared_ptr<net::Transport> server;  ///< Null for a joined node.
  Report report;
  std::string obstacle;  ///< Why it is left alone.
};

class ClusterUpgrade {
 public:
  ClusterUpgrade(Runner runner, const settings::Settings& settings, const ClusterRequest& request, client::Client admin)
      : runner_(std::move(runner)), settings_(settings), request_(request), admin_(std::move(admin)) {
    runner_.host.data = runner_.host.data.cluster_upgrade();
  }

  Status run(const std::vector<controlplane::ServerLink>& links) {
    if (!is_back_) TRY(check_files());
    TRY(find_servers(links));
    TRY(find_nodes());
    Plan plan{.command = is_back_ ? "trireme upgrade --cluster --back" : "trireme upgrade --cluster",
              .verify = [this] { return verify(); }};
    if (is_back_) {
      TRY(plan_way_back(plan.steps));
    } else {
      if (!runner_.dry_run)
        plan.steps.push_back({"send the release to the servers", [this] { return fill_shelves(); }});
      add_batches(servers_, 1, plan.steps);
      if (!runner_.dry_run) plan.steps.push_back({"", [this] { return check_servers_are_level(); }});
      add_batches(nodes_, request_.batch_size, plan.steps);
    }
    if (runner_.dry_run) {
      for (const Step& step : plan.steps) TRY(step.run());  // These only print what each machine would do.
      return {};
    }
    TRY(config::claim_data_folder(runner_.host.data.data_dir));
    const Status outcome = runner_.run(std::move(plan));
    // A release that the first machine has refused leaves nothing to finish.
    if (!outcome.ok() && current_ == 0)
      host::Journal::forget(runner_.host.data,
                            host::Journal::abandoned(runner_.host.data).value_or(host::Journal::Entry()).command);
    TRY(outcome);
    for (const Target& server : servers_) {
      if (!is_back_) static_cast<void>(upgrade::clear_shelf(*server.server));
    }
    log::print(fmt::format("{} of {} machines {}\n", current_, servers_.size() + nodes_.size(),
                           is_back_ ? "went back" : "run the release"));
    return {};
  }

 private:
  void add_batches(std::span<Target> targets, size_t size, std::vector<Step>& steps) {
    for (size_t first = 0; first < targets.size(); first += size) {
      const std::span<Target> batch = targets.subspan(first, std::min(size, targets.size() - first));
      steps.push_back({fmt::format("restart {}{}", batch.front().name, batch.size() > 1 ? " and its batch" : ""),
                       [this, batch] { return run_batch(batch); }});
    }
  }

  /// This server goes last, so that the same command continues after a failure.
  Status plan_way_back(std::vector<Step>& steps) {
    const auto is_other = [&](const Target& server) { return server.name != settings_.machine.node_name; };
    const auto own = std::stable_partition(servers_.begin(), servers_.end(), is_other);
    if (own == servers_.end() || own->report.build.empty())
      return Status::bad_request(
          "this server takes no order to go back: run `trireme upgrade --back` on each node, and then on each server");
    leaving_ = own->report.build;
    if (const std::string obstacle = obstacle_of(*own); !obstacle.empty())
      return {Reason::kConflict, fmt::format("nothing was changed, because this server cannot go back: {}", obstacle)};
    add_batches(nodes_, request_.batch_size, steps);
    steps.push_back({"", [this] { return check_nodes_are_back(); }});
    add_batches(servers_, 1, steps);
    return {};
  }

  Status check_nodes_are_back() const {
    for (const Target& node : nodes_) {
      if (node.report.build != leaving_ || node.obstacle.empty()) continue;
      return {Reason::kConflict,
              fmt::format("no server went back, because the node {} would be newer than the servers", node.name)};
    }
    return {};
  }

  /// A server may have failed while the later machines took their turns.
  Status verify() {
    for (const Target& server : servers_) TRY(ask(server).status().with_context("the server " + server.name));
    return {};
  }

  Status check_files() {
    const std::string& first = request_.files.front();
    for (const char* name : {kSumsFile, kSignatureFile}) {
      if (!linux::exists(beside(first, name)))
        return Status::not_found(
            fmt::format("{} is missing: machines take only a signed release", beside(first, name)));
    }
    for (const std::string& file : request_.files) {
      const std::string name = std::filesystem::path(file).filename();
      if (beside(first, name) != file) return Status::bad_request("the files of a release must be in one folder");
      TRY_ASSIGN(const upgrade::Release release, upgrade::read_release(file, settings_.upgrade.key_file));
      digests_[name] = release.sha256;
    }
    return {};
  }

  /// Empty if none fits. A single file whose name has no architecture is for all.
  std::string file_for(const Report& report) const {
    for (const auto& [name, digest] : digests_) {
      if (name.contains("_linux_" + report.architecture)) return name;
      if (digests_.size() == 1 && !name.contains("_linux_")) return name;
    }
    return {};
  }

  /// Why the machine is left alone; empty if it may be upgraded.
  std::string obstacle_of(const Target& target) const {
    if (!target.report.is_allowed) return "allow-cluster-upgrades is not set there";
    if (is_back_ && target.report.build != leaving_) return "it runs another program than this server";
    if (is_back_) return target.report.has_previous ? target.obstacle : "it has no earlier program";
    if (!target.obstacle.empty() || !file_for(target.report).empty()) return target.obstacle;
    return "no file is for " + target.report.architecture;
  }

  bool is_current(const Target& target) const {
    return !is_back_ && obstacle_of(target).empty() && target.report.sha256 == digests_.at(file_for(target.report));
  }

  Result<Report> ask(const Target& target) {
    if (target.server) {
      TRY_ASSIGN(const std::string json,
                 controlplane::call_route(*target.server, "GET", std::string(upgrade::kUpgradePath)));
      return read_report(json);
    }
    TRY_ASSIGN(const Node node, admin_.get<Node>("", target.name));
    return read_report(node.metadata.annotations.get(upgrade::kReportKey));
  }

  Status find_servers(const std::vector<controlplane::ServerLink>& links) {
    for (const controlplane::ServerLink& link : links) {
      Target& server = servers_.emplace_back(Target{link.url, link.transport});
      auto report = ask(server);
      if (report.status().is(Reason::kNotFound)) {
        return Status::bad_request(fmt::format(
            "the server {} runs a release from before --cluster: run the new program's `upgrade FILE` there",
            link.url));
      }
      TRY(report.status().with_context("all servers must run, but " + link.url));
      server.report = *std::move(report);
      server.name = server.report.machine;
    }
    return {};
  }

  Status find_nodes() {
    TRY_ASSIGN(const auto all, (admin_.list<Node, api::corev1::NodeList>("")));
    for (const Node& each : all.items) {
      if (std::ranges::count(servers_, each.metadata.name, &Target::name) > 0) continue;
      Target& node = nodes_.emplace_back(Target{each.metadata.name});
      node.report = read_report(each.metadata.annotations.get(upgrade::kReportKey)).value_or({});
      if (!api::is_condition_true(each.status.conditions, api::corev1::kNodeReady)) node.obstacle = "it is not ready";
    }
    return {};
  }

  /// A server that is in a trial, from a command that was interrupted, may restart at any moment.
  Status fill_shelves() {
    for (Target& server : servers_) {
      if (is_under_way(server.report.phase)) TRY(await(server, server.report.order));
    }
    const auto is_due = [&](const Target& target) { return obstacle_of(target).empty() && !is_current(target); };
    if (std::ranges::none_of(servers_, is_due) && std::ranges::none_of(nodes_, is_due)) return {};
    std::vector<std::string> files = request_.files;
    files.insert(files.end(), {beside(files.front(), kSumsFile), beside(files.front(), kSignatureFile)});
    for (const Target& server : servers_) {
      TRY(upgrade::clear_shelf(*server.server).with_context(server.name));
      for (const std::string& file : files) TRY(upgrade::upload(*server.server, file).with_context(server.name));
    }
    return {};
  }

  /// A node must not be newer than a server.
  Status check_servers_are_level() const {
    const Target* oldest = &servers_.front();
    const Target* upgraded = nullptr;
    for (const Target& server : servers_) {
      if (is_earlier_release(server.report.release, oldest->report.release)) oldest = &server;
      if (server.obstacle.empty()) upgraded = &server;
    }
    const std::string release = upgraded != nullptr ? upgraded->report.release : release_in_name();
    if (!is_earlier_release(oldest->report.release, release)) return {};
    return {Reason::kConflict,
            fmt::format("the server {} still runs {}, so no node was upgraded: upgrade it, and repeat the command",
                        oldest->name, oldest->report.release)};
  }

  /// "0.2.0" of "trireme_0.2.0_linux_amd64.tar.gz".
  std::string release_in_name() const {
    const std::string& name = digests_.begin()->first;
    return name.substr(name.find('_') + 1);
  }

  Status set_order(const Target& target, const std::optional<Order>& order) {
    if (target.server) {
      return order ? controlplane::call_route(*target.server, "POST", std::string(upgrade::kUpgradePath),
                                              order_json(*order))
                         .status()
                   : Status();
    }
    api::Value patch;
    patch["metadata"]["annotations"][upgrade::kOrderKey] = order ? api::Value(order_json(*order)) : api::Value();
    return admin_.patch<Node>("", target.name, client::PatchType::kMerge, api::to_json(patch)).status();
  }

  /// Until the machine has ended this order, well or not. It does not answer while it restarts.
  Status await(Target& target, const std::string& order) {
    const Duration began = clock_->monotonic();
    WaitNotice notice(*clock_);
    for (bool has_begun = false;; clock_->sleep_for(kReportPoll, {})) {
      auto report = ask(target);
      has_begun = has_begun || (report.ok() && report->order == order);
      if (report.ok() && report->order == order && !is_under_way(report->phase)) {
        target.report = *std::move(report);
        return {};
      }
      notice.show(target.name + (has_begun ? " has not ended its trial" : " has not taken its order"));
      const Duration waited = clock_->monotonic() - began;
      if (!has_begun && report.ok() && waited > kOrderTimeout)
        return Status::timeout(fmt::format("{} has not taken its order: check that Trireme runs there", target.name));
      if (waited > kPrepareTimeout + 2 * request_.timeout)
        return Status::timeout(
            fmt::format("{} does not report an end: see upgrade/log in its data folder", target.name));
    }
  }

  void say(const Target& target, std::string_view text) const {
    log::print(fmt::format("{} {}: {}\n", target.server ? "server" : "node", target.name, text));
  }

  /// Prints why not, if the machine gets no order.
  bool needs_order(Target& target) {
    target.obstacle = obstacle_of(target);
    if (!target.obstacle.empty()) {
      say(target, "left alone: " + target.obstacle);
      return false;
    }
    if (is_current(target)) {
      ++current_;
      say(target, "runs the release already");
      return false;
    }
    if (is_back_) say(target, runner_.dry_run ? "would go back" : "going back");
    if (!is_back_) say(target, runner_.dry_run ? "would be upgraded" : "upgrading");
    return !runner_.dry_run;
  }

  /// All machines of the batch are awaited, also after a failure.
  Status run_batch(std::span<Target> batch) {
    std::vector<Target*> ordered;
    for (Target& target : batch) {
      if (!needs_order(target)) continue;
      TRY(set_order(target, Order{id_, file_for(target.report), request_.timeout}).with_context(target.name));
      ordered.push_back(&target);
    }
    std::vector<std::string> failed;
    for (Target* target : ordered) {
      const Status ended = await(*target, id_);
      static_cast<void>(set_order(*target, std::nullopt));
      const Report& report = target->report;
      if (ended.ok() && report.phase == Phase::kDone) {
        ++current_;
        say(*target, (is_back_ ? "back at " : "upgraded to ") + report.release);
      } else if (ended.ok() && report.phase == Phase::kLeftAlone) {
        target->obstacle = report.message;
        say(*target, "left alone: " + report.message);
      } else {
        say(*target, "failed: " + (ended.ok() ? report.message : ended.message()));
        failed.push_back(target->name);
      }
    }
    if (failed.empty()) return {};
    return Status::unavailable(
        fmt::format("stopped at {}; the same command continues there", join_texts(failed, ", ")));
  }

  Runner runner_;
  const settings::Settings& settings_;
  const ClusterRequest& request_;
  const bool is_back_ = request_.files.empty();
  std::string leaving_;  ///< The build from which the machines go back.
  client::Client admin_;
  const std::shared_ptr<Clock> clock_ = runner_.host.clock;
  const std::string id_ = fmt::format("{:08x}{:08x}", api::system_random(), api::system_random());
  std::map<std::string, std::string> digests_;  ///< By the files' names.
  std::vector<Target> servers_;
  std::vector<Target> nodes_;
  size_t current_ = 0;
};

}  // namespace

Status upgrade_cluster(const Runner& runner, const settings::Settings& settings, const ClusterRequest& request,
                       client::Client admin, const std::vector<controlplane::ServerLink>& servers) {
  return ClusterUpgrade(runner, settings, request, std::move(admin)).run(servers);
}

Status upgrade_cluster(const Runner& runner, const settings::Settings& settings, const ClusterRequest& request) {
  const std::string kubeconfig = settings.machine.kubeconfig_file();
  if (!linux::exists(kubeconfig))
    return Status::not_found(fmt::format("{} does not exist: run this on a server", kubeconfig));
  TRY_ASSIGN(const auto admin, process::connect_by_kubeconfig(kubeconfig, "trireme-upgrade", std::chrono::seconds(20)));
  TRY_ASSIGN(const auto servers, controlplane::link_to_servers(kubeconfig));
  return upgrade_cluster(runner, settings, request, client::Client(admin), servers);
}

}  // namespace trireme::operations
