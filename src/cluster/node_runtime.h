#pragma once

#include <memory>
#include <string>

#include "cluster/folder.h"
#include "kubelet/cri/runtime.h"

namespace trireme::cluster {

/// A running node's containerd, reached from the host.
class NodeRuntime {
 public:
  /// NotFound if the node runs no containerd of its own.
  static Result<NodeRuntime> of(const State& state, const NodeSpec& node);

  /// Removes one name of an image. Containers that use the image keep running.
  Status untag(const std::string& image) const;
  /// Removes the images that have lost their names, unless a container uses them.
  Status remove_nameless_images() const;

 private:
  Descriptor folder_;
  std::string endpoint_;
  std::shared_ptr<kubelet::cri::Runtime> runtime_;
};

}  // namespace trireme::cluster
