#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace trireme::kubelet {

/// A CSI driver, DRA driver or device plugin, as it introduces itself.
struct Plugin {
  std::string name;
  std::string socket;  ///< Path of the socket at which it serves.
  std::vector<std::string> versions;
};

/// Takes the plugins of one type. Called on the watcher's thread.
class PluginHandler {
 public:
  virtual ~PluginHandler() = default;
  /// The watcher reports a failure to the plugin, and tries again later.
  virtual Status add(const Plugin& plugin) = 0;
  /// The plugin's socket is gone. A later plugin of its name may have been added meanwhile.
  virtual void remove(const Plugin& plugin) = 0;
};

/// Registers the plugins that put a socket into one folder, and deregisters them when it disappears. One thread.
/// https://kubernetes.io/docs/concepts/extend-kubernetes/compute-storage-net/device-plugins/ and KEP-606.
class PluginWatcher {
 public:
  /// `handlers` are by type ("CSIPlugin") and outlive the watcher.
  static Result<std::unique_ptr<PluginWatcher>> start(std::string folder,
                                                      std::map<std::string, PluginHandler*> handlers);

 private:
  struct Socket {
    std::pair<uint64_t, int64_t> identity;  ///< Inode and time: another plugin process makes another socket.
    PluginHandler* handler = nullptr;       ///< Null until the plugin is registered.
    Plugin plugin;
    int failures = 0;
  };

  PluginWatcher(std::string folder, std::map<std::string, PluginHandler*> handlers)
      : folder_(std::move(folder)), handlers_(std::move(handlers)) {}
  /// Returns how soon a failed registration is to be repeated.
  std::optional<Duration> scan();
  Status register_plugin(const std::string& path, Socket& socket);

  const std::string folder_;
  const std::map<std::string, PluginHandler*> handlers_;
  std::map<std::string, Socket> sockets_;  ///< By path; the thread's own.
  std::jthread thread_;
};

}  // namespace trireme::kubelet
