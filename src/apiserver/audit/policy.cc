#include "apiserver/audit/policy.h"

#include <algorithm>

#include "api/config_reader.h"

namespace trireme::apiserver::audit {
namespace {

bool is_listed(const std::vector<std::string>& list, std::string_view value) {
  return list.empty() || std::ranges::count(list, value) > 0;
}

bool matches_resources(const Rule::Resources& listed, const authz::Attributes& request) {
  if (listed.group != request.group && listed.group != "*") return false;
  if (listed.resources.empty()) return true;
  const std::string& sub = request.subresource;
  const std::string whole = sub.empty() ? request.resource : request.resource + "/" + sub;
  return is_listed(listed.names, request.name) && std::ranges::any_of(listed.resources, [&](const std::string& each) {
           return each == whole || each == "*" || each == request.resource + "/*" ||
                  (!sub.empty() && each == "*/" + sub);
         });
}

Rule read_rule(api::ConfigReader& reader, const Rule& defaults) {
  Rule rule;
  std::string level;
  reader.read("level", level);
  const auto* named = std::ranges::find(kLevelNames, level);
  if (named == kLevelNames.end()) {
    reader.errors().invalid(reader.at("level"), level, "must be None, Metadata, Request or RequestResponse");
  } else {
    rule.level = static_cast<Level>(named - kLevelNames.begin());
  }
  reader.read("users", rule.users);
  reader.read("userGroups", rule.groups);
  reader.read("verbs", rule.verbs);
  reader.read("namespaces", rule.namespaces);
  reader.read("nonResourceURLs", rule.paths);
  reader.objects("resources", [&](api::ConfigReader& resources) {
    Rule::Resources& into = rule.resources.emplace_back();
    resources.read("group", into.group);
    resources.read("resources", into.resources);
    resources.read("resourceNames", into.names);
  });
  reader.read("omitStages", rule.omitted_stages);
  std::ranges::copy(defaults.omitted_stages, std::back_inserter(rule.omitted_stages));
  rule.omits_managed_fields = defaults.omits_managed_fields;
  reader.read("omitManagedFields", rule.omits_managed_fields);
  return rule;
}

}  // namespace

bool Rule::matches(const authz::Attributes& request) const {
  if (!is_listed(users, request.user.name) || !is_listed(verbs, request.verb)) return false;
  if (!groups.empty() && std::ranges::none_of(groups, [&](const auto& each) { return request.user.in_group(each); }))
    return false;
  if (!namespaces.empty() || !resources.empty()) {
    return request.is_resource && is_listed(namespaces, request.namespace_) &&
           (resources.empty() ||
            std::ranges::any_of(resources, [&](const auto& each) { return matches_resources(each, request); }));
  }
  return paths.empty() || (!request.is_resource && std::ranges::any_of(paths, [&](std::string_view path) {
           return path.ends_with('*') ? request.path.starts_with(path.substr(0, path.size() - 1))
                                      : request.path == path;
         }));
}

Result<std::vector<Rule>> read_policy(const std::string& file) {
  std::vector<Rule> rules;
  TRY(api::read_config_file(file, [&](api::ConfigReader& root) {
    root.read_kind({"audit.k8s.io/v1"}, "Policy");
    root.take("metadata");
    Rule defaults;
    root.read("omitStages", defaults.omitted_stages);
    root.read("omitManagedFields", defaults.omits_managed_fields);
    root.objects("rules", [&](api::ConfigReader& reader) { rules.push_back(read_rule(reader, defaults)); });
    if (rules.empty()) root.errors().required(root.at("rules"));
  }));
  return rules;
}

}  // namespace trireme::apiserver::audit
