#pragma once

#include <string>
#include <string_view>

#include "api/types/corev1.h"
#include "api/types/storagev1.h"
#include "base/result.h"

/// The contract between the provisioner of directories on nodes and the kubelets that make and delete them.
///
/// A node tells by an annotation where its directories stand. A volume's directory is made by the kubelet when it is
/// first mounted. To delete it, the provisioner sets an annotation of the volume's name on the node; the node removes
/// the directory, if the volume is still to be deleted, and answers by changing the value. So a node writes nothing but
/// its own Node object.
namespace trireme::api {

inline constexpr std::string_view kLocalPathProvisioner = "trireme.io/local-path";
inline constexpr std::string_view kLocalPathClass = "local-path";
/// What the built-in class calls its provisioner. k3s' class and Rancher's published manifest say the same, so that
/// both can be applied; a class cannot change its provisioner.
inline constexpr std::string_view kSharedLocalPathProvisioner = "rancher.io/local-path";
/// On a class with the shared name: Trireme makes its volumes. Without it another program does. `kubectl apply` of
/// Rancher's manifest removes it from the built-in class.
inline constexpr std::string_view kLocalPathBuiltIn = "local-path.trireme.io/built-in";
/// On a volume: the node it lives on.
inline constexpr std::string_view kLocalPathNode = "local-path.trireme.io/node";
/// On a volume, until its node has restored it (offsite/record.h). No pod can mount it meanwhile.
inline constexpr std::string_view kLocalPathRestore = "backup.trireme.io/restore";
/// On a node: it copies and restores its volumes. A node of an earlier release does not, nor does a bare kubelet.
inline constexpr std::string_view kLocalPathCopier = "backup.trireme.io/copies-volumes";
/// On a node: the absolute folder below which its directories stand.
inline constexpr std::string_view kLocalPathRoot = "local-path.trireme.io/root";
/// On a node, with the volume's name behind it: the name of the directory to remove, then `kLocalPathRemoved`.
inline constexpr std::string_view kLocalPathRemoval = "remove.local-path.trireme.io/";
inline constexpr std::string_view kLocalPathRemoved = "removed";

/// A file beneath the mount point of the directories' disk, so it is visible only while that disk is not mounted.
inline constexpr std::string_view kLocalPathDiskNote = ".disk-is-missing";

/// The program that makes the volumes of a class: what its claims are annotated with.
std::string provisioner_of(const storagev1::StorageClass& storage_class);

/// The directory's name: "<volume>_<namespace>_<claim>", cut to what a file name may be long.
std::string local_path_directory(std::string_view volume, std::string_view ns, std::string_view claim);
/// The last part of the volume's path when it is a directory of the provisioner's; empty for other volumes.
std::string local_path_directory(const corev1::PersistentVolume& volume);
/// Nobody uses the volume any more, and its policy says that the data goes with it.
bool is_given_up(const corev1::PersistentVolume& volume);
/// A single name, which cannot lead out of a folder.
bool is_plain_name(std::string_view name);

}  // namespace trireme::api
