#include "cluster/node_runtime.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>

#include "base/wait_until.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/images/image_gc.h"
#include "linux/file.h"

namespace trireme::cluster {

Result<NodeRuntime> NodeRuntime::of(const State& state, const NodeSpec& node) {
  NodeRuntime runtime;
  // The folder's own path may be too long for a socket's address.
  runtime.folder_ = Descriptor(::open(state.data_folder(node).containerd_folder().c_str(), O_PATH | O_CLOEXEC));
  const std::string socket = fmt::format("/proc/{}/fd/{}/containerd.sock", ::getpid(), runtime.folder_.get());
  if (!linux::exists(socket)) return Status::not_found(node.name + " has no containerd of its own");
  runtime.endpoint_ = "unix://" + socket;
  runtime.runtime_ = kubelet::cri::grpc_runtime(runtime.endpoint_);
  return runtime;
}

Status NodeRuntime::untag(const std::string& image) const {
  TRY(kubelet::run_ctr(endpoint_, "images", {"rm", image}).status());
  // containerd's CRI part learns of that by an event.
  if (wait_until([&] { return !runtime_->image_status(image).ok(); }, std::chrono::seconds(30))) return {};
  return Status::timeout("containerd still has the image " + image);
}

Status NodeRuntime::remove_nameless_images() const {
  TRY_ASSIGN(std::vector<kubelet::cri::Image> images, runtime_->list_images());
  TRY_ASSIGN(const auto containers, runtime_->list_containers({}));
  kubelet::ImageAges nameless;
  for (kubelet::cri::Image& image : images) {
    image.pinned = false;
    if (image.repo_tags.empty() && image.repo_digests.empty()) nameless.by_id[image.id] = {};
  }
  for (const std::string& id : kubelet::choose_images(images, containers, nameless, UINT64_MAX, {}, {}))
    TRY(runtime_->remove_image(id));
  return {};
}

}  // namespace trireme::cluster
