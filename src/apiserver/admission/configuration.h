#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"
#include "apiserver/admission/plugin_settings.h"
#include "apiserver/admission/pod_security/policy.h"
#include "apiserver/api_server.h"
#include "base/result.h"

/// Which admission plugins run, and their settings: the flags --enable-admission-plugins and
/// --disable-admission-plugins, and the file --admission-control-config-file.
/// https://kubernetes.io/docs/reference/config-api/apiserver-config.v1/
namespace trireme::apiserver::admission {

/// A resource that may be consumed only where a quota limits it.
/// https://kubernetes.io/docs/concepts/policy/resource-quotas/#limit-priority-class-consumption-by-default
struct LimitedResource {
  std::string api_group;
  std::string resource;
  /// Substrings of the names of what is consumed ("requests.storage").
  std::vector<std::string> match_contains;
  /// Pods that one of these selects need a quota with the same scope.
  std::vector<api::corev1::ScopedResourceSelectorRequirement> match_scopes;
};

/// As the flags give it.
struct Flags {
  std::vector<std::string> enable;
  std::vector<std::string> disable;
  std::string config_file;  ///< Empty: none.
};

struct Configuration {
  std::set<std::string, std::less<>> disabled;  ///< Names of plugins.
  std::set<std::string, std::less<>> enabled;
  std::vector<LimitedResource> limited_resources;
  pod_security::Settings pod_security;
  std::vector<EventLimit> event_limits;
  ImagePolicy image_policy;
  TolerationPolicy tolerations;
  NodeSelectors node_selectors;
  WebhookUsers mutating_webhook_users;
  WebhookUsers validating_webhook_users;
  bool allow_privileged = true;
  PodConnectors pod_connectors;  ///< For webhooks; see Options.
};

/// Reads the file, and those that it names (relative to its own folder). BadRequest in upstream's words for unknown
/// plugins, and for a plugin that is enabled without the settings that it needs.
Result<Configuration> read_configuration(const Flags& flags);

}  // namespace trireme::apiserver::admission
