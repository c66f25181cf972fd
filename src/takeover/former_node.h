#pragma once

#include "base/result.h"
#include "client/client.h"
#include "settings/settings.h"
#include "takeover/former.h"
#include "takeover/report.h"

/// The containers, images and packet rules of the former installation. Each function can be repeated.
namespace trireme::takeover {

/// Reports a disk that has no room for a second copy of k3s's images.
void check_room_for_images(const Former& former, const config::DataFolder& data, Report& report);
/// Reports files that k3s's containerd does not read, and Trireme's does.
void check_runtime_settings(const Former& former, Report& report);
/// Copies the images of k3s's running containerd into Trireme's. One that cannot be copied is named in a warning.
Status copy_images(const Former& former, const node::NodeSettings& node);

/// Stops kubeadm's control plane: etcd last, so that it has every write. Its kubelet must be stopped.
Status stop_control_plane_pods(const Former& former);
/// Stops the pods (node/pod_shutdown.h), and leaves mounts and packet rules as a reboot would.
Status stop_former_pods(const Former& former, const client::Client& cluster, const config::DataFolder& data);
/// Stops the pods of Trireme's stopped node in the same way, which a reset does not.
Status stop_own_pods(const settings::Settings& settings, const std::vector<api::corev1::Pod>& pods);
/// Ends Trireme's own containerd, which may outlast the process that has started it.
void stop_own_containerd(const config::DataFolder& data);

}  // namespace trireme::takeover
