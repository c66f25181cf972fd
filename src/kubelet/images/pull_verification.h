#pragma once

#include <functional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/images/image_name.h"

namespace trireme::kubelet {

/// KubeletConfiguration's imagePullCredentialsVerificationPolicy: whether a pod must show the registry its own
/// credentials before it uses an image that is on the node already, perhaps pulled for another tenant. Thread-safe.
/// https://kubernetes.io/docs/concepts/containers/images/#ensureimagepullcredentialverification
struct PullVerification {
  std::string policy;                  ///< Empty: NeverVerify. An unknown one counts as AlwaysVerify.
  std::vector<std::string> allowlist;  ///< Repositories, or prefixes that end with "/*".
  std::string folder;  ///< Has a file for each image that the kubelet has pulled, with a line for each proof.

  bool is_on() const { return !policy.empty() && policy != "NeverVerify"; }
  /// Whether the registry has to be asked. `pull_secrets` gives the pod's secrets; it is called only if needed.
  bool is_needed(const ImageName& name, const cri::Image& image,
                 const std::function<std::vector<api::corev1::Secret>()>& pull_secrets) const;
  /// Writes a marker, and returns its path for `end_pull`. Until then no image of that name but `present_id` counts as
  /// preloaded. `number` tells concurrent pulls apart.
  Result<std::string> begin_pull(const ImageName& name, const std::string& present_id, uint64_t number) const;
  /// Records that the registry has accepted `pod_login`, and which of `secrets` hold it, because a secret keeps its
  /// right when its login is rotated. Null means the node's own login or none, so every pod may use the image.
  Status note_pulled(const ImageName& name, const std::string& image_id, const cri::AuthConfig* pod_login,
                     const std::vector<api::corev1::Secret>& secrets) const;
  void end_pull(const std::string& marker) const;
  /// Records the images of an earlier kubelet's unfinished pulls, without proofs. Call it before the first pull.
  Status recover(cri::Runtime& runtime) const;

 private:
  std::string record_of(const std::string& image_id) const;
  std::string markers() const { return folder + "/unfinished"; }
  bool has_marker(const cri::Image& image) const;
};

}  // namespace trireme::kubelet
