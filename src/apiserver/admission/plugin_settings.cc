#include "apiserver/admission/plugin_settings.h"

#include "api/selectors.h"

namespace trireme::apiserver::admission {

using api::ConfigReader;
using api::validation::ErrorList;
using api::validation::Path;

std::vector<EventLimit> read_event_limits(const api::Value& value, const Path& root, ErrorList& errors) {
  ConfigReader reader(value, root, errors);
  reader.read_kind({"eventratelimit.admission.k8s.io/v1alpha1"}, "Configuration");
  std::vector<EventLimit> limits;
  reader.objects("limits", [&](ConfigReader& entry) {
    EventLimit& limit = limits.emplace_back();
    entry.read("type", limit.type);
    entry.read("qps", limit.qps);
    entry.read("burst", limit.burst);
    entry.read("cacheSize", limit.cache_size);
    if (limit.type != "Server" && limit.type != "Namespace" && limit.type != "User" &&
        limit.type != "SourceAndObject") {
      errors.not_supported(entry.at("type"), limit.type, {"Namespace", "Server", "SourceAndObject", "User"});
    }
    if (limit.qps <= 0) errors.invalid(entry.at("qps"), limit.qps, "must be positive");
    if (limit.burst <= 0) errors.invalid(entry.at("burst"), limit.burst, "must be positive");
    if (limit.cache_size < 0) errors.invalid(entry.at("cacheSize"), limit.cache_size, "must not be negative");
  });
  return limits;
}

ImagePolicy read_image_policy(const api::Value& value, const Path& root, ErrorList& errors) {
  ImagePolicy policy;
  ConfigReader(value, root, errors).object("imagePolicy", [&](ConfigReader& reader) {
    const auto read_ttl = [&](const std::string& name, Duration& ttl) {
      int32_t seconds = 0;  // the default; -1 turns the cache off
      reader.read(name, seconds);
      if (seconds != 0) ttl = Seconds(seconds);
    };
    read_ttl("allowTTL", policy.allow_ttl);
    read_ttl("denyTTL", policy.deny_ttl);
    reader.take("retryBackoff");  // A failed call is not repeated.
    reader.read("defaultAllow", policy.default_allow);
    std::string file;
    reader.read("kubeConfigFile", file);
    auto remote = webhook::Remote::from_kubeconfig(file, std::chrono::seconds(30));
    if (!remote.ok()) return errors.invalid(reader.at("kubeConfigFile"), file, remote.status().message());
    policy.remote = std::move(*remote);
  });
  return policy;
}

TolerationPolicy read_toleration_policy(const api::Value& value, const Path& root, ErrorList& errors) {
  ConfigReader reader(value, root, errors);
  reader.read_kind({"podtolerationrestriction.admission.k8s.io/v1alpha1"}, "Configuration");
  TolerationPolicy policy;
  reader.each("default", [&](const api::Value& item, const Path& at) {
    ConfigReader::decode(item, at, errors, policy.defaults.emplace_back());
  });
  reader.each("whitelist", [&](const api::Value& item, const Path& at) {
    ConfigReader::decode(item, at, errors, policy.whitelist.emplace_back());
  });
  return policy;
}

NodeSelectors read_node_selectors(const api::Value& value, const Path& root, ErrorList& errors) {
  ConfigReader reader(value, root, errors);
  const api::Value* given = reader.take("podNodeSelectorPluginConfig");
  NodeSelectors selectors;
  if (given == nullptr || !given->is_object()) return selectors;
  for (const auto& [name, selector] : given->as_object()) {
    selectors[name] = selector.string_or_empty();
    if (const Status parsed = api::LabelSelector::parse(selectors[name]).status(); !parsed.ok()) {
      errors.invalid(reader.at("podNodeSelectorPluginConfig").key(name), selectors[name], parsed.message());
    }
  }
  return selectors;
}

WebhookUsers read_webhook_users(const api::Value& value, const Path& root, ErrorList& errors) {
  ConfigReader reader(value, root, errors);
  if (value.text_at({"kind"}) == "WebhookAdmission") {
    reader.read_kind({"apiserver.config.k8s.io/v1alpha1"}, "WebhookAdmission");
  } else {
    reader.read_kind({"apiserver.config.k8s.io/v1"}, "WebhookAdmissionConfiguration");
  }
  std::string file;
  reader.read("kubeConfigFile", file);
  if (file.empty()) return {};
  auto kubeconfig = client::load_kubeconfig({file});
  for (const auto& [name, user] : kubeconfig.ok() ? kubeconfig->users : WebhookUsers()) {
    if (!user.problem.ok())
      errors.invalid(reader.at("kubeConfigFile"), file, "user " + name + ": " + user.problem.message());
    if (user.token_file.empty() && user.unsupported.empty() && !user.exec) continue;
    errors.invalid(reader.at("kubeConfigFile"), file,
                   "user " + name + " must have a certificate, a token or a password");
  }
  if (kubeconfig.ok() && !kubeconfig->users.empty()) return std::move(kubeconfig->users);
  errors.invalid(reader.at("kubeConfigFile"), file,
                 kubeconfig.ok() ? "the file is missing or names no user" : kubeconfig.status().message());
  return {};
}

}  // namespace trireme::apiserver::admission
