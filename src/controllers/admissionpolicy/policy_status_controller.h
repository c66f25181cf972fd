#pragma once

#include <string>

#include "api/types/admissionregistrationv1.h"
#include "controllers/runtime/controller.h"

namespace trireme::controllers {

/// Checks the expressions of each ValidatingAdmissionPolicy against the kinds that it matches, and writes the warnings
/// into its status. Keys are policies.
/// https://kubernetes.io/docs/reference/access-authn-authz/validating-admission-policy/#type-checking
class PolicyStatusController final : public Controller {
 public:
  explicit PolicyStatusController(const ControllerContext& context);
  Result<Outcome> reconcile(const std::string& key) override;

 private:
  client::Informer<api::admissionregistrationv1::ValidatingAdmissionPolicy>& policies_;
};

}  // namespace trireme::controllers
