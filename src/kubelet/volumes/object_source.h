#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "client/client.h"
#include "client/informer_driver.h"
#include "client/reflector.h"

namespace trireme::kubelet {

/// The config maps and secrets that this node's pods refer to. Each is read when first needed and then watched, alone
/// and by name (the node authorizer permits no more), for as long as a pod refers to it. Thread-safe.
class ObjectSource {
 public:
  /// `on_change` gets the uid of every pod that refers to an object that changed, appeared or went; it only enqueues.
  ObjectSource(client::Client client, std::shared_ptr<Clock> clock, std::function<void(const std::string&)> on_change,
               size_t most_of_a_pod = SIZE_MAX);
  ~ObjectSource() { stop(); }

  /// NotFound when there is none; it is watched all the same. RequestEntityTooLarge when the pod refers to
  /// `most_of_a_pod` other objects already.
  Result<std::shared_ptr<const api::corev1::ConfigMap>> config_map(const std::string& pod_uid, const std::string& ns,
                                                                   const std::string& name);
  Result<std::shared_ptr<const api::corev1::Secret>> secret(const std::string& pod_uid, const std::string& ns,
                                                            const std::string& name);
  /// The pod refers to nothing any more.
  void release(const std::string& pod_uid);
  /// Ends every watch; `on_change` is not called after it.
  void stop();

 private:
  struct Key {
    bool secret;
    std::string ns;
    std::string name;
    auto operator<=>(const Key&) const = default;
  };
  struct Entry {
    std::shared_ptr<client::Reflector> reflector;
    std::set<std::string> pods;
    std::string seen_version;  ///< Read directly, so that the watch need not tell it again.
  };
  template <typename T>
  Result<std::shared_ptr<const T>> find(const std::string& pod_uid, Key key);
  std::shared_ptr<client::Reflector> reference(const std::string& pod_uid, const Key& key,
                                               const api::ResourceInfo& resource);
  void notify(const Key& key, const std::string& version);
  /// Not with the mutex: a handler may be running.
  void end(const std::vector<std::shared_ptr<client::Reflector>>& reflectors);

  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  const std::function<void(const std::string&)> on_change_;
  const size_t most_of_a_pod_;
  std::mutex mutex_;
  std::map<std::string, size_t> references_;  ///< By pod: the entries that list it.
  std::map<Key, Entry> entries_;
  std::optional<client::InformerDriver> driver_;  ///< In one process with the API server: a thread for all watches.
};

}  // namespace trireme::kubelet
