#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "api/value.h"
#include "base/clock.h"
#include "client/client.h"
#include "client/event_recorder.h"

namespace trireme::addons {

/// Applies one object server-side and returns it as stored. An object without a namespace goes into "default".
Result<api::Value> apply_object(client::RawClient& client, const api::Value& object);

/// Applies the manifests of a folder at the start and whenever one changes, and tries again what has failed. An object
/// that is taken out of its file is deleted; the objects of a deleted file stay.
///
/// Each file has a config map in kube-system that lists its objects, and events on that map report the result.
class Manifests {
 public:
  /// `client` speaks JSON and has all rights. `need_helm` is called before a HelmChart is applied.
  Manifests(std::string folder, std::shared_ptr<client::RawClient> client, client::EventRecorder events,
            std::function<Status()> need_helm);

  /// Fails while changes of the folder are not noticed. Thread-safe.
  Status check() const;

 private:
  struct File {
    std::string digest;
    Result<std::vector<api::Value>> objects = std::vector<api::Value>();  ///< Emptied once they are applied.
    std::set<std::string> identities;                                     ///< "group/Kind name"
    bool applied = false;
    int failures = 0;
    std::string reported;  ///< The failure that the last event has.
  };

  void run(const std::stop_token& stop);
  void read_files(const std::vector<std::string>& names);
  Status apply_file(const std::string& name, File& file, api::corev1::ConfigMap& record, const std::stop_token& stop);
  Status delete_left_out(const std::string& name, const api::Value& entry);
  void sync_file(const std::string& name, File& file, const std::stop_token& stop);

  const std::string folder_;
  client::Client client_;
  client::EventRecorder events_;
  const std::function<Status()> need_helm_;
  std::map<std::string, File> files_;
  mutable std::mutex mutex_;
  Status watch_failure_;
  std::jthread thread_;
};

}  // namespace trireme::addons
