#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "apiserver/admission/plugins.h"
#include "apiserver/admission/pod_security/checks.h"
#include "apiserver/admission/pod_template.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

using api::corev1::Namespace;
using api::corev1::Pod;
using api::corev1::PodSpec;
using api::metav1::ObjectMeta;
using pod_security::Level;
using pod_security::Policy;
using pod_security::Standard;

/// Pods that are looked at when a namespace becomes stricter, as many as upstream's.
constexpr size_t kMaxPodsChecked = 3000;

bool contains(const std::vector<std::string>& list, const std::string& name) {
  return !name.empty() && std::ranges::find(list, name) != list.end();
}

/// Whether an update changes anything that a standard looks at: of a pod that exists only images and ephemeral
/// containers can change.
bool significant(const Pod& updated, const Pod& old) {
  const auto same_image = [](const auto& a, const auto& b) { return a.image == b.image; };
  const auto same = [&](const auto& a, const auto& b) { return std::ranges::equal(a, b, same_image); };
  if (!same(updated.spec.containers, old.spec.containers)) return true;
  if (!same(updated.spec.init_containers, old.spec.init_containers)) return true;
  return std::ranges::any_of(updated.spec.ephemeral_containers, [&](const auto& container) {
    const auto& common = container.ephemeral_container_common;
    return std::ranges::none_of(old.spec.ephemeral_containers, [&](const auto& before) {
      return before.ephemeral_container_common.name == common.name &&
             same_image(before.ephemeral_container_common, common);
    });
  });
}

class PodSecurityPlugin final : public Plugin {
 public:
  PodSecurityPlugin(std::shared_ptr<Caches> caches, pod_security::Settings settings, api::Level level)
      : caches_(std::move(caches)), settings_(std::move(settings)), newest_(level.minor) {}
  std::string_view name() const override { return "PodSecurity"; }

  Status validate(const Attributes& attributes) override {
    const bool writes = attributes.operation == Operation::kCreate || attributes.operation == Operation::kUpdate;
    if (!writes || attributes.object == nullptr) return {};
    if (const auto* pod = attributes.object->as<Pod>()) return validate_pod(attributes, *pod);
    if (!attributes.subresource.empty()) return {};
    if (const auto* ns = attributes.object->as<Namespace>()) return validate_namespace(attributes, *ns);
    if (const TemplateView pods = template_of(*attributes.object); pods.spec != nullptr) {
      return validate_workload(attributes, pods);
    }
    return {};
  }

 private:
  std::vector<pod_security::Violation> violations(pod_security::Standard standard,
                                                  const api::metav1::ObjectMeta& metadata,
                                                  const api::corev1::PodSpec& spec) const {
    standard.minor = std::min(standard.minor, newest_);
    return pod_security::violations(standard, metadata, spec);
  }

  Status validate_pod(const Attributes& attributes, const Pod& pod) {
    if (attributes.subresource == "status" || exempt(attributes)) return {};
    const auto* old = attributes.old_object != nullptr ? attributes.old_object->as<Pod>() : nullptr;
    if (old != nullptr && !significant(pod, *old)) return {};
    auto policy = policy_of(attributes.ns);
    if (!policy.ok()) return api::internal_error(fmt::format("failed to lookup namespace \"{}\"", attributes.ns));
    if (policy->privileged() || exempt(pod.spec)) return {};
    attributes.annotate("pod-security.kubernetes.io/enforce-policy", policy->enforce.text());
    audit(attributes, policy->audit, pod.metadata, pod.spec);
    const auto found = violations(policy->enforce, pod.metadata, pod.spec);
    if (!found.empty()) {
      return forbidden(attributes, fmt::format("violates PodSecurity \"{}\": {}", policy->enforce.text(),
                                               pod_security::describe(found)));
    }
    warn_of(attributes, policy->warn, pod.metadata, pod.spec);
    return {};
  }

  Status validate_workload(const Attributes& attributes, const TemplateView& pods) {
    if (exempt(attributes) || exempt(*pods.spec)) return {};
    // Nothing is refused here, so a namespace that cannot be read is no reason to refuse either.
    if (const auto policy = policy_of(attributes.ns); policy.ok()) {
      warn_of(attributes, policy->warn, *pods.metadata, *pods.spec);
      audit(attributes, policy->audit, *pods.metadata, *pods.spec);
    }
    return {};
  }

  static std::string would_violate(const Standard& standard, const std::vector<pod_security::Violation>& found) {
    return fmt::format("would violate PodSecurity \"{}\": {}", standard.text(), pod_security::describe(found));
  }

  void audit(const Attributes& attributes, const pod_security::Standard& standard,
             const api::metav1::ObjectMeta& metadata, const api::corev1::PodSpec& spec) const {
    const auto found = violations(standard, metadata, spec);
    if (found.empty()) return;
    attributes.annotate("pod-security.kubernetes.io/audit-violations", would_violate(standard, found));
  }

  Status validate_namespace(const Attributes& attributes, const Namespace& ns) {
    api::validation::ErrorList errors;
    const Policy policy = pod_security::policy_of(ns.metadata.labels, settings_.defaults, errors);
    const auto* old = attributes.old_object != nullptr ? attributes.old_object->as<Namespace>() : nullptr;
    api::validation::ErrorList old_errors;
    const Policy before =
        old != nullptr ? pod_security::policy_of(old->metadata.labels, settings_.defaults, old_errors) : Policy();
    if (!errors.empty() && !same(errors, old_errors)) {
      return api::invalid("", "Namespace", attributes.name, errors.take());
    }
    const bool exempted = contains(settings_.exempt_namespaces, ns.metadata.name);
    if (old == nullptr) {
      if (exempted) warn_of_exemption(attributes, ns, policy);
      return {};
    }
    const bool stricter = policy.enforce.level != Level::kPrivileged &&
                          (policy.enforce.minor != before.enforce.minor || policy.enforce.level > before.enforce.level);
    if (!stricter) return {};
    if (exempted) {
      warn_of_exemption(attributes, ns, policy);
      return {};
    }
    return warn_of_pods(attributes, ns.metadata.name, policy.enforce);
  }

