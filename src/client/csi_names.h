#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "api/types/corev1.h"
#include "net/digest.h"

/// Names by which the attach-detach controller and the kubelet refer to the same CSI volume.
namespace trireme::client {

/// "csi-" and a hash over handle, driver and node: the name that upstream gives a VolumeAttachment.
inline std::string attachment_name(std::string_view handle, std::string_view driver, std::string_view node) {
  return "csi-" + net::sha256_hex(fmt::format("{}{}{}", handle, driver, node));
}

/// "kubernetes.io/csi/<driver>^<handle>": the volume's name in a node's status.
inline std::string unique_volume_name(const api::corev1::CSIPersistentVolumeSource& source) {
  return fmt::format("kubernetes.io/csi/{}^{}", source.driver, source.volume_handle);
}

}  // namespace trireme::client
