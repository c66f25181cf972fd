#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/folder.h"

/// Local images. A cluster keeps their archives, and each node has hard links to them in its folder of images. So a
/// node that is added or started later has them, too, and no kubelet asks a registry for them.
namespace trireme::cluster {

/// `source` is an archive, "-" for one on the standard input, or the name of an image of Docker or podman. Returns the
/// names of the images once every running node has them. The caller holds the cluster's lock.
Result<std::vector<std::string>> load_images(const Folder& folder, const Spec& spec, const std::string& source);

Status link_loaded_images(const State& state, const NodeSpec& node);
/// Prints a warning for an archive that the node could not import.
void await_loaded_images(const Folder& folder, const NodeSpec& node);

}  // namespace trireme::cluster
