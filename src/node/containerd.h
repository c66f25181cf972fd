#pragma once

#include <sys/types.h>

#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "linux/process_keeper.h"
#include "node/registries.h"

namespace trireme::node {

struct ContainerdOptions {
  std::string folder;  ///< Configuration, content and state live below it.
  std::string cni_config_folder;
  std::string cni_program_folder;
  std::string cni_leases_folder;  ///< Where host-local keeps the addresses of pods; may be empty.
  /// Their *.toml files are imported, in this order, before those of `folder`/conf.d.
  std::vector<std::string> drop_in_folders;
  std::string sandbox_image;
  Registries registries;
  bool confines_by_selinux = false;
  bool only_removes_pods = false;  ///< A running containerd will do, unless it has another network.
};

/// A containerd of the cluster's own, with a configuration fitted to this machine. It runs in a session of its own, so
/// that Ctrl-C does not reach it; one that an earlier `trireme up` of this folder left running is taken over.
class Containerd {
 public:
  /// Replaces a running containerd only if something has changed that it gets only at its start, and never kills it.
  /// It also stays if the new one refuses its configuration, which `check` then reports.
  static Result<std::unique_ptr<Containerd>> start(const ContainerdOptions& options, const std::stop_token& stop = {});

  std::string endpoint() const { return "unix://" + socket_; }
  /// Blocks until it accepts connections. Fails, and ends it, if its database is damaged: the next start replaces that.
  Status wait_ready(Duration timeout, const std::stop_token& stop = {});
  /// From now on it is started again when it ends by itself.
  void keep(std::shared_ptr<Clock> clock);
  /// Fails if it accepts no connection for longer than a restart takes. Thread-safe.
  Status check(const std::stop_token& stop) const;
  bool has_containers() const;
  /// Ends containerd. Containers continue under their shims, but block once the pipes of their output are full.
  void stop();

 private:
  explicit Containerd(const std::string& folder);
  Status launch();
  Status recover_database() const;

  std::string folder_;
  std::string leases_folder_;
  std::string configuration_file_;
  std::string socket_;
  std::string log_file_;
  std::string pid_file_;
  std::string tasks_folder_;
  Status refusal_;  ///< Why a running containerd was not replaced.
  pid_t pid_ = 0;   ///< The keeper's, once there is one.
  std::unique_ptr<linux::ProcessKeeper> keeper_;
};

/// How containerd was started last in this folder, as far as removing its pods needs it. NotFound: it never was.
Result<ContainerdOptions> last_containerd_options(const std::string& folder);

/// Whether the containerd of this folder copies each image for each container, because it can mount no overlay.
bool copies_images(const std::string& folder);

/// BadRequest if the path is too long for containerd's sockets.
Status check_containerd_folder(const std::string& folder);

/// The process id of the containerd that runs on `folder`'s configuration, 0 when none does.
pid_t running_containerd(const std::string& folder);
/// The processes that watch its containers, and outlive it.
std::vector<pid_t> running_shims(const std::string& folder);

}  // namespace trireme::node
