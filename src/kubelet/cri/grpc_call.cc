#include "kubelet/cri/grpc_call.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/client_unary_call.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/cut_off.h"
#include "base/thread_name.h"
#include "linux/file.h"

namespace trireme::kubelet::cri {
namespace {

constexpr int kMaxMessage = 32 << 20;  // an exec's output may be 16 MiB each for stdout and stderr

grpc::ChannelArguments local_arguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kMaxMessage);
  // A Unix path is no valid :authority for Go servers.
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, "localhost");
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 200);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);             // gRPC 1.51 aborts there on an answer without grpc-status.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // A new channel does not inherit a back-off.
  arguments.SetServiceConfigJSON("{}");
  return arguments;
}

/// Any answer counts, also a refusal.
bool answers_probe(grpc::Channel& channel, Duration timeout, const std::stop_token& stop) {
  const Status answer = call_within(timeout, [&](grpc::ClientContext* context) {
    const std::stop_callback cancel(stop, [context] { context->TryCancel(); });
    const grpc::internal::RpcMethod method("/trireme.Liveness/Probe", grpc::internal::RpcMethod::NORMAL_RPC);
    const grpc::Slice empty;
    grpc::ByteBuffer response;
    return grpc::internal::BlockingUnaryCall(&channel, method, context, grpc::ByteBuffer(&empty, 1), &response);
  });
  return !answer.is(Reason::kTimeout);
}

}  // namespace

std::shared_ptr<grpc::Channel> local_channel(const std::string& endpoint) {
  return grpc::CreateCustomChannel(endpoint, grpc::InsecureChannelCredentials(), local_arguments());
}

StreamProbe::StreamProbe(std::shared_ptr<grpc::Channel> channel, grpc::ClientContext& stream, Liveness liveness) {
  thread_ = named_thread(
      "plugin-probe", [this, channel = std::move(channel), &stream, liveness](const std::stop_token& stop) {
        while (real_clock()->sleep_for(liveness.interval, stop)) {
          if (answers_probe(*channel, liveness.timeout, stop) || stop.stop_requested() || is_cut_off()) continue;
          found_silence_ = true;
          return stream.TryCancel();
        }
      });
}

Status status_of(const grpc::Status& status) {
  if (status.ok()) return {};
  switch (status.error_code()) {
    case grpc::StatusCode::NOT_FOUND:
      return Status::not_found(status.error_message());
    case grpc::StatusCode::DEADLINE_EXCEEDED:
      return Status::timeout(status.error_message());
    case grpc::StatusCode::CANCELLED:
      return Status::timeout(status.error_message());
    case grpc::StatusCode::UNAVAILABLE:
      return Status::unavailable(status.error_message());
    case grpc::StatusCode::ABORTED:
      return {Reason::kConflict, status.error_message()};
    case grpc::StatusCode::RESOURCE_EXHAUSTED:
      return {Reason::kTooManyRequests, status.error_message()};
    case grpc::StatusCode::INVALID_ARGUMENT:
    case grpc::StatusCode::OUT_OF_RANGE:
      return Status::bad_request(status.error_message());
    case grpc::StatusCode::UNIMPLEMENTED:
      return {Reason::kMethodNotAllowed, status.error_message()};
    default:
      return Status::internal(status.error_message().empty() ? "the peer gave no message" : status.error_message());
  }
}

Status call_within(Duration timeout, const std::function<grpc::Status(grpc::ClientContext*)>& call) {
  if (is_cut_off()) return Status::timeout(kCutOffMessage);
  grpc::ClientContext context;
  const std::stop_callback cancel(cut_off(), [&] { context.TryCancel(); });
  context.set_deadline<std::chrono::system_clock::time_point>(std::chrono::system_clock::now() + timeout);
  return status_of(call(&context));
}

Result<std::shared_ptr<grpc::Server>> serve_locally(const std::string& path, grpc::Service& service) {
  if (path.size() >= sizeof sockaddr_un::sun_path) return Status::bad_request(path + " is too long for a socket");
  TRY(linux::make_dirs(path.substr(0, path.rfind('/')), 0750));
  ::unlink(path.c_str());
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix://" + path, grpc::InsecureServerCredentials());
  builder.RegisterService(&service);
  builder.SetSyncServerOption(grpc::ServerBuilder::MAX_POLLERS, 1);
  std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (!server) return Status::internal("cannot listen on " + path);
  ::chmod(path.c_str(), 0660);
  return std::shared_ptr<grpc::Server>(server.release(), [](grpc::Server* running) {
    running->Shutdown(std::chrono::system_clock::now());
    std::default_delete<grpc::Server>()(running);
  });
}

}  // namespace trireme::kubelet::cri
