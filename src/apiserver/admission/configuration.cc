#include "apiserver/admission/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iterator>

#include "api/config_reader.h"
#include "api/validation/meta.h"
#include "api/yaml.h"
#include "base/text.h"
#include "base/whole_file.h"

namespace trireme::apiserver::admission {
namespace {

using api::ConfigReader;
using api::Value;
using api::corev1::ScopedResourceSelectorRequirement;
using api::validation::ErrorList;
using api::validation::Path;

/// Every plugin of upstream's, and whether it can be switched off here.
enum class Support { kSwitched, kAlways };
struct Known {
  std::string_view name;
  Support support;
};
constexpr Known kKnown[] = {
    {"AlwaysAdmit", Support::kSwitched},
    {"AlwaysDeny", Support::kSwitched},
    {"AlwaysPullImages", Support::kSwitched},
    {"CertificateApproval", Support::kSwitched},
    {"CertificateSigning", Support::kSwitched},
    {"CertificateSubjectRestriction", Support::kSwitched},
    {"ClusterTrustBundleAttest", Support::kSwitched},  // Its resource is not served.
    {"DefaultIngressClass", Support::kSwitched},
    {"DefaultStorageClass", Support::kSwitched},
    {"DefaultTolerationSeconds", Support::kSwitched},
    {"DenyServiceExternalIPs", Support::kSwitched},
    {"EventRateLimit", Support::kSwitched},
    {"ExtendedResourceToleration", Support::kSwitched},
    {"ImagePolicyWebhook", Support::kSwitched},
    {"JobValidation", Support::kSwitched},  // For pod groups, which are not served.
    {"LimitPodHardAntiAffinityTopology", Support::kSwitched},
    {"LimitRanger", Support::kSwitched},
    {"MutatingAdmissionPolicy", Support::kSwitched},
    {"MutatingAdmissionWebhook", Support::kSwitched},
    {"NamespaceAutoProvision", Support::kSwitched},
    {"NamespaceExists", Support::kAlways},
    {"NamespaceLifecycle", Support::kAlways},
    {"NodeDeclaredFeatureValidator", Support::kSwitched},
    {"NodeRestriction", Support::kSwitched},
    {"OwnerReferencesPermissionEnforcement", Support::kSwitched},
    {"PersistentVolumeClaimResize", Support::kSwitched},
    {"PodGroupProtection", Support::kSwitched},      // Its resource is not served.
    {"PodGroupWorkloadExists", Support::kSwitched},  // Likewise.
    {"PodNodeSelector", Support::kSwitched},
    {"PodResizeValidator", Support::kSwitched},
    {"PodSecurity", Support::kSwitched},
    {"PodTolerationRestriction", Support::kSwitched},
    {"PodTopologyLabels", Support::kSwitched},
    {"Priority", Support::kSwitched},
    {"ResourceQuota", Support::kSwitched},
    {"RuntimeClass", Support::kSwitched},
    {"ServiceAccount", Support::kSwitched},
    {"StorageObjectInUseProtection", Support::kSwitched},
    {"TaintNodesByCondition", Support::kSwitched},
    {"ValidatingAdmissionPolicy", Support::kSwitched},
    {"ValidatingAdmissionWebhook", Support::kSwitched},
};

const Known* find(std::string_view name) {
  const auto* found = std::ranges::find(kKnown, name, &Known::name);
  return found == std::end(kKnown) ? nullptr : found;
}

Result<std::set<std::string, std::less<>>> disabled_by(const Flags& flags) {
  for (const std::string& name : flags.enable) {
    const Known* plugin = find(name);
    if (!plugin) return Status::bad_request(fmt::format("enable-admission-plugins plugin \"{}\" is unknown", name));
  }
  std::set<std::string, std::less<>> disabled;
  std::set<std::string> both;
  for (const std::string& name : flags.disable) {
    const Known* plugin = find(name);
    if (!plugin) return Status::bad_request(fmt::format("disable-admission-plugins plugin \"{}\" is unknown", name));
    if (std::ranges::find(flags.enable, name) != flags.enable.end()) both.insert(name);
    if (plugin->support == Support::kAlways) {
      return Status::bad_request(
          fmt::format("disable-admission-plugins plugin \"{}\" is always on in this server", name));
    }
    disabled.insert(name);
  }
  if (!both.empty()) {
    return Status::bad_request(fmt::format("[{}] in enable-admission-plugins and disable-admission-plugins overlapped",
                                           join_texts(both, " ")));
  }
  return disabled;
}

Result<std::string> read_file(const std::string& path, std::string_view what) {
  if (auto text = read_whole_file(path); text.ok()) return text;
  return Status::bad_request(fmt::format("unable to read {} from \"{}\" [{}]", what, path, std::strerror(errno)));
}

std::vector<LimitedResource> read_limited(const Value& value, const Path& root, ErrorList& errors) {
  ConfigReader reader(value, root, errors);
  std::string version;
  if (const Value* given = reader.take("apiVersion"); given != nullptr) version = given->string_or_empty();
  if (version.starts_with("resourcequota.admission.k8s.io/")) {
    reader.read_kind({"resourcequota.admission.k8s.io/v1beta1", "resourcequota.admission.k8s.io/v1alpha1"},
                     "Configuration");
  } else {
    reader.read_kind({"apiserver.config.k8s.io/v1"}, "ResourceQuotaConfiguration");
  }
  std::vector<LimitedResource> out;
  reader.each("limitedResources", [&](const Value& item, const Path& path) {
    ConfigReader limited(item, path, errors);
    LimitedResource& into = out.emplace_back();
    limited.read("apiGroup", into.api_group);
    limited.read("resource", into.resource);
    if (into.resource.empty()) errors.required(path.child("resource"));
    limited.read("matchContains", into.match_contains);
    limited.each("matchScopes", [&](const Value& scope, const Path& at) {
      ConfigReader::decode(scope, at, errors, into.match_scopes.emplace_back());
    });
  });
  return out;
}

/// Names in a list of exemptions; `problems` says what is wrong with one.
template <typename Problems>
void check_exemptions(const std::vector<std::string>& names, const Path& at, ErrorList& errors, Problems problems) {
  std::set<std::string_view> seen;
  for (size_t i = 0; i < names.size(); ++i) {
    const std::vector<std::string> wrong = problems(names[i]);
    if (!wrong.empty()) {
      errors.invalid(at.index(i), names[i], join_texts(wrong, ", "));
    } else if (!seen.insert(names[i]).second) {
      errors.duplicate(at.index(i), names[i]);
    }
  }
}

pod_security::Settings read_pod_security(const Value& value, const Path& root, ErrorList& errors) {
  using api::validation::NameRule;
  pod_security::Settings out;
  ConfigReader reader(value, root, errors);
  reader.read_kind({"pod-security.admission.config.k8s.io/v1", "pod-security.admission.config.k8s.io/v1beta1",
                    "pod-security.admission.config.k8s.io/v1alpha1"},
                   "PodSecurityConfiguration");
  reader.object("defaults", [&](ConfigReader& defaults) {
    const auto mode = [&](const std::string& name, pod_security::Standard& into) {
      std::string level;
      std::string version;
      defaults.read(name, level);
      defaults.read(name + "-version", version);
      if (!level.empty()) pod_security::read_level(level, defaults.at(name), into.level, errors);
      if (!version.empty()) pod_security::read_version(version, defaults.at(name + "-version"), into.minor, errors);
    };
    mode("enforce", out.defaults.enforce);
    mode("audit", out.defaults.audit);
    mode("warn", out.defaults.warn);
  });
  reader.object("exemptions", [&](ConfigReader& exemptions) {
    exemptions.read("usernames", out.exempt_users);
    exemptions.read("namespaces", out.exempt_namespaces);
    exemptions.read("runtimeClasses", out.exempt_runtime_classes);
    check_exemptions(out.exempt_namespaces, exemptions.at("namespaces"), errors,
                     [](const std::string& name) { return api::validation::name_problems(NameRule::kLabel, name); });
    check_exemptions(out.exempt_runtime_classes, exemptions.at("runtimeClasses"), errors, [](const std::string& name) {
      return api::validation::name_problems(NameRule::kSubdomain, name);
    });
    check_exemptions(out.exempt_users, exemptions.at("usernames"), errors, [](const std::string& name) {
      return name.empty() ? std::vector<std::string>{"username must not be empty"} : std::vector<std::string>();
    });
  });
  return out;
}

/// A plugin's configuration from text that holds nothing else.
template <typename Part>
Result<Part> parse(std::string_view text, Part (*read)(const Value&, const Path&, ErrorList&)) {
  TRY_ASSIGN(const Value value, api::parse_yaml(text));
  ErrorList errors;
  Part out = read(value, Path(), errors);
  TRY(api::config_status(errors));
  return out;
}

/// A plugin's part of the file, whether it stands there or in a file of its own.
Status read_plugin(const Value& item, const Path& path, const std::string& folder, ErrorList& errors,
                   Configuration& into) {
  ConfigReader plugin(item, path, errors);
  std::string name;
  std::string file;
  plugin.read("name", name);
  plugin.read("path", file);
  const Value* nested = plugin.take("configuration");
  const Known* known = find(name);
  if (!known) return Status::bad_request(fmt::format("admission plugin \"{}\" is unknown", name));
  if (!nested && file.empty()) return {};
  // Of both, upstream takes what is nested.
  const auto take = [&]<typename Part>(Part& into_part, Part (*read)(const Value&, const Path&, ErrorList&)) -> Status {
    if (nested) {
      into_part = read(*nested, path.child("configuration"), errors);
      return {};
    }
    const std::string full = (std::filesystem::path(folder) / file).string();
    TRY_ASSIGN(const std::string text, read_file(full, "the configuration of admission plugin " + name));
    auto parsed = parse(text, read);
    if (!parsed.ok()) return parsed.status().with_context(full);
    into_part = std::move(*parsed);
    return {};
  };
  if (name == "ResourceQuota") return take(into.limited_resources, read_limited);
  if (name == "PodSecurity") return take(into.pod_security, read_pod_security);
  if (name == "EventRateLimit") return take(into.event_limits, read_event_limits);
  if (name == "ImagePolicyWebhook") return take(into.image_policy, read_image_policy);
  if (name == "PodTolerationRestriction") return take(into.tolerations, read_toleration_policy);
  if (name == "PodNodeSelector") return take(into.node_selectors, read_node_selectors);
  if (name == "MutatingAdmissionWebhook") return take(into.mutating_webhook_users, read_webhook_users);
  if (name == "ValidatingAdmissionWebhook") return take(into.validating_webhook_users, read_webhook_users);
  return Status::bad_request(fmt::format("no configuration was expected for {}", name));
}

Status read_admission(const std::string& file, Configuration& into) {
  TRY_ASSIGN(const std::string text, read_file(file, "admission control configuration"));
  auto value = api::parse_yaml(text);
  if (!value.ok()) return value.status().with_context(file);
  ErrorList errors;
  Status status;
  {
    ConfigReader reader(*value, Path(), errors);
    reader.read_kind({"apiserver.config.k8s.io/v1", "apiserver.k8s.io/v1alpha1"}, "AdmissionConfiguration");
    const std::string folder = std::filesystem::path(file).parent_path().string();
    reader.each("plugins", [&](const Value& item, const Path& path) {
      if (status.ok()) status = read_plugin(item, path, folder, errors, into);
    });
  }
  if (status.ok()) status = api::config_status(errors).with_context(file);
  return status;
}

}  // namespace

Result<Configuration> read_configuration(const Flags& flags) {
  Configuration configuration;
  TRY_ASSIGN(configuration.disabled, disabled_by(flags));
  configuration.enabled.insert(flags.enable.begin(), flags.enable.end());
  if (!flags.config_file.empty()) {
    TRY(read_admission(flags.config_file, configuration).with_context("failed to read plugin config"));
  }
  for (const auto& [name, configured] :
       {std::pair("EventRateLimit", !configuration.event_limits.empty()),
        std::pair("ImagePolicyWebhook", configuration.image_policy.remote.has_value())}) {
    if (configured || !configuration.enabled.contains(name)) continue;
    return Status::bad_request(
        fmt::format("admission plugin \"{}\" needs its settings in --admission-control-config-file", name));
  }
  return configuration;
}

}  // namespace trireme::apiserver::admission
