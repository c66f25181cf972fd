#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <mutex>
#include <utility>

#include "base/cut_off.h"
#include "containerd_events.grpc.pb.h"
#include "cri.grpc.pb.h"
#include "kubelet/cri/grpc_call.h"
#include "kubelet/cri/grpc_convert.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/cri/unanswered.h"

namespace trireme::kubelet::cri {
namespace {

using std::chrono::minutes;

constexpr Seconds kCallTimeout{120};  // upstream's --runtime-request-timeout
constexpr minutes kPullTimeout{60};   // a pull without progress is the runtime's to notice
constexpr Seconds kStopMargin{60};    // on top of a container's grace period
constexpr Seconds kExecMargin{1};     // on top of a command's timeout
constexpr Seconds kPromptExec{2};
constexpr Seconds kSilentAfter{8};
constexpr std::chrono::years kNoDeadline{1};

template <typename Plain, typename Items>
std::vector<Plain> plain_list(const Items& items) {
  std::vector<Plain> result;
  result.reserve(items.size());
  for (const auto& item : items) result.push_back(from_wire(item));
  return result;
}

/// It sends no pings, because a missed one would cancel every call to a runtime that has only paused.
struct RuntimeConnection {
  explicit RuntimeConnection(const std::string& endpoint) : channel(local_channel(endpoint)) {}

  const std::shared_ptr<grpc::Channel> channel;
  const std::unique_ptr<wire::RuntimeService::Stub> runtime = wire::RuntimeService::NewStub(channel);
  const std::unique_ptr<wire::ImageService::Stub> images = wire::ImageService::NewStub(channel);
  const std::unique_ptr<events::Events::Stub> exits = events::Events::NewStub(channel);
  std::stop_source abandoned;  ///< Cancels its calls and streams.
};

class GrpcRuntime final : public Runtime {
 public:
  GrpcRuntime(const std::string& endpoint, CallObserver observer)
      : endpoint_(endpoint),
        observer_(std::move(observer)),
        connection_(std::make_shared<RuntimeConnection>(endpoint)) {}

  Result<VersionInfo> version() override {
    wire::VersionRequest request;
    request.set_version("v1");
    TRY_ASSIGN(auto response, call<wire::VersionResponse>("version", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->Version(context, request, out);
               }));
    return VersionInfo{response.runtime_name(), response.runtime_version()};
  }

  Result<std::vector<RuntimeCondition>> status() override {
    const auto ask = [this](RuntimeConnection& over, Duration timeout, bool awaits_connection = false) {
      return call<wire::StatusResponse>("status", timeout, [&](auto* context, auto* out) {
        context->set_wait_for_ready(awaits_connection);
        return over.runtime->Status(context, {}, out);
      });
    };
    const auto used = connection();
    auto answer = ask(*used, kSilentAfter);
    if (answer.status().is(Reason::kTimeout)) {
      // A connection is given up only if it stays silent between two answers on a new one, as behind a hung proxy.
      const auto fresh = std::make_shared<RuntimeConnection>(endpoint_);
      answer = ask(*fresh, kCallTimeout, /*awaits_connection=*/true);
      if (answer.ok() && ask(*used, kSilentAfter).status().is(Reason::kTimeout) && ask(*fresh, kPromptExec).ok()) {
        std::unique_lock lock(mutex_);
        connection_ = fresh;
        lock.unlock();
        used->abandoned.request_stop();
      }
    }
    TRY_ASSIGN(const auto response, std::move(answer));
    std::vector<RuntimeCondition> result;
    for (const wire::RuntimeCondition& condition : response.status().conditions()) {
      result.push_back({condition.type(), condition.status(), condition.reason(), condition.message()});
    }
    return result;
  }

  Result<RuntimeFeatures> features() override {
    wire::StatusRequest request;
    request.set_verbose(true);
    TRY_ASSIGN(auto status, call<wire::StatusResponse>("status", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->Status(context, request, out);
               }));
    RuntimeFeatures features = from_wire(status);
    const auto config = call<wire::RuntimeConfigResponse>(
        "runtime_config", kCallTimeout,
        [&](auto* context, auto* out) { return connection()->runtime->RuntimeConfig(context, {}, out); });
    if (config.ok() && config->has_linux()) features.systemd_cgroups = config->linux().cgroup_driver() == wire::SYSTEMD;
    return features;
  }

