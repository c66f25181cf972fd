#pragma once

#include <functional>
#include <memory>
#include <string>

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

/// A channel to a socket on this machine ("unix:///path"). It connects lazily, and reconnects within a second.
std::shared_ptr<grpc::Channel> local_channel(const std::string& endpoint);

/// NotFound, Timeout, ServiceUnavailable and MethodNotAllowed (unimplemented) as the peer said; else InternalError.
Status status_of(const grpc::Status& status);

/// Runs one call of a stub with a deadline. The cut-off of the process cancels it.
Status call_within(Duration timeout, const std::function<grpc::Status(grpc::ClientContext*)>& call);

/// Serves `service` at the socket `path`, which only root can use, until the result is destroyed.
Result<std::shared_ptr<grpc::Server>> serve_locally(const std::string& path, grpc::Service& service);

}  // namespace trireme::kubelet::cri
