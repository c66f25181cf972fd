#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/config_reader.h"
#include "api/types/corev1.h"
#include "apiserver/webhook/remote.h"
#include "client/kubeconfig.h"

namespace trireme::apiserver::admission {

/// One limit of EventRateLimit.
struct EventLimit {
  std::string type;  ///< Server, Namespace, User or SourceAndObject.
  int32_t qps = 0;
  int32_t burst = 0;
  int32_t cache_size = 0;  ///< Buckets that are kept; 0: 4096.
};

struct ImagePolicy {
  std::optional<webhook::Remote> remote;
  Duration allow_ttl = std::chrono::minutes(5);
  Duration deny_ttl = std::chrono::seconds(30);
  bool default_allow = false;
};

/// Of PodTolerationRestriction, for namespaces without annotations.
struct TolerationPolicy {
  std::vector<api::corev1::Toleration> defaults;
  std::vector<api::corev1::Toleration> whitelist;
};

/// Of PodNodeSelector: "clusterDefaultNodeSelector", and the labels that pods may select by namespace.
using NodeSelectors = std::map<std::string, std::string>;

/// The credentials for admission webhooks, by host: "NAME.NAMESPACE.svc", "*.example.com" or "*".
using WebhookUsers = std::map<std::string, client::KubeconfigUser>;

/// The plugins' parts of the file --admission-control-config-file. Problems are added to `errors`.
std::vector<EventLimit> read_event_limits(const api::Value& value, const api::validation::Path& root,
                                          api::validation::ErrorList& errors);
ImagePolicy read_image_policy(const api::Value& value, const api::validation::Path& root,
                              api::validation::ErrorList& errors);
TolerationPolicy read_toleration_policy(const api::Value& value, const api::validation::Path& root,
                                        api::validation::ErrorList& errors);
NodeSelectors read_node_selectors(const api::Value& value, const api::validation::Path& root,
                                  api::validation::ErrorList& errors);
WebhookUsers read_webhook_users(const api::Value& value, const api::validation::Path& root,
                                api::validation::ErrorList& errors);

}  // namespace trireme::apiserver::admission