  Status set_pod_cidr(const std::string& ranges) override {
    wire::UpdateRuntimeConfigRequest request;
    request.mutable_runtime_config()->mutable_network_config()->set_pod_cidr(ranges);
    return call<wire::UpdateRuntimeConfigResponse>("update_runtime_config", kCallTimeout,
                                                   [&](auto* context, auto* out) {
                                                     return connection()->runtime->UpdateRuntimeConfig(context, request,
                                                                                                       out);
                                                   })
        .status();
  }

  Status checkpoint_container(const std::string& id, const std::string& file, Seconds timeout) override {
    wire::CheckpointContainerRequest request;
    request.set_container_id(id);
    request.set_location(file);
    request.set_timeout(timeout.count());
    return call<wire::CheckpointContainerResponse>("checkpoint_container", timeout.count() > 0 ? timeout : kCallTimeout,
                                                   [&](auto* context, auto* out) {
                                                     return connection()->runtime->CheckpointContainer(context, request,
                                                                                                       out);
                                                   })
        .status();
  }

  Result<std::string> run_sandbox(const SandboxConfig& config) override {
    wire::RunPodSandboxRequest request;
    to_wire(config, request.mutable_config());
    request.set_runtime_handler(config.runtime_handler);
    TRY_ASSIGN(auto response,
               call<wire::RunPodSandboxResponse>("run_podsandbox", 2 * kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->RunPodSandbox(context, request, out);
               }));
    return response.pod_sandbox_id();
  }

  Status stop_sandbox(const std::string& id) override {
    wire::StopPodSandboxRequest request;
    request.set_pod_sandbox_id(id);
    return call<wire::StopPodSandboxResponse>(
               "stop_podsandbox", kCallTimeout,
               [&](auto* context, auto* out) { return connection()->runtime->StopPodSandbox(context, request, out); })
        .status();
  }

  Status remove_sandbox(const std::string& id) override {
    wire::RemovePodSandboxRequest request;
    request.set_pod_sandbox_id(id);
    return call<wire::RemovePodSandboxResponse>(
               "remove_podsandbox", kCallTimeout,
               [&](auto* context, auto* out) { return connection()->runtime->RemovePodSandbox(context, request, out); })
        .status();
  }

  Result<SandboxStatus> sandbox_status(const std::string& id) override {
    wire::PodSandboxStatusRequest request;
    request.set_pod_sandbox_id(id);
    TRY_ASSIGN(auto response,
               call<wire::PodSandboxStatusResponse>("podsandbox_status", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->PodSandboxStatus(context, request, out);
               }));
    return from_wire(response.status());
  }

  Result<std::vector<Sandbox>> list_sandboxes(const SandboxFilter& filter) override {
    wire::ListPodSandboxRequest request;
    request.mutable_filter()->set_id(filter.id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response,
               call<wire::ListPodSandboxResponse>("list_podsandbox", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->ListPodSandbox(context, request, out);
               }));
    return plain_list<Sandbox>(response.items());
  }

  Result<std::string> create_container(const std::string& sandbox_id, const ContainerConfig& config,
                                       const SandboxConfig& sandbox) override {
    wire::CreateContainerRequest request;
    request.set_pod_sandbox_id(sandbox_id);
    to_wire(config, request.mutable_config());
    to_wire(sandbox, request.mutable_sandbox_config());
    TRY_ASSIGN(auto response,
               call<wire::CreateContainerResponse>("create_container", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->CreateContainer(context, request, out);
               }));
    return response.container_id();
  }

  Status start_container(const std::string& id) override {
    wire::StartContainerRequest request;
    request.set_container_id(id);
    return call<wire::StartContainerResponse>(
               "start_container", kCallTimeout,
               [&](auto* context, auto* out) { return connection()->runtime->StartContainer(context, request, out); })
        .status();
  }

  Status stop_container(const std::string& id, Seconds grace, std::stop_token stop) override {
    wire::StopContainerRequest request;
    request.set_container_id(id);
    request.set_timeout(grace.count());
    return call<wire::StopContainerResponse>("stop_container", grace + kStopMargin,
                                             [&](auto* context, auto* out) {
                                               const std::stop_callback cancel(stop,
                                                                               [context] { context->TryCancel(); });
                                               return connection()->runtime->StopContainer(context, request, out);
                                             })
        .status();
  }

  Status update_container(const std::string& id, const Resources& resources) override {
    wire::UpdateContainerResourcesRequest request;
    request.set_container_id(id);
    to_wire(resources, request.mutable_linux());
    return call<wire::UpdateContainerResourcesResponse>("update_container", kCallTimeout,
                                                        [&](auto* context, auto* out) {
                                                          return connection()->runtime->UpdateContainerResources(
                                                              context, request, out);
                                                        })
        .status();
  }

  Status remove_container(const std::string& id) override {
    wire::RemoveContainerRequest request;
    request.set_container_id(id);
    return call<wire::RemoveContainerResponse>(
               "remove_container", kCallTimeout,
               [&](auto* context, auto* out) { return connection()->runtime->RemoveContainer(context, request, out); })
        .status();
  }

  Result<ContainerStatus> container_status(const std::string& id) override {
    wire::ContainerStatusRequest request;
    request.set_container_id(id);
    TRY_ASSIGN(auto response,
               call<wire::ContainerStatusResponse>("container_status", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->ContainerStatus(context, request, out);
               }));
    return from_wire(response.status());
  }

  Result<std::vector<Container>> list_containers(const ContainerFilter& filter) override {
    wire::ListContainersRequest request;
    request.mutable_filter()->set_id(filter.id);
    request.mutable_filter()->set_pod_sandbox_id(filter.sandbox_id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response,
               call<wire::ListContainersResponse>("list_containers", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->ListContainers(context, request, out);
               }));
    return plain_list<Container>(response.containers());
  }

  Status reopen_log(const std::string& id) override {
    wire::ReopenContainerLogRequest request;
    request.set_container_id(id);
    return call<wire::ReopenContainerLogResponse>("reopen_container_log", kCallTimeout,
                                                  [&](auto* context, auto* out) {
                                                    return connection()->runtime->ReopenContainerLog(context, request,
                                                                                                     out);
                                                  })
        .status();
  }

  Result<ExecResult> exec_sync(const std::string& id, const std::vector<std::string>& command, Seconds timeout,
                               std::stop_token stop) override {
    wire::ExecSyncRequest request;
    request.set_container_id(id);
    for (const std::string& word : command) request.add_cmd(word);
    request.set_timeout(timeout.count());
    bool has_stalled = false;
    const auto attempt = [&] {
      return call<wire::ExecSyncResponse>("exec_sync", kNoDeadline, [&](auto* context, auto* out) {
        return await_command(*context, request, *out, stop, has_stalled);
      });
    };
    auto response = attempt();
    // After a pause, the runtime's timer fires before it reads that the command has long ended.
    if (has_stalled && response.status().is(Reason::kTimeout) && !stop.stop_requested()) response = attempt();
    if (!response.ok()) return is_cut_off() ? Status::unavailable(kCutOffMessage) : response.status();
    return ExecResult{response->stdout(), response->stderr(), response->exit_code()};
  }

  Result<std::string> exec(const std::string& id, const std::vector<std::string>& command,
                           const StreamOptions& streams) override {
    wire::ExecRequest request;
    request.set_container_id(id);
    for (const std::string& word : command) request.add_cmd(word);
    set_streams(streams, request);
    TRY_ASSIGN(auto response, call<wire::ExecResponse>("exec", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->Exec(context, request, out);
               }));
    return response.url();
  }

  Result<std::string> attach(const std::string& id, const StreamOptions& streams) override {
    wire::AttachRequest request;
    request.set_container_id(id);
    set_streams(streams, request);
    TRY_ASSIGN(auto response, call<wire::AttachResponse>("attach", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->Attach(context, request, out);
               }));
    return response.url();
  }

  Result<std::string> port_forward(const std::string& sandbox_id, const std::vector<int32_t>& ports) override {
    wire::PortForwardRequest request;
    request.set_pod_sandbox_id(sandbox_id);
    for (const int32_t port : ports) request.add_port(port);
    TRY_ASSIGN(auto response,
               call<wire::PortForwardResponse>("port_forward", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->runtime->PortForward(context, request, out);
               }));
    return response.url();
  }

  Result<std::vector<ContainerStats>> container_stats(const ContainerFilter& filter) override {
    wire::ListContainerStatsRequest request;
    request.mutable_filter()->set_id(filter.id);
    request.mutable_filter()->set_pod_sandbox_id(filter.sandbox_id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response, call<wire::ListContainerStatsResponse>(
                                  "list_container_stats", kCallTimeout, [&](auto* context, auto* out) {
                                    return connection()->runtime->ListContainerStats(context, request, out);
                                  }));
    return from_wire(response);
  }

  Result<std::vector<Image>> list_images() override {
    TRY_ASSIGN(auto response,
               call<wire::ListImagesResponse>("list_images", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->images->ListImages(context, {}, out);
               }));
    return plain_list<Image>(response.images());
  }

  Result<Image> image_status(const std::string& image) override {
    wire::ImageStatusRequest request;
    request.mutable_image()->set_image(image);
    TRY_ASSIGN(auto response,
               call<wire::ImageStatusResponse>("image_status", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->images->ImageStatus(context, request, out);
               }));
    if (!response.has_image()) return Status::not_found("image \"" + image + "\" is not present");
    return from_wire(response.image());
  }

  Result<std::string> pull_image(const std::string& image, const AuthConfig* auth, const SandboxConfig* sandbox,
                                 std::stop_token stop) override {
    wire::PullImageRequest request;
    request.mutable_image()->set_image(image);
    if (auth != nullptr) to_wire(*auth, request.mutable_auth());
    if (sandbox != nullptr) to_wire(*sandbox, request.mutable_sandbox_config());
    TRY_ASSIGN(auto response, call<wire::PullImageResponse>("pull_image", kPullTimeout, [&](auto* context, auto* out) {
                 std::stop_callback cancel(stop, [context] { context->TryCancel(); });
                 return connection()->images->PullImage(context, request, out);
               }));
    return response.image_ref();
  }

  Status remove_image(const std::string& image) override {
    wire::RemoveImageRequest request;
    request.mutable_image()->set_image(image);
    return call<wire::RemoveImageResponse>(
               "remove_image", kCallTimeout,
               [&](auto* context, auto* out) { return connection()->images->RemoveImage(context, request, out); })
        .status();
  }

  Result<std::vector<FilesystemUsage>> image_filesystems() override {
    TRY_ASSIGN(auto response,
               call<wire::ImageFsInfoResponse>("image_fs_info", kCallTimeout, [&](auto* context, auto* out) {
                 return connection()->images->ImageFsInfo(context, {}, out);
               }));
    std::vector<FilesystemUsage> result;
    for (const wire::FilesystemUsage& usage : response.image_filesystems()) {
      result.push_back({usage.fs_id().mountpoint(), usage.used_bytes().value(), usage.inodes_used().value()});
    }
    return result;
  }

  Status watch_exits(std::stop_token stop, const std::function<void()>& on_open,
                     const std::function<void(const std::string&)>& on_change) override {
    Status status = watch_containerd(stop, on_open, on_change);
    if (!status.is(Reason::kMethodNotAllowed)) return status;
    return watch_cri(stop, on_open, on_change);
  }

 private:
  /// One call: `invoke(context, response)` makes it.
  template <typename Response, typename Invoke>
  Result<Response> call(const char* operation, Duration timeout, Invoke invoke) {
    Response response;
    const auto began = std::chrono::steady_clock::now();
    const Status status = call_within(timeout, [&](grpc::ClientContext* context) {
      const std::stop_callback abandon(connection()->abandoned.get_token(), [context] { context->TryCancel(); });
      return invoke(context, &response);
    });
    if (observer_) observer_(operation, std::chrono::steady_clock::now() - began, status.ok());
    if (status.ok()) return response;
    // containerd 1 gives this answer without a code while it starts.
    return status.message().starts_with("server is not initialized yet") ? Status::unavailable(status.message())
                                                                         : status;
  }

  /// Waits for ExecSync, for as long as the runtime stalls. containerd also withholds its answer after a timeout while
  /// a child of the command holds the output open. So a command has timed out too if the runtime has promptly served
  /// other calls for that container before and after a whole timeout.
  grpc::Status await_command(grpc::ClientContext& context, const wire::ExecSyncRequest& request,
                             wire::ExecSyncResponse& response, const std::stop_token& stop, bool& has_stalled) {
    const std::stop_callback cancel(stop, [&] { context.TryCancel(); });
    grpc::CompletionQueue queue;
    grpc::Status status;
    const auto pending = connection()->runtime->AsyncExecSync(&context, request, &queue);
    pending->Finish(&response, &status, &status);
    void* tag = nullptr;
    bool ok = false;
    int prompt_answers = 0;
    const auto ends_in_time = [&] {
      const std::chrono::system_clock::time_point until =
          std::chrono::system_clock::now() + Duration(Seconds(request.timeout()) + kExecMargin);
      return queue.AsyncNext(&tag, &ok, until) != grpc::CompletionQueue::TIMEOUT;
    };
    while (request.timeout() > 0 && prompt_answers < 2 && !ends_in_time()) {
      prompt_answers = executes_promptly(request.container_id(), stop) ? prompt_answers + 1 : 0;
      has_stalled = has_stalled || prompt_answers == 0;
    }
    if (prompt_answers == 2) context.TryCancel();
    queue.Shutdown();
    while (queue.Next(&tag, &ok)) {
    }
    if (status.error_code() != grpc::StatusCode::CANCELLED) return status;
    return {prompt_answers == 2 ? grpc::StatusCode::DEADLINE_EXCEEDED : grpc::StatusCode::UNAVAILABLE,
            status.error_message()};
  }

  /// Asks for a program that cannot exist. The refusal has passed the runtime, its disk, the shim and runc.
  bool executes_promptly(const std::string& id, const std::stop_token& stop) {
    wire::ExecSyncRequest request;
    request.set_container_id(id);
    request.add_cmd("/dev/null/trireme-checks-the-runtime");
    wire::ExecSyncResponse response;
    const auto began = std::chrono::steady_clock::now();
    const Status status = call_within(kCallTimeout, [&](grpc::ClientContext* context) {
      const std::stop_callback cancel(stop, [context] { context->TryCancel(); });
      return connection()->runtime->ExecSync(context, request, &response);
    });
    return !is_unanswered(status) && std::chrono::steady_clock::now() - began < kPromptExec;
  }

  /// containerd's own event stream, which every version has (CRI's came with 1.7).
  Status watch_containerd(std::stop_token stop, const std::function<void()>& on_open,
                          const std::function<void(const std::string&)>& on_change) {
    const auto used = connection();
    grpc::ClientContext context;
    const std::stop_callback abandon(used->abandoned.get_token(), [&] { context.TryCancel(); });
    std::stop_callback cancel(stop, [&] { context.TryCancel(); });
    events::SubscribeRequest request;
    request.add_filters("namespace==k8s.io,topic==\"/tasks/exit\"");
    request.add_filters("namespace==k8s.io,topic==\"/tasks/oom\"");
    auto stream = used->exits->Subscribe(&context, request);
    on_open();
    events::Envelope envelope;
    while (stream->Read(&envelope)) {
      if (const auto id = ended_task(envelope)) on_change(*id);
    }
    return stream_end(stream->Finish(), stop);
  }

  Status watch_cri(std::stop_token stop, const std::function<void()>& on_open,
                   const std::function<void(const std::string&)>& on_change) {
    const auto used = connection();
    grpc::ClientContext context;
    const std::stop_callback abandon(used->abandoned.get_token(), [&] { context.TryCancel(); });
    std::stop_callback cancel(stop, [&] { context.TryCancel(); });
    auto stream = used->runtime->GetContainerEvents(&context, {});
    on_open();
    wire::ContainerEventResponse event;
    while (stream->Read(&event)) {
      if (event.container_event_type() == wire::CONTAINER_STOPPED_EVENT) on_change(event.container_id());
    }
    return stream_end(stream->Finish(), stop);
  }

  template <typename Request>
  static void set_streams(const StreamOptions& streams, Request& request) {
    request.set_stdin(streams.in);
    request.set_stdout(streams.out);
    request.set_stderr(streams.err);
    request.set_tty(streams.tty);
  }

  static Status stream_end(const grpc::Status& status, const std::stop_token& stop) {
    return stop.stop_requested() ? Status() : status_of(status);
  }

  std::shared_ptr<RuntimeConnection> connection() const {
    const std::lock_guard lock(mutex_);
    return connection_;
  }

  const std::string endpoint_;
  const CallObserver observer_;
  mutable std::mutex mutex_;  ///< Guards `connection_`.
  std::shared_ptr<RuntimeConnection> connection_;
};

}  // namespace

std::shared_ptr<Runtime> grpc_runtime(const std::string& endpoint, CallObserver observer) {
  return std::make_shared<GrpcRuntime>(endpoint, std::move(observer));
}

}  // namespace trireme::kubelet::cri
