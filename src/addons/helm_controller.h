#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "addons/helm_plan.h"
#include "base/clock.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "client/work_queue.h"

namespace trireme::addons {

/// Applies the definitions of HelmChart and HelmChartConfig. Conflict if another controller's are there.
Status define_helm_kinds(client::RawClient& client);
/// Whether `define_helm_kinds` has run in this cluster.
Result<bool> has_own_helm_kinds(client::RawClient& client);

/// The path of the program.
std::optional<std::string> find_helm();

/// The two definitions.
Result<std::vector<api::Value>> helm_kinds();

/// Installs, upgrades and uninstalls the release of each HelmChart with the program helm. Each chart has a run of its
/// own, because one chart's hook may wait for what another chart installs.
class HelmController {
 public:
  /// helm works below `folder`, as the user of `kubeconfig`. Charts may name files of `static_folder`. `client` speaks
  /// JSON.
  HelmController(std::string folder, std::string static_folder, std::string kubeconfig,
                 const std::shared_ptr<client::RawClient>& client, client::EventRecorder events,
                 const std::shared_ptr<Clock>& clock);
  /// Ends a running helm.
  ~HelmController();

 private:
  struct Failure {
    std::string digest;
    Duration pause{};
    Duration next_try{};
    bool is_unreported = false;  ///< The run has ended, but the status may still say Installing.
  };

  void run(const std::stop_token& stop);
  void process(const std::string& key, const std::stop_token& stop);
  Status reconcile(const std::string& key, const std::stop_token& stop);
  Status reset_interrupted(const api::Value& chart, const std::stop_token& stop);
  Failure& failure_of(const std::string& key);
  void forget_failure(const std::string& key);
  std::string folder_of(std::string_view key) const;
  Result<HelmPlan> plan_for(const api::Value& chart);
  Status install(const api::Value& chart, const HelmPlan& plan, const std::stop_token& stop);
  Status uninstall(const api::Value& chart, const std::stop_token& stop);
  Status patch(const api::Value& chart, const api::Value& body, std::string_view subresource = {});
  Status report(const api::Value& chart, const std::string& digest, const Status& result);
  Result<std::string> helm(const api::Value& chart, std::vector<std::string> arguments, const std::stop_token& stop,
                           const HelmPlan& plan = {}) const;

  const std::string folder_;
  const std::string static_folder_;
  const std::string kubeconfig_;
  client::Client client_;
  client::EventRecorder events_;
  const std::shared_ptr<Clock> clock_;
  client::WorkQueue queue_;
  client::InformerFactory informers_;
  std::mutex mutex_;  ///< Guards the map. An entry belongs to the thread that has its key.
  std::map<std::string, Failure> failures_;
  std::jthread thread_;
};

}  // namespace trireme::addons
