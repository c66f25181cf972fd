#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "kubelet/cri/types.h"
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
  /// Whether the registry has to be asked. `pod_logins` gives those of the pod's secrets; it is called only if needed.
  bool is_needed(const ImageName& name, const std::string& image_id,
                 const std::function<std::vector<cri::AuthConfig>()>& pod_logins) const;
  /// Records that the registry has accepted `pod_login`. Null means the node's own login or none, so every pod may use
  /// the image. The image does not count as preloaded from now on, also after a restart.
  Status note_pulled(const ImageName& name, const std::string& image_id, const cri::AuthConfig* pod_login) const;
};

}  // namespace trireme::kubelet
