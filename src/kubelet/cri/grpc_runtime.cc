#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <mutex>
#include <type_traits>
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
using RuntimeStub = wire::RuntimeService::Stub;
using ImageStub = wire::ImageService::Stub;

constexpr Seconds kCallTimeout{120};  // upstream's --runtime-request-timeout
constexpr minutes kPullTimeout{60};   // a pull without progress is the runtime's to notice
constexpr Seconds kStopMargin{60};    // on top of a container's grace period
constexpr Seconds kExecMargin{1};     // on top of a command's timeout
constexpr Seconds kPromptExec{2};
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

  template <typename Stub>
  Stub& stub() const {
    if constexpr (std::is_same_v<Stub, ImageStub>) {
      return *images;
    } else {
      return *runtime;
    }
  }

  const std::shared_ptr<grpc::Channel> channel;
  const std::unique_ptr<RuntimeStub> runtime = wire::RuntimeService::NewStub(channel);
  const std::unique_ptr<ImageStub> images = wire::ImageService::NewStub(channel);
  const std::unique_ptr<events::Events::Stub> exits = events::Events::NewStub(channel);
  std::stop_source abandoned;  ///< Cancels its calls and streams.
};

/// While it exists, `stop` and the abandonment of the connection cancel the call or stream of `context`.
class Cancellation {
 public:
  Cancellation(grpc::ClientContext& context, const RuntimeConnection& over, const std::stop_token& stop)
      : abandoned_(over.abandoned.get_token(), Cancel{&context}), stopped_(stop, Cancel{&context}) {}

 private:
  struct Cancel {
    void operator()() const { context->TryCancel(); }
    grpc::ClientContext* context;
  };
  std::stop_callback<Cancel> abandoned_;
  std::stop_callback<Cancel> stopped_;
};

class GrpcRuntime final : public Runtime {
 public:
  GrpcRuntime(const std::string& endpoint, CallObserver observer, Duration silent_after)
      : endpoint_(endpoint),
        observer_(std::move(observer)),
        silent_after_(silent_after),
        connection_(std::make_shared<RuntimeConnection>(endpoint)) {}

  Result<VersionInfo> version() override {
    wire::VersionRequest request;
    request.set_version("v1");
    TRY_ASSIGN(auto response, call("version", kCallTimeout, &RuntimeStub::Version, request));
    return VersionInfo{response.runtime_name(), response.runtime_version()};
  }

