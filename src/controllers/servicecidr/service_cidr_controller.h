#pragma once

#include <string>

#include "api/types/networkingv1.h"
#include "controllers/runtime/controller.h"

namespace trireme::controllers {

/// Marks ServiceCIDRs as ready, and keeps a deleted one while a service has an address that no other range covers.
/// Keys are ServiceCIDRs. https://kubernetes.io/docs/tasks/network/extend-service-ip-ranges/
class ServiceCidrController final : public Controller {
 public:
  explicit ServiceCidrController(const ControllerContext& context);
  Result<Outcome> reconcile(const std::string& key) override;

 private:
  using ServiceCidr = api::networkingv1::ServiceCIDR;
  void enqueue_deleted();
  bool is_needed(const ServiceCidr& object) const;
  Status set_ready(ServiceCidr object, bool ready);

  client::Informer<ServiceCidr>& ranges_;
  client::Informer<api::networkingv1::IPAddress>& addresses_;
};

}  // namespace trireme::controllers
