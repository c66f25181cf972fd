#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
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

/// Applies the manifests of a folder, pass by pass. An object that is taken out of its file is deleted; the objects of
/// a deleted file stay. One thread uses it.
///
/// A file may be unfinished. It is not read while it is open for writing. If it has lost lines, it is applied once it
/// has been unchanged for `kSettleTime`. Objects are deleted once that holds for the whole folder.
///
/// Each file has a config map in kube-system that lists its objects, and events on that map report the result.
class ManifestApplier {
 public:
  static constexpr Duration kSettleTime = std::chrono::seconds(10);

  /// What needs another pass, even if the folder does not change.
  struct Remainder {
    bool retries = false;
    std::optional<Duration> settles_in;
  };

  /// `client` speaks JSON and has all rights. `need_helm` is called before a HelmChart is applied.
  ManifestApplier(std::string folder, std::shared_ptr<client::RawClient> client, client::EventRecorder events,
                  std::function<Status()> need_helm);

  /// `now` is monotonic time.
  Remainder pass(Duration now, const std::stop_token& stop);

 private:
  struct File {
    std::string digest;
    Result<std::vector<api::Value>> objects = std::vector<api::Value>();  ///< Emptied once they are applied.
    std::set<std::string> identities;                                     ///< "group/Kind name"
    int64_t lines = 0;
    Status unread;  ///< Why the present content is unknown. The members above are then of an earlier one.
    Duration changed_at{};
    bool applied = false;
    int failures = 0;
    std::string reported;  ///< The failure that the last event has.
  };
  enum class Progress { kApplied, kSettling };

  void read_files();
  /// Whether the settle time has yet to pass. If so, it asks for a pass at its end.
  bool await_settling(Duration changed_at);
  Result<Progress> apply_file(const std::string& name, File& file, api::corev1::ConfigMap& record,
                              const std::stop_token& stop);
  Status delete_left_out(const std::string& name, const api::Value& entry);
  void sync_file(const std::string& name, File& file, const std::stop_token& stop);

  const std::string folder_;
  client::Client client_;
  client::EventRecorder events_;
  const std::function<Status()> need_helm_;
  std::map<std::string, File> files_;
  Status unlisted_;  ///< Why `files_` may lack some.
  Duration read_at_{};
  Duration changed_at_{};  ///< Of any file.
  Remainder remainder_;
};

/// Runs a ManifestApplier at the start and whenever a file changes, and tries again what has failed.
class Manifests {
 public:
  Manifests(std::string folder, std::shared_ptr<client::RawClient> client, client::EventRecorder events,
            std::function<Status()> need_helm);

  /// Fails while changes of the folder are not noticed. Thread-safe.
  Status check() const;

 private:
  void run(const std::stop_token& stop);

  const std::string folder_;
  ManifestApplier applier_;
  mutable std::mutex mutex_;
  Status watch_failure_;
  std::jthread thread_;
};

}  // namespace trireme::addons