  Result<std::vector<RuntimeCondition>> status() override {
    const auto ask = [this](RuntimeConnection& over, Duration timeout, bool awaits_connection = false) {
      return call_over<wire::StatusResponse>(over, "status", timeout, {}, [&](auto* context, auto* out) {
        context->set_wait_for_ready(awaits_connection);
        return over.runtime->Status(context, {}, out);
      });
    };
    const auto used = connection();
    auto answer = ask(*used, silent_after_);
    if (answer.status().is(Reason::kTimeout)) {
      // A connection is given up only if it stays silent between two answers on a new one, as behind a hung proxy.
      const auto fresh = std::make_shared<RuntimeConnection>(endpoint_);
      answer = ask(*fresh, kCallTimeout, /*awaits_connection=*/true);
      if (answer.ok() && ask(*used, silent_after_).status().is(Reason::kTimeout) && ask(*fresh, kPromptExec).ok()) {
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
    TRY_ASSIGN(auto status, call("status", kCallTimeout, &RuntimeStub::Status, request));
    RuntimeFeatures features = from_wire(status);
    const auto config = call("runtime_config", kCallTimeout, &RuntimeStub::RuntimeConfig, {});
    if (config.ok() && config->has_linux()) features.systemd_cgroups = config->linux().cgroup_driver() == wire::SYSTEMD;
    return features;
  }

  Status set_pod_cidr(const std::string& ranges) override {
    wire::UpdateRuntimeConfigRequest request;
    request.mutable_runtime_config()->mutable_network_config()->set_pod_cidr(ranges);
    return call("update_runtime_config", kCallTimeout, &RuntimeStub::UpdateRuntimeConfig, request).status();
  }

  Status checkpoint_container(const std::string& id, const std::string& file, Seconds timeout) override {
    wire::CheckpointContainerRequest request;
    request.set_container_id(id);
    request.set_location(file);
    request.set_timeout(timeout.count());
    return call("checkpoint_container", timeout.count() > 0 ? timeout : kCallTimeout, &RuntimeStub::CheckpointContainer,
                request)
        .status();
  }

  Result<std::string> run_sandbox(const SandboxConfig& config) override {
    wire::RunPodSandboxRequest request;
    to_wire(config, request.mutable_config());
    request.set_runtime_handler(config.runtime_handler);
    TRY_ASSIGN(auto response, call("run_podsandbox", 2 * kCallTimeout, &RuntimeStub::RunPodSandbox, request));
    return response.pod_sandbox_id();
  }

  Status stop_sandbox(const std::string& id) override {
    wire::StopPodSandboxRequest request;
    request.set_pod_sandbox_id(id);
    return call("stop_podsandbox", kCallTimeout, &RuntimeStub::StopPodSandbox, request).status();
  }

  Status remove_sandbox(const std::string& id) override {
    wire::RemovePodSandboxRequest request;
    request.set_pod_sandbox_id(id);
    return call("remove_podsandbox", kCallTimeout, &RuntimeStub::RemovePodSandbox, request).status();
  }

  Result<SandboxStatus> sandbox_status(const std::string& id) override {
    wire::PodSandboxStatusRequest request;
    request.set_pod_sandbox_id(id);
    TRY_ASSIGN(auto response, call("podsandbox_status", kCallTimeout, &RuntimeStub::PodSandboxStatus, request));
    return from_wire(response.status());
  }

  Result<std::vector<Sandbox>> list_sandboxes(const SandboxFilter& filter) override {
    wire::ListPodSandboxRequest request;
    request.mutable_filter()->set_id(filter.id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response, call("list_podsandbox", kCallTimeout, &RuntimeStub::ListPodSandbox, request));
    return plain_list<Sandbox>(response.items());
  }

  Result<std::string> create_container(const std::string& sandbox_id, const ContainerConfig& config,
                                       const SandboxConfig& sandbox) override {
    wire::CreateContainerRequest request;
    request.set_pod_sandbox_id(sandbox_id);
    to_wire(config, request.mutable_config());
    to_wire(sandbox, request.mutable_sandbox_config());
    TRY_ASSIGN(auto response, call("create_container", kCallTimeout, &RuntimeStub::CreateContainer, request));
    return response.container_id();
  }

  Status start_container(const std::string& id) override {
    wire::StartContainerRequest request;
    request.set_container_id(id);
    return call("start_container", kCallTimeout, &RuntimeStub::StartContainer, request).status();
  }

  Status stop_container(const std::string& id, Seconds grace, std::stop_token stop) override {
    wire::StopContainerRequest request;
    request.set_container_id(id);
    request.set_timeout(grace.count());
    return call("stop_container", grace + kStopMargin, &RuntimeStub::StopContainer, request, stop).status();
  }

  Status update_container(const std::string& id, const Resources& resources) override {
    wire::UpdateContainerResourcesRequest request;
    request.set_container_id(id);
    to_wire(resources, request.mutable_linux());
    return call("update_container", kCallTimeout, &RuntimeStub::UpdateContainerResources, request).status();
  }

  Status remove_container(const std::string& id) override {
    wire::RemoveContainerRequest request;
    request.set_container_id(id);
    return call("remove_container", kCallTimeout, &RuntimeStub::RemoveContainer, request).status();
  }

  Result<ContainerStatus> container_status(const std::string& id) override {
    wire::ContainerStatusRequest request;
    request.set_container_id(id);
    TRY_ASSIGN(auto response, call("container_status", kCallTimeout, &RuntimeStub::ContainerStatus, request));
    return from_wire(response.status());
  }

  Result<std::vector<Container>> list_containers(const ContainerFilter& filter) override {
    wire::ListContainersRequest request;
    request.mutable_filter()->set_id(filter.id);
    request.mutable_filter()->set_pod_sandbox_id(filter.sandbox_id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response, call("list_containers", kCallTimeout, &RuntimeStub::ListContainers, request));
    return plain_list<Container>(response.containers());
  }

  Status reopen_log(const std::string& id) override {
    wire::ReopenContainerLogRequest request;
    request.set_container_id(id);
    return call("reopen_container_log", kCallTimeout, &RuntimeStub::ReopenContainerLog, request).status();
  }

  Result<ExecResult> exec_sync(const std::string& id, const std::vector<std::string>& command, Seconds timeout,
                               std::stop_token stop) override {
    wire::ExecSyncRequest request;
    request.set_container_id(id);
    for (const std::string& word : command) request.add_cmd(word);
    request.set_timeout(timeout.count());
    bool has_stalled = false;
    const auto attempt = [&] {
      const auto used = connection();
      return call_over<wire::ExecSyncResponse>(*used, "exec_sync", kNoDeadline, stop, [&](auto* context, auto* out) {
        return await_command(*used, *context, request, *out, stop, has_stalled);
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
    TRY_ASSIGN(auto response, call("exec", kCallTimeout, &RuntimeStub::Exec, request));
    return response.url();
  }

  Result<std::string> attach(const std::string& id, const StreamOptions& streams) override {
    wire::AttachRequest request;
    request.set_container_id(id);
    set_streams(streams, request);
    TRY_ASSIGN(auto response, call("attach", kCallTimeout, &RuntimeStub::Attach, request));
    return response.url();
  }

  Result<std::string> port_forward(const std::string& sandbox_id, const std::vector<int32_t>& ports) override {
    wire::PortForwardRequest request;
    request.set_pod_sandbox_id(sandbox_id);
    for (const int32_t port : ports) request.add_port(port);
    TRY_ASSIGN(auto response, call("port_forward", kCallTimeout, &RuntimeStub::PortForward, request));
    return response.url();
  }

  Result<std::vector<ContainerStats>> container_stats(const ContainerFilter& filter) override {
    wire::ListContainerStatsRequest request;
    request.mutable_filter()->set_id(filter.id);
    request.mutable_filter()->set_pod_sandbox_id(filter.sandbox_id);
    for (const auto& [key, value] : filter.labels) (*request.mutable_filter()->mutable_label_selector())[key] = value;
    TRY_ASSIGN(auto response, call("list_container_stats", kCallTimeout, &RuntimeStub::ListContainerStats, request));
    return from_wire(response);
  }

  Result<std::vector<Image>> list_images() override {
    TRY_ASSIGN(auto response, call("list_images", kCallTimeout, &ImageStub::ListImages, {}));
    return plain_list<Image>(response.images());
  }

  Result<Image> image_status(const std::string& image) override {
    wire::ImageStatusRequest request;
    request.mutable_image()->set_image(image);
    TRY_ASSIGN(auto response, call("image_status", kCallTimeout, &ImageStub::ImageStatus, request));
    if (!response.has_image()) return Status::not_found("image \"" + image + "\" is not present");
    return from_wire(response.image());
  }

  Result<std::string> pull_image(const std::string& image, const AuthConfig* auth, const SandboxConfig* sandbox,
                                 std::stop_token stop) override {
    wire::PullImageRequest request;
    request.mutable_image()->set_image(image);
    if (auth != nullptr) to_wire(*auth, request.mutable_auth());
    if (sandbox != nullptr) to_wire(*sandbox, request.mutable_sandbox_config());
    TRY_ASSIGN(auto response, call("pull_image", kPullTimeout, &ImageStub::PullImage, request, stop));
    return response.image_ref();
  }

  Status remove_image(const std::string& image) override {
    wire::RemoveImageRequest request;
    request.mutable_image()->set_image(image);
    return call("remove_image", kCallTimeout, &ImageStub::RemoveImage, request).status();
  }

  Result<std::vector<FilesystemUsage>> image_filesystems() override {
    TRY_ASSIGN(auto response, call("image_fs_info", kCallTimeout, &ImageStub::ImageFsInfo, {}));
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
  /// Calls `method` over the current connection.
  template <typename Stub, typename Request, typename Response>
  Result<Response> call(const char* operation, Duration timeout,
                        grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                        const std::type_identity_t<Request>& request, const std::stop_token& stop = {}) {
    const auto used = connection();
    return call_over<Response>(*used, operation, timeout, stop, [&](auto* context, auto* out) {
      return (used->stub<Stub>().*method)(context, request, out);
    });
  }

  /// `invoke(context, response)` makes the call, and must use the connection `over`.
  template <typename Response, typename Invoke>
  Result<Response> call_over(const RuntimeConnection& over, const char* operation, Duration timeout,
                             const std::stop_token& stop, Invoke invoke) {
    Response response;
    const auto began = std::chrono::steady_clock::now();
    const Status status = call_within(timeout, [&](grpc::ClientContext* context) {
      const Cancellation cancellation(*context, over, stop);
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
  static grpc::Status await_command(const RuntimeConnection& over, grpc::ClientContext& context,
                                    const wire::ExecSyncRequest& request, wire::ExecSyncResponse& response,
                                    const std::stop_token& stop, bool& has_stalled) {
    grpc::CompletionQueue queue;
    grpc::Status status;
    const auto pending = over.runtime->AsyncExecSync(&context, request, &queue);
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
      prompt_answers = executes_promptly(over, request.container_id(), stop) ? prompt_answers + 1 : 0;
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
  static bool executes_promptly(const RuntimeConnection& over, const std::string& id, const std::stop_token& stop) {
    wire::ExecSyncRequest request;
    request.set_container_id(id);
    request.add_cmd("/dev/null/trireme-checks-the-runtime");
    wire::ExecSyncResponse response;
    const auto began = std::chrono::steady_clock::now();
    const Status status = call_within(kCallTimeout, [&](grpc::ClientContext* context) {
      const Cancellation cancellation(*context, over, stop);
      return over.runtime->ExecSync(context, request, &response);
    });
    return !is_unanswered(status) && std::chrono::steady_clock::now() - began < kPromptExec;
  }

  /// containerd's own event stream, which every version has (CRI's came with 1.7).
  Status watch_containerd(std::stop_token stop, const std::function<void()>& on_open,
                          const std::function<void(const std::string&)>& on_change) {
    const auto used = connection();
    grpc::ClientContext context;
    const Cancellation cancellation(context, *used, stop);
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
    const Cancellation cancellation(context, *used, stop);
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
  const Duration silent_after_;
  mutable std::mutex mutex_;  ///< Guards `connection_`.
  std::shared_ptr<RuntimeConnection> connection_;
};

}  // namespace

std::shared_ptr<Runtime> grpc_runtime(const std::string& endpoint, CallObserver observer, Duration silent_after) {
  return std::make_shared<GrpcRuntime>(endpoint, std::move(observer), silent_after);
}

}  // namespace trireme::kubelet::cri
