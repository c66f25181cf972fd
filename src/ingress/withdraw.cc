#include "ingress/withdraw.h"

#include "api/ingress_guards.h"
#include "api/types/networkingv1.h"
#include "ingress/plan.h"

namespace trireme::ingress {

Status withdraw(client::Client client) {
  namespace networking = api::networkingv1;
  TRY_ASSIGN(auto listed, (client.list<networking::IngressClass, networking::IngressClassList>("")));
  std::vector<std::shared_ptr<const networking::IngressClass>> classes;
  bool has_own = false;
  for (networking::IngressClass& each : listed.items) {
    has_own = has_own || (each.metadata.name == kClassName && each.spec.controller == api::kOwnIngressController);
    classes.push_back(std::make_shared<const networking::IngressClass>(std::move(each)));
  }
  if (!has_own) return {};
  TRY_ASSIGN(auto ingresses, (client.list<networking::Ingress, networking::IngressList>("")));
  for (networking::Ingress& each : ingresses.items) {
    if (!is_ours(each, classes) || each.status.load_balancer.ingress.empty()) continue;
    each.status = {};
    TRY(client.update_status(each).status());
  }
  return client.remove<networking::IngressClass>("", kClassName);
}

}  // namespace trireme::ingress
