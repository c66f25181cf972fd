#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "linux/process_keeper.h"

namespace trireme::ingress {

/// One nginx with a configuration of its own. It is restarted when it ends. Thread-safe.
///
/// A configuration may include "generation.conf". That sets $replaced_marker to the path of a file that appears when a
/// reload is about to stop the workers of this configuration.
class Nginx {
 public:
  /// `folder` must exist. Takes over the nginx that an earlier process left there, if that one was started with the
  /// same `listen` text; else it is ended. An outdated one (linux/survivors.h) passes its sockets to a new one, and
  /// stays if that does not start. NotFound when nginx is not installed.
  static Result<std::unique_ptr<Nginx>> create(std::string folder, const std::string& listen,
                                               std::shared_ptr<Clock> clock);
  /// Ends nginx, unless `leave_running` was called.
  ~Nginx();
  /// Ends the nginx that an earlier process left in `folder`.
  static void end_leftover(const std::string& folder);

  /// The user of the workers; empty unless this process is root's.
  static std::string workers_user();
  /// That user's group; empty if it has the user's name. Debian's nobody has the group nogroup.
  static std::string workers_group();
  /// The folder of files that the workers read, and no other user. The data folder is closed to them.
  static std::string workers_folder(const std::string& folder);

  /// The file of the module `stream`, or empty if it is built in. NotFound if nginx has none.
  static Result<std::string> stream_module();

  /// nginx will outlive this object, with its last configuration.
  void leave_running() { leaves_running_ = true; }

  /// BadRequest with nginx's words when it refuses the configuration.
  Status check(const std::string& configuration) const;
  /// Has nginx check the configuration, then starts it or lets it take the new one over: connections go on. When it is
  /// refused everything stays as it was. A configuration that `is_checked` saves nginx one reading.
  Status apply(const std::string& configuration, bool is_checked);
  /// Fails if an nginx was started, and none has opened its ports for longer than a restart takes.
  Status check_running() const;
  /// 0 while none was started or taken over.
  pid_t pid() const;

 private:
  Nginx(std::string folder, std::shared_ptr<Clock> clock);
  Status spawn();
  Status renew();
  std::string marker(bool second) const;
  Status write_generation(bool second) const;

  const std::string folder_;
  mutable std::mutex mutex_;
  pid_t pid_ = 0;
  std::atomic<bool> leaves_running_ = false;
  std::optional<linux::ProcessKeeper> keeper_;  ///< Ends before the process.
};

}  // namespace trireme::ingress
