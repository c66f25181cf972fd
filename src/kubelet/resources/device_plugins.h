#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "kubelet/cri/types.h"
#include "kubelet/plugins/plugin_watcher.h"
#include "kubelet/resources/placement.h"

namespace trireme::kubelet {

/// The device plugins of a node: takes their registrations, follows their lists of devices, and calls them. Each
/// connected plugin has a thread. Thread-safe.
/// https://kubernetes.io/docs/concepts/extend-kubernetes/compute-storage-net/device-plugins/
class DevicePlugins final : public PluginHandler {
 public:
  struct Devices {
    size_t capacity = 0;
    DeviceSet healthy;                ///< Empty while the plugin is away.
    std::set<std::string> unhealthy;  ///< As the plugin last reported them, also while it is away.
  };

  /// `on_change` is called when `devices()` has changed; it only takes note.
  DevicePlugins(std::string folder, std::function<void()> on_change);
  ~DevicePlugins() override;

  /// Serves kubelet.sock. Removes the plugins' old sockets first, which is their signal to register again.
  Status listen();
  Status add(const Plugin& plugin) override;
  void remove(const Plugin& /*plugin*/) override {}  // The end of its stream tells.

  /// By resource name. Resources of earlier runs are included, so that the node does not advertise what is gone.
  std::map<std::string, Devices> devices() const;
  std::vector<std::string> preferred(const std::string& resource, const std::vector<std::string>& available,
                                     const std::vector<std::string>& required, size_t count) const;
  /// The plugin's answer for one container, to be kept for `prepare`.
  Result<std::string> allocate(const std::string& resource, const DeviceSet& devices) const;
  /// Adds an answer's variables, mounts and device files to a container, and calls the plugin if it wants that.
  Status prepare(const std::string& resource, const DeviceSet& devices, const std::string& answer,
                 cri::ContainerConfig& config) const;

 private:
  struct Connection;
  class Registrar;
  std::shared_ptr<Connection> connection(const std::string& resource) const;
  void follow(const std::string& resource, Connection& connection, const std::stop_token& stop);
  void set_devices(const std::string& resource, const Connection& from, Devices devices);

  const std::string folder_;
  const std::function<void()> on_change_;
  mutable std::mutex mutex_;
  std::map<std::string, Devices> devices_;
  std::map<std::string, std::shared_ptr<Connection>> connections_;
  std::unique_ptr<Registrar> registrar_;
};

}  // namespace trireme::kubelet
