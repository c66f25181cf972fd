#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "client/client.h"
#include "kubelet/csi/driver.h"
#include "kubelet/plugins/plugin_watcher.h"

namespace trireme::kubelet {

/// The CSI drivers that have registered on this node. Tells the cluster of them: in the CSINode, in the node's
/// annotation of node ids, and by topology labels. Thread-safe.
class CsiDriverRegistry final : public PluginHandler {
 public:
  /// `on_added` is called after a driver has registered; it only takes note.
  CsiDriverRegistry(std::string node_name, client::Client client, std::function<void()> on_added)
      : node_name_(std::move(node_name)), client_(std::move(client)), on_added_(std::move(on_added)) {}

  Status add(const Plugin& plugin) override;
  void remove(const Plugin& plugin) override;
  /// NotFound, in upstream's words, when the driver has not registered.
  Result<std::shared_ptr<const CsiDriver>> find(const std::string& name) const;
  /// Creates the CSINode if it is missing, as the scheduler and the cluster autoscaler expect one for each node.
  Status create_csi_node();
  bool empty() const;
  /// Asks again for the volume limit of each driver whose CSIDriver has a `nodeAllocatableUpdatePeriodSeconds` that has
  /// passed. `now` is of the monotonic clock. Blocks; for one thread at a time.
  void refresh_limits(Duration now);
  /// Asks one driver now, and logs a failure.
  void refresh_limit(const std::string& name, const CsiDriver& driver);

 private:
  /// Without `info` the driver is taken out.
  Status announce(const std::string& name, const std::optional<CsiDriver::Info>& info);
  Status update_node(const api::corev1::Node& node, const std::string& name,
                     const std::optional<CsiDriver::Info>& info);
  Status update_csi_node(const api::corev1::Node& node, const std::string& name,
                         const std::optional<CsiDriver::Info>& info);

  const std::string node_name_;
  client::Client client_;
  const std::function<void()> on_added_;
  std::mutex announcing_;
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<const CsiDriver>> drivers_;
  std::map<std::string, Duration> next_refresh_;  ///< By driver.
};

}  // namespace trireme::kubelet
