#pragma once

#include <memory>
#include <string>
#include <vector>

#include "apiserver/authz/authz.h"
#include "cel/setting.h"

namespace trireme::apiserver::authz {

struct WebhookSettings {
  std::string kubeconfig_file;
  std::string version = "v1beta1";
  Duration timeout = std::chrono::seconds(30);
  Duration authorized_ttl = std::chrono::minutes(5);
  Duration unauthorized_ttl = std::chrono::seconds(30);
  bool denies_on_failure = false;
  std::vector<cel::Setting> conditions;  ///< About `request`; the webhook is asked when all hold.
};

/// Asks a webhook by SubjectAccessReviews. https://kubernetes.io/docs/reference/access-authn-authz/webhook/
Result<std::shared_ptr<Authorizer>> webhook_authorizer(WebhookSettings settings, std::shared_ptr<Clock> clock);

/// One authorizer of the server's chain.
struct Mode {
  std::string type;  ///< "Node", "RBAC", "Webhook", …
  WebhookSettings webhook;
};

/// The file --authorization-config.
/// https://kubernetes.io/docs/reference/access-authn-authz/authorization/#using-configuration-file-for-authorization
Result<std::vector<Mode>> read_modes(const std::string& file);

}  // namespace trireme::apiserver::authz
