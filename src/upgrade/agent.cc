#include "upgrade/agent.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <utility>

#include "api/types/corev1.h"
#include "api/value.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/version.h"
#include "controlplane/routes.h"
#include "linux/build_id.h"
#include "linux/file.h"
#include "process/instance_lock.h"
#include "upgrade/release.h"
#include "upgrade/shelf.h"

namespace trireme::upgrade {
namespace {

using api::corev1::Node;

constexpr health::PartName kUpgradePart = health::PartName::kUpgrade;
constexpr Duration kUpgraderPoll = std::chrono::seconds(1);

}  // namespace

std::shared_ptr<apiserver::PathHandler> Agent::route() {
  return controlplane::route([this](const apiserver::Call& call) { return answer(call); });
}

Result<std::string> Agent::answer(const apiserver::Call& call) {
  const net::Request& request = call.exchange->request();
  if (request.path().starts_with(kShelfPath)) return answer_shelf(machine_, call);
  TRY(controlplane::check_is_master(call.user, "upgrade a server"));
  if (request.method == "POST") {
    if (!settings_.upgrade.is_allowed_from_cluster)
      return Status(Reason::kForbidden, "allow-cluster-upgrades is not set here");
    TRY_ASSIGN(Order order, read_order(request.body));
    take(std::move(order));
  }
  return report_json(report());
}

void Agent::add_part() {
  parts_.add({.name = kUpgradePart,
              .remedy = fmt::format("Its log is {}/log", machine_.upgrade_folder()),
              .patience = std::chrono::minutes(30),
              .reconcile = [this](const std::stop_token& stop) -> health::Outcome {
                // A full disk must not keep an interrupted upgrade from being finished.
                const Status recorded = record_service_key(machine_, settings_.upgrade.key_file);
                const health::Outcome outcome = reconcile(stop);
                TRY(publish());
                TRY(recorded);
                return outcome;
              },
              .check = [this](const std::stop_token&) -> health::Outcome {
                const std::string& key = settings_.upgrade.key_file;
                if (key.empty()) return {};
                return {linux::read_file(key).status().with_context("no release can be verified"), std::nullopt,
                        "Put the upgrade-key-file back"};
              }});
}

void Agent::add_node_part(const std::shared_ptr<net::Transport>& transport, std::shared_ptr<Clock> clock) {
  cluster_ = std::make_shared<client::RawClient>(transport, "trireme-upgrade");
  add_part();
  if (!settings_.upgrade.is_allowed_from_cluster) return;
  auto& own = informers_.emplace(cluster_, std::move(clock))
                  .informer<Node>({.field_selector = "metadata.name=" + machine_.node_name});
  own.add_handler([this](const auto& before, const auto& after) {
    if (!after) return;
    const std::string text = after->metadata.annotations.get(kOrderKey);
    if (before && before->metadata.annotations.get(kOrderKey) == text) return;
    if (auto order = read_order(text); order.ok()) take(*std::move(order));
    parts_.wake(kUpgradePart);  // A new Node lacks the report.
  });
  informers_->start();
}

void Agent::take(Order order) {
  {
    const std::lock_guard lock(mutex_);
    order_ = std::move(order);
  }
  parts_.wake(kUpgradePart);
}

Report Agent::report() const {
  const Record record = read_record(machine_);
  Report own{Progress(record),
             machine_.node_name,
             std::string(own_architecture()),
             std::string(kRelease),
             settings_.upgrade.is_allowed_from_cluster,
             std::string(linux::build_id()),
             linux::exists(previous_program(linux::executable_of(::getpid()).value_or("")))};
  if (record.phase != Phase::kDone || record.build != linux::build_id()) own.sha256.clear();
  return own;
}

health::Outcome Agent::reconcile(const std::stop_token& stop) {
  if (upgrader_ && upgrader_->running()) return {{}, kUpgraderPoll};
  upgrader_.reset();
  if (settings_.upgrade.is_allowed_from_cluster) TRY(linux::make_dirs(machine_.upgrade_folder(), 0700));
  std::unique_lock lock(mutex_);
  std::optional<Order> order = order_;
  lock.unlock();
  const Record record = read_record(machine_);
  if (order && order->id == record.order) order.reset();
  if (!order && !is_under_way(record.phase)) return {};
  TRY_ASSIGN(std::vector<std::string> arguments, next_command(order, stop));
  if (arguments.empty()) return {{}, kUpgraderPoll};
  arguments.insert(arguments.begin(), {"/proc/self/exe", "upgrade", "--data-dir=" + machine_.data_dir});
  TRY_ASSIGN(upgrader_,
             linux::ChildProcess::spawn({arguments, {}, machine_.upgrade_folder() + "/log", /*new_session=*/true}));
  return {{}, kUpgraderPoll};
}

Result<std::vector<std::string>> Agent::next_command(const std::optional<Order>& order, const std::stop_token& stop) {
  using Words = std::vector<std::string>;
  const auto lock = process::InstanceLock::take(machine_.upgrade_folder());
  if (!lock.ok()) return Words();  // The upgrader of before the restart is at work.
  Record record = read_record(machine_);
  if (is_in_trial(record.phase)) return Words{"--resume"};
  Status fetched = Status::unavailable("the upgrade was interrupted before it had changed anything");
  if (order) {
    log::info("The cluster has ordered an upgrade", {{"file", order->file}});
    record = {{.order = order->id, .phase = Phase::kPreparing}};
    TRY(write_record(machine_, record));
    fetched = fetch(*order, stop);
  }
  if (fetched.ok()) {
    return Words{"--timeout=" + format_duration(order->timeout),
                 "--upgrade-key-file=" + std::filesystem::absolute(settings_.upgrade.key_file).string(),
                 "--upgrade-restart-command=" + settings_.upgrade.restart_command,
                 order->file.empty() ? "--back" : fmt::format("{}/{}", shelf_folder(machine_), order->file)};
  }
  if (record.phase != Phase::kPreparing) return Words();
  record.phase = Phase::kFailed;
  record.message = fetched.message();
  TRY(write_record(machine_, record));
  return Words();
}

/// A server's shelf was filled by the command.
Status Agent::fetch(const Order& order, const std::stop_token& stop) {
  if (!cluster_ || order.file.empty()) return {};
  TRY(linux::remove_tree(shelf_folder(machine_)));
  for (const std::string& name : {std::string(kSumsFile), std::string(kSignatureFile), order.file})
    TRY(download(cluster_->transport(), name, machine_, stop).with_context("cannot download " + name));
  return {};
}

/// A node that has never allowed upgrades has no report, and makes no request.
Status Agent::publish() {
  if (!cluster_ || !linux::exists(machine_.upgrade_folder())) return {};
  const Report own = report();
  if (!upgrader_ && !is_under_way(own.phase)) TRY(linux::remove_tree(shelf_folder(machine_)));
  client::Client client(cluster_);
  const auto node = client.get<Node>("", machine_.node_name);
  if (!node.ok()) return node.status().is(Reason::kNotFound) ? Status() : node.status();
  const std::string wanted = own.is_allowed ? report_json(own) : "";
  if (node->metadata.annotations.get(kReportKey) == wanted) return {};
  api::Value patch;
  patch["metadata"]["annotations"][kReportKey] = own.is_allowed ? api::Value(wanted) : api::Value();
  return client.patch<Node>("", machine_.node_name, client::PatchType::kMerge, api::to_json(patch)).status();
}

}  // namespace trireme::upgrade
