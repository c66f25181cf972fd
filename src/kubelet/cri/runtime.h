#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "kubelet/cri/types.h"

namespace trireme::kubelet::cri {

/// A container runtime and its image store. Thread-safe; every call blocks.
///
/// Failures carry NotFound where the runtime said so, Timeout for an expired deadline, ServiceUnavailable when the
/// runtime could not be reached, else InternalError with the runtime's own words.
class Runtime {
 public:
  virtual ~Runtime() = default;

  virtual Result<VersionInfo> version() = 0;
  virtual Result<std::vector<RuntimeCondition>> status() = 0;
  virtual Result<RuntimeFeatures> features() = 0;
  /// The node's ranges of pod addresses, with commas between them, for a runtime that writes its own CNI configuration.
  virtual Status set_pod_cidr(const std::string& ranges) = 0;

  virtual Result<std::string> run_sandbox(const SandboxConfig& config) = 0;
  virtual Status stop_sandbox(const std::string& id) = 0;
  virtual Status remove_sandbox(const std::string& id) = 0;
  virtual Result<SandboxStatus> sandbox_status(const std::string& id) = 0;
  virtual Result<std::vector<Sandbox>> list_sandboxes(const SandboxFilter& filter) = 0;

  virtual Result<std::string> create_container(const std::string& sandbox_id, const ContainerConfig& config,
                                               const SandboxConfig& sandbox) = 0;
  virtual Status start_container(const std::string& id) = 0;
  /// SIGTERM (or the image's stop signal), and SIGKILL after `grace`; returns when the container has exited.
  /// `stop` ends the wait, and the container is not killed then.
  virtual Status stop_container(const std::string& id, Seconds grace, std::stop_token stop = {}) = 0;
  /// Changes the limits of a running container.
  virtual Status update_container(const std::string& id, const Resources& resources) = 0;
  virtual Status remove_container(const std::string& id) = 0;
  virtual Result<ContainerStatus> container_status(const std::string& id) = 0;
  virtual Result<std::vector<Container>> list_containers(const ContainerFilter& filter) = 0;
  /// Writes the state of a running container into an archive. A timeout of zero is the usual one of a call.
  virtual Status checkpoint_container(const std::string& id, const std::string& file, Seconds timeout) = 0;
  virtual Status reopen_log(const std::string& id) = 0;
  /// Timeout means that the command took too long (zero: no limit). Only `stop` ends the wait for a silent runtime.
  virtual Result<ExecResult> exec_sync(const std::string& id, const std::vector<std::string>& command, Seconds timeout,
                                       std::stop_token stop = {}) = 0;
  /// These three return a URL at which the runtime serves the stream, once and soon, to a client that upgrades its
  /// connection there (SPDY/3.1 or WebSocket, as kubectl and its likes speak them).
  virtual Result<std::string> exec(const std::string& id, const std::vector<std::string>& command,
                                   const StreamOptions& streams) = 0;
  virtual Result<std::string> attach(const std::string& id, const StreamOptions& streams) = 0;
  virtual Result<std::string> port_forward(const std::string& sandbox_id, const std::vector<int32_t>& ports) = 0;
  /// Of running containers only.
  virtual Result<std::vector<ContainerStats>> container_stats(const ContainerFilter& filter) = 0;

  virtual Result<std::vector<Image>> list_images() = 0;
  /// NotFound when the image is not there.
  virtual Result<Image> image_status(const std::string& image) = 0;
  /// Returns the reference by which the image can be used. `stop` ends the pull.
  virtual Result<std::string> pull_image(const std::string& image, const AuthConfig* auth, const SandboxConfig* sandbox,
                                         std::stop_token stop = {}) = 0;
  virtual Status remove_image(const std::string& image) = 0;
  virtual Result<std::vector<FilesystemUsage>> image_filesystems() = 0;

  /// Calls `on_change` with the id of every container or sandbox that exits, as soon as the runtime tells, until a stop
  /// is requested or the stream breaks. `on_open` is called once the subscription stands. An answer of
  /// MethodNotAllowed: this runtime has no events, so that it must be polled.
  virtual Status watch_exits(std::stop_token stop, const std::function<void()>& on_open,
                             const std::function<void(const std::string& id)>& on_change) = 0;
};

/// The client calls this after each request, with the operation's name in upstream's metrics: "run_podsandbox".
using CallObserver = std::function<void(const char* operation, Duration took, bool ok)>;

/// The runtime behind a CRI v1 socket ("unix:///run/containerd/containerd.sock"). Connects lazily and reconnects.
/// When `status` has no answer within `silent_after` but a new connection has, that one replaces the old one, whose
/// calls then fail as unanswered.
std::shared_ptr<Runtime> grpc_runtime(const std::string& endpoint, CallObserver observer = {},
                                      Duration silent_after = Seconds(8));

}  // namespace trireme::kubelet::cri
