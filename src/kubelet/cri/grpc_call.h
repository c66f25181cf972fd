#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/result.h"

namespace grpc {
class Channel;
class ClientContext;
class Server;
class Service;
class Status;
}  // namespace grpc

/// gRPC over Unix sockets, as the container runtime and all plugins of a kubelet speak it.
namespace trireme::kubelet::cri {

/// How a silent connection is found: by a probe after `interval` that is not answered within `timeout`.
struct Liveness {
  std::chrono::milliseconds interval{15'000};
  std::chrono::milliseconds timeout{10'000};
};

/// A channel to a socket on this machine ("unix:///path"). It connects lazily, and reconnects within a second.
std::shared_ptr<grpc::Channel> local_channel(const std::string& endpoint);

/// Cancels a stream whose connection has gone silent, for a peer that is not called regularly. A thread calls a method
/// that no server has, which the peer's gRPC library refuses without involving the plugin.
class StreamProbe {
 public:
  /// `stream` must outlive the probe.
  StreamProbe(std::shared_ptr<grpc::Channel> channel, grpc::ClientContext& stream, Liveness liveness = {});
  bool found_silence() const { return found_silence_; }

 private:
  std::atomic<bool> found_silence_ = false;
  std::jthread thread_;
};

/// NotFound, Timeout, ServiceUnavailable and MethodNotAllowed (unimplemented) as the peer said; else InternalError.
Status status_of(const grpc::Status& status);

/// Runs one call of a stub with a deadline. The cut-off of the process cancels it.
Status call_within(Duration timeout, const std::function<grpc::Status(grpc::ClientContext*)>& call);

/// Serves `service` at the socket `path`, which only root can use, until the result is destroyed.
Result<std::shared_ptr<grpc::Server>> serve_locally(const std::string& path, grpc::Service& service);

}  // namespace trireme::kubelet::cri
