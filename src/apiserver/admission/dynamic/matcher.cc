#include "apiserver/admission/dynamic/matcher.h"

#include <algorithm>
#include <array>

#include "api/types/corev1.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/extensions/definitions.h"

namespace trireme::apiserver::admission {
namespace {

bool names(const std::vector<std::string>& list, std::string_view value) {
  return std::ranges::any_of(list, [&](const std::string& each) { return each == "*" || each == value; });
}

/// `pattern`: "pods", "pods/status", "*", "*/*", "*/scale" or "pods/*".
bool names_resource(std::string_view pattern, std::string_view resource, std::string_view subresource) {
  const size_t slash = std::min(pattern.find('/'), pattern.size());
  const std::string_view main = pattern.substr(0, slash);
  const std::string_view sub = pattern.substr(std::min(slash + 1, pattern.size()));
  return (main == "*" || main == resource) && (sub == "*" || sub == subresource);
}

bool names_requested(const registration::NamedRuleWithOperations& named, const Attributes& attributes) {
  return std::ranges::any_of(named.rule_with_operations.rule.resources, [&](const std::string& each) {
    return names_resource(each, attributes.resource->resource, attributes.subresource);
  });
}

bool rule_matches(const registration::NamedRuleWithOperations& named, const api::ResourceInfo& resource,
                  const Attributes& attributes) {
  const registration::Rule& rule = named.rule_with_operations.rule;
  const std::string_view other_scope =
      resource.namespaced ? registration::kClusterScope : registration::kNamespacedScope;
  return names_requested(named, attributes) && names(rule.api_groups, resource.group) &&
         names(rule.api_versions, resource.version) && (!rule.scope || *rule.scope != other_scope) &&
         names(named.rule_with_operations.operations, operation_name(attributes.operation)) &&
         (named.resource_names.empty() || std::ranges::count(named.resource_names, request_name(attributes)) > 0);
}

/// All served versions of the request's resource.
std::vector<const api::ResourceInfo*> equivalents(const Attributes& attributes) {
  std::vector<const api::ResourceInfo*> all;
  if (attributes.custom != nullptr) {
    for (const auto& version : attributes.custom->definition->versions) all.push_back(version.resource);
    return all;
  }
  for (const api::ResourceInfo& each : api::resources()) {
    if (each.resource == attributes.resource->resource && each.storage == attributes.resource->storage)
      all.push_back(&each);
  }
  return all;
}

Result<api::LabelSelector> selector_or_all(const Box<api::metav1::LabelSelector>& selector) {
  return selector ? api::LabelSelector::from(*selector) : api::LabelSelector();
}

}  // namespace

Matcher::Matcher(const registration::MatchResources& resources, bool all_without_rules)
    : rules_(resources.resource_rules),
      excluded_(resources.exclude_resource_rules),
      namespaces_(selector_or_all(resources.namespace_selector)),
      objects_(selector_or_all(resources.object_selector)),
      equivalent_(resources.match_policy.value_or("") != registration::kExact),
      all_without_rules_(all_without_rules) {}

const api::ResourceInfo* Matcher::find_version(const Rules& rules, const Attributes& attributes) const {
  const auto is_matched = [&](const api::ResourceInfo* version) {
    return std::ranges::any_of(rules, [&](const auto& rule) { return rule_matches(rule, *version, attributes); });
  };
  // All versions have one name, and most rules are for other resources.
  if (std::ranges::none_of(rules, [&](const auto& rule) { return names_requested(rule, attributes); })) return nullptr;
  if (is_matched(attributes.resource)) return attributes.resource;
  if (!equivalent_) return nullptr;
  const auto versions = equivalents(attributes);
  const auto found = std::ranges::find_if(versions, is_matched);
  return found == versions.end() ? nullptr : *found;
}

Result<bool> Matcher::selects(const Attributes& attributes, Caches& caches) const {
  TRY(objects_.status());
  TRY(namespaces_.status());
  const auto is_selected = [&](const api::Object* object) {
    if (object == nullptr || object->type().metadata_offset < 0) return false;
    return attributes.view != nullptr ? objects_->matches(api::Map<std::string>())
                                      : objects_->matches(object->metadata().labels);
  };
  if (!objects_->empty() && !is_selected(attributes.object) && !is_selected(attributes.old_object)) return false;
  if (namespaces_->empty()) return true;
  if (is_about_namespace(attributes)) {
    const bool written = attributes.object != nullptr && attributes.subresource.empty();
    return namespaces_->matches((written ? attributes.object : attributes.old_object)->metadata().labels);
  }
  if (attributes.ns.empty()) return true;
  TRY_ASSIGN(const auto ns, caches.get<api::corev1::Namespace>("", attributes.ns));
  return namespaces_->matches(ns->metadata.labels);
}

Result<const api::ResourceInfo*> Matcher::match(const Attributes& attributes, Caches& caches) const {
  const api::ResourceInfo* const none = nullptr;
  const auto* version = all_without_rules_ && rules_.empty() ? attributes.resource : find_version(rules_, attributes);
  if (version == nullptr || find_version(excluded_, attributes) != nullptr) return none;
  TRY_ASSIGN(const bool selected, selects(attributes, caches));
  return selected ? version : none;
}

bool Matcher::may_match(std::string_view resource) const {
  for (const auto& named : rules_) {
    for (const std::string_view pattern : named.rule_with_operations.rule.resources) {
      if (names_resource(pattern.substr(0, pattern.find('/')), resource, "")) return true;
    }
  }
  return all_without_rules_ && rules_.empty();
}

bool is_exempt(const Attributes& attributes) {
  return attributes.resource->group == registration::kGroupName || authn::is_server_itself(*attributes.user);
}

std::string_view operation_name(Operation operation) {
  constexpr std::array kNames = {registration::kCreate, registration::kUpdate, registration::kDelete,
                                 registration::kConnect};
  return kNames.at(static_cast<size_t>(operation));
}

std::string_view request_name(const Attributes& attributes) {
  if (attributes.operation == Operation::kDelete && !attributes.named_in_url) return {};
  return attributes.name;
}

bool is_about_namespace(const Attributes& attributes) {
  return attributes.resource->type == &api::type_info<api::corev1::Namespace>();
}

}  // namespace trireme::apiserver::admission
