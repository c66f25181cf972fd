#pragma once

#include <string>

#include "base/result.h"
#include "node/settings.h"

/// The folders and files of the machine in which add-ons and tools expect CNI and containerd.
namespace trireme::node {

inline constexpr const char* kUsualCniPrograms = "/opt/cni/bin";
inline constexpr const char* kOwnConflist = "10-trireme.conflist";
inline constexpr const char* kUsualDropInFolder = "/etc/containerd/conf.d";

/// If the installation `uses_usual_places`: records that, links the packaged CNI plugins into /opt/cni/bin, and writes
/// /etc/crictl.yaml. Files that exist stay as they are. Must precede everything else of a node's start.
Status claim_usual_places(const NodeSettings& node);
/// Removes what that and the overlay have put there.
Status release_usual_places(const config::DataFolder& data);

/// Where containerd looks for the CNI plugins' programs. NotFound when they are not installed.
Result<std::string> cni_programs_of(const NodeSettings& node);

}  // namespace trireme::node
