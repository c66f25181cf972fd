#pragma once

#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "controllers/certificates/request_checks.h"
#include "controllers/runtime/controller.h"
#include "controllers/servicelb/balancer_addresses.h"

namespace trireme::controllers {

/// What a node must never be able to speak for.
struct ReservedNames {
  /// DNS names (wildcards too), addresses and CIDR ranges of the API servers and of services.
  std::vector<std::string> names;
  /// Ranges of LoadBalancer addresses.
  std::vector<AddressRange> ranges = {};
};

/// Whether a kubelet may have a serving certificate for the names in `info`. A node chooses its name and writes its own
/// status, so neither proves anything. The only DNS name is that of the Node object, and addresses are those of its
/// status; none may be reserved, be another node's, or lie in the cluster's DNS domain. The failure tells why not.
/// Pure.
Status check_serving_names(const net::CertificateInfo& info, const api::corev1::Node& node,
                           const std::vector<std::shared_ptr<const api::corev1::Node>>& nodes,
                           const ReservedNames& reserved);

/// Approves the serving certificates that kubelets ask for, when the node asks for itself and `check_serving_names`
/// holds. Upstream leaves this signer's approval to people or to an add-on; without it no log of a joined node could be
/// read before somebody ran `kubectl certificate approve`. What does not fit stays undecided: the node's status may
/// follow, and people may decide otherwise. Meanwhile an annotation lets the node ask for less. Such a request is
/// deleted with its Node, or the next machine of that name would get it approved. Keys are names of requests.
/// https://kubernetes.io/docs/reference/access-authn-authz/kubelet-tls-bootstrapping/#certificate-rotation
class ServingApprovingController final : public Controller {
 public:
  explicit ServingApprovingController(const ControllerContext& context);
  Result<Outcome> reconcile(const std::string& key) override;

 private:
  /// NotFound while an API server has not published its names (server_names.h).
  Result<std::vector<std::string>> server_names();
  /// Of the Services, only those that may have one of the names or addresses in `info`.
  Result<ReservedNames> reserved_names(const net::CertificateInfo& info);
  /// Tells the node which addresses to leave out, if the rest of the request would be approved.
  Status note_refused_addresses(const api::certificatesv1::CertificateSigningRequest& request,
                                const net::CertificateInfo& info, const api::corev1::Node& node,
                                const ReservedNames& reserved);
  Status delete_request(const api::certificatesv1::CertificateSigningRequest& request);
  void enqueue_waiting();

  client::Informer<api::certificatesv1::CertificateSigningRequest>& requests_;
  const client::Subset<api::certificatesv1::CertificateSigningRequest> waiting_;
  client::Informer<api::corev1::Node>& nodes_;
  client::Informer<api::corev1::Service>& services_;
};

}  // namespace trireme::controllers
