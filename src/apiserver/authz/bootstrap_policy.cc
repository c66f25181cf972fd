#include "apiserver/authz/bootstrap_policy.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "api/codec.h"
#include "apiserver/authz/bootstrap_tables.h"
#include "base/text.h"

namespace trireme::apiserver::authz {
namespace {

using api::rbacv1::ClusterRole;
using api::rbacv1::ClusterRoleBinding;
using api::rbacv1::PolicyRule;
using api::rbacv1::Role;
using api::rbacv1::RoleBinding;
using api::rbacv1::Subject;

constexpr std::string_view kRbacGroup = "rbac.authorization.k8s.io";
constexpr std::string_view kControllers = "system:controller:";

std::vector<std::string> words(std::string_view text) {
  const auto parts = split_list(text, ' ');
  return {parts.begin(), parts.end()};
}

void mark(api::metav1::ObjectMeta& metadata) {
  metadata.labels["kubernetes.io/bootstrapping"] = "rbac-defaults";
  metadata.annotations["rbac.authorization.kubernetes.io/autoupdate"] = "true";
}

/// "NAMESPACE/NAME", or a name alone.
void set_name(api::metav1::ObjectMeta& metadata, std::string_view name) {
  const size_t slash = name.find('/');
  if (slash != std::string_view::npos) metadata.namespace_ = name.substr(0, slash);
  metadata.name = slash == std::string_view::npos ? name : name.substr(slash + 1);
}

/// One line below a role's name.
PolicyRule rule_of(std::string_view line) {
  const auto parts = split_list(line, '|');
  PolicyRule rule;
  rule.verbs = words(parts[0]);
  if (parts.size() == 2) {
    rule.non_resource_urls = words(parts[1]);
    return rule;
  }
  rule.api_groups = words(parts[1]);
  std::replace(rule.api_groups.begin(), rule.api_groups.end(), std::string("core"), std::string());
  rule.resources = words(parts[2]);
  if (parts.size() > 3) rule.resource_names = words(parts[3]);
  return rule;
}

/// The lines of a table of roles that apply at `level`, without their marks.
std::vector<std::string_view> lines_at(std::string_view table, api::Level level) {
  std::vector<std::string_view> lines;
  bool role_applies = true;
  for (const std::string_view line : split(table, '\n')) {
    const size_t mark = line.find(" @");
    bool applies = true;
    if (mark != std::string_view::npos) {
      const bool reached = std::stoi(std::string(line.substr(line.rfind('.') + 1))) <= level.minor;
      applies = line[mark + 2] == '<' ? !reached : reached;
    }
    if (!line.starts_with(' ')) role_applies = applies;
    if (!line.empty() && role_applies && applies) lines.push_back(line.substr(0, mark));
  }
  return lines;
}

template <typename T>
void read_roles(std::string_view table, std::vector<T>& into, api::Level level = {}) {
  for (const std::string_view line : lines_at(table, level)) {
    if (line.starts_with(' ')) {
      into.back().rules.push_back(rule_of(line));
      continue;
    }
    T& role = into.emplace_back();
    set_name(role.metadata, line);
    mark(role.metadata);
  }
}

/// "User NAME", "Group NAME" or "ServiceAccount NAMESPACE/NAME".
Subject subject_of(std::string_view text) {
  const size_t blank = text.find(' ');
  Subject subject;
  subject.kind = text.substr(0, blank);
  const std::string_view name = text.substr(blank + 1);
  if (subject.kind == "ServiceAccount") {
    const size_t slash = name.find('/');
    subject.namespace_ = name.substr(0, slash);
    subject.name = name.substr(slash + 1);
  } else {
    subject.api_group = kRbacGroup;
    subject.name = name;
  }
  return subject;
}

template <typename T>
T binding_of(std::string_view name, std::string_view role_kind, std::string_view role, std::string_view subjects) {
  T binding;
  set_name(binding.metadata, name);
  mark(binding.metadata);
  binding.role_ref.api_group = kRbacGroup;
  binding.role_ref.kind = role_kind;
  binding.role_ref.name = role;
  for (const std::string_view subject : split_list(subjects)) binding.subjects.push_back(subject_of(subject));
  return binding;
}

/// Which of admin, edit and view a role is a part of.
std::string aggregation_label(std::string_view into) {
  return "rbac.authorization.k8s.io/aggregate-to-" + std::string(into);
}

/// Adds the role `name` with the rules of all `roles` that have its label, in the order of the controller that keeps
/// them up to date, so that the role is complete before that controller runs.
void add_aggregated(std::string_view name, std::vector<ClusterRole>& roles) {
  std::ranges::sort(roles, {}, [](const ClusterRole& role) -> const std::string& { return role.metadata.name; });
  ClusterRole sum;
  sum.metadata.name = name;
  mark(sum.metadata);
  const std::string label = aggregation_label(name);
  sum.aggregation_rule.emplace().cluster_role_selectors.emplace_back().match_labels[label] = "true";
  std::set<std::string> seen;
  for (const ClusterRole& part : roles) {
    if (!part.metadata.labels.contains(label)) continue;
    for (const PolicyRule& rule : part.rules) {
      if (seen.insert(api::encode_json(rule)).second) sum.rules.push_back(rule);
    }
  }
  // The role edit includes view, and admin includes edit.
  if (name == "view") sum.metadata.labels[aggregation_label("edit")] = "true";
  if (name == "edit") sum.metadata.labels[aggregation_label("admin")] = "true";
  roles.push_back(std::move(sum));
}

}  // namespace

std::vector<ClusterRole> bootstrap_cluster_roles(api::Level level) {
  std::vector<ClusterRole> roles;
  read_roles(kClusterRoles, roles, level);
  read_roles(kOwnClusterRoles, roles);
  constexpr std::string_view kPart = "system:aggregate-to-";
  for (ClusterRole& role : roles) {
    const std::string& name = role.metadata.name;
    if (name.starts_with(kPart)) role.metadata.labels[aggregation_label(name.substr(kPart.size()))] = "true";
    if (name != "system:aggregated-metrics-reader") continue;
    for (const char* into : {"admin", "edit", "view"}) role.metadata.labels[aggregation_label(into)] = "true";
  }
  for (const std::string_view name : {"view", "edit", "admin"}) add_aggregated(name, roles);
  return roles;
}

std::vector<ClusterRoleBinding> bootstrap_cluster_role_bindings(api::Level level) {
  std::vector<ClusterRoleBinding> bindings;
  for (const std::string_view table : {kClusterRoleBindings, kOwnClusterRoleBindings}) {
    for (const std::string_view line : split_list(table, '\n')) {
      const auto parts = split(line, '|');
      const std::string_view role = trimmed(parts[parts.size() - 2]);
      bindings.push_back(binding_of<ClusterRoleBinding>(trimmed(parts[0]), "ClusterRole", role, parts.back()));
    }
  }
  for (const std::string_view line : lines_at(kClusterRoles, level)) {
    if (!line.starts_with(kControllers)) continue;
    const std::string account = "ServiceAccount kube-system/" + std::string(line.substr(kControllers.size()));
    bindings.push_back(binding_of<ClusterRoleBinding>(line, "ClusterRole", line, account));
  }
  return bindings;
}

std::vector<Role> bootstrap_roles(api::Level level) {
  std::vector<Role> roles;
  read_roles(kRoles, roles, level);
  return roles;
}

std::vector<RoleBinding> bootstrap_role_bindings() {
  std::vector<RoleBinding> bindings;
  for (const std::string_view line : split_list(kRoleBindings, '\n')) {
    const auto parts = split_list(line, '|');
    bindings.push_back(binding_of<RoleBinding>(parts[0], "Role", parts[1], parts[2]));
  }
  return bindings;
}

std::vector<PolicyRule> node_rules(api::Level level) {
  std::vector<ClusterRole> roles;
  read_roles(kClusterRoles, roles, level);
  return std::ranges::find(roles, "system:node", [](const ClusterRole& role) { return role.metadata.name; })->rules;
}

}  // namespace trireme::apiserver::authz