  static bool same(const api::validation::ErrorList& a, const api::validation::ErrorList& b) {
    return std::ranges::equal(a.causes(), b.causes(), [](const StatusCause& left, const StatusCause& right) {
      return left.field == right.field && left.message == right.message;
    });
  }

  bool exempt(const Attributes& attributes) const {
    return contains(settings_.exempt_namespaces, attributes.ns) ||
           (attributes.user != nullptr && contains(settings_.exempt_users, attributes.user->name));
  }
  bool exempt(const PodSpec& spec) const {
    return spec.runtime_class_name && contains(settings_.exempt_runtime_classes, *spec.runtime_class_name);
  }

  Result<Policy> policy_of(const std::string& ns) {
    TRY_ASSIGN(const auto found, caches_->get<Namespace>("", ns));
    api::validation::ErrorList ignored;  // Labels from before this plugin ran: pods meet the strictest level.
    return pod_security::policy_of(found->metadata.labels, settings_.defaults, ignored);
  }

  void warn_of(const Attributes& attributes, const Standard& standard, const ObjectMeta& metadata,
               const PodSpec& spec) const {
    if (attributes.warnings == nullptr) return;
    const auto found = violations(standard, metadata, spec);
    if (found.empty()) return;
    attributes.warn(would_violate(standard, found));
  }

  void warn_of_exemption(const Attributes& attributes, const Namespace& ns, const Policy& policy) const {
    if (policy.privileged() || policy.equivalent(settings_.defaults)) return;
    std::vector<std::string> ignored;
    const auto add = [&](const std::string& mode, const Standard& standard) {
      const std::string label = "pod-security.kubernetes.io/" + mode;
      const auto& labels = ns.metadata.labels;
      if (standard.level == Level::kPrivileged || !(labels.contains(label) || labels.contains(label + "-version"))) {
        return;
      }
      ignored.push_back(fmt::format("{}={}", mode, standard.text()));
    };
    add("enforce", policy.enforce);
    add("audit", policy.audit);
    add("warn", policy.warn);
    attributes.warn(fmt::format("namespace \"{}\" is exempt from Pod Security, and the policy ({}) will be ignored",
                                ns.metadata.name, join_texts(ignored, ", ")));
  }

  /// Says which pods of the namespace would be refused now; those of one owner are taken to be alike, so that every
  /// owner has its turn before the limit.
  Status warn_of_pods(const Attributes& attributes, const std::string& ns, const Standard& enforce) {
    if (attributes.warnings == nullptr) return {};
    TRY_ASSIGN(auto pods, caches_->list<Pod>(ns));
    std::erase_if(pods, [&](const auto& pod) { return exempt(pod->spec); });
    std::set<std::string_view> owners;
    std::stable_partition(pods.begin(), pods.end(), [&](const auto& pod) {
      const auto& references = pod->metadata.owner_references;
      const auto owner = std::ranges::find_if(references, [](const auto& each) { return each.controller == true; });
      return owner == references.end() || owners.insert(owner->uid).second;
    });
    const size_t checked = std::min(pods.size(), kMaxPodsChecked);
    struct Group {
      std::string_view first;  ///< The first of the pods' names.
      size_t count = 0;
    };
    std::map<std::string, Group> groups;  // By what is wrong with them.
    for (size_t i = 0; i < checked; ++i) {
      const auto found = violations(enforce, pods[i]->metadata, pods[i]->spec);
      if (found.empty()) continue;
      Group& group = groups[pod_security::reasons(found)];
      const std::string& name = pods[i]->metadata.name;
      if (group.count++ == 0 || name < group.first) group.first = name;
    }
    if (checked < pods.size()) {
      attributes.warn(fmt::format("new PodSecurity enforce level only checked against the first {} of {} existing pods",
                                  checked, pods.size()));
    }
    if (groups.empty()) return {};
    attributes.warn(fmt::format("existing pods in namespace \"{}\" violate the new PodSecurity enforce level \"{}\"",
                                ns, enforce.text()));
    std::vector<std::string> lines;
    for (const auto& [reasons, group] : groups) {
      const std::string more = group.count == 1   ? ""
                               : group.count == 2 ? " (and 1 other pod)"
                                                  : fmt::format(" (and {} other pods)", group.count - 1);
      lines.push_back(fmt::format("{}{}: {}", group.first, more, reasons));
    }
    std::ranges::sort(lines);
    for (std::string& line : lines) attributes.warn(std::move(line));
    return {};
  }

  std::shared_ptr<Caches> caches_;
  const pod_security::Settings settings_;
  const int newest_;  ///< The release whose standards "latest" means.
};

}  // namespace

std::shared_ptr<Plugin> pod_security_plugin(std::shared_ptr<Caches> caches, pod_security::Settings settings,
                                            api::Level level) {
  return std::make_shared<PodSecurityPlugin>(std::move(caches), std::move(settings), level);
}

}  // namespace trireme::apiserver::admission
