#include "api/restart_rules.h"

#include <algorithm>

namespace trireme::api {
namespace {

bool restarts_all(const corev1::ContainerRestartRule& rule) {
  return rule.action == corev1::kContainerRestartRuleActionRestartAllContainers;
}

bool matches_exit_code(const corev1::ContainerRestartRule& rule, int32_t exit_code) {
  if (!rule.exit_codes) return false;
  const bool listed = std::ranges::count(rule.exit_codes->values, exit_code) > 0;
  return listed == (rule.exit_codes->operator_ == corev1::kContainerRestartRuleOnExitCodesOpIn);
}

}  // namespace

std::string_view restart_policy_of(const corev1::Container& container, std::string_view pod_policy) {
  return container.restart_policy ? std::string_view(*container.restart_policy) : pod_policy;
}

AfterExit after_exit(const corev1::Container& container, std::string_view pod_policy, int32_t exit_code) {
  for (const corev1::ContainerRestartRule& rule : container.restart_policy_rules) {
    if (matches_exit_code(rule, exit_code)) return restarts_all(rule) ? AfterExit::kRestartAll : AfterExit::kRestart;
  }
  const std::string_view policy = restart_policy_of(container, pod_policy);
  const bool final =
      policy == corev1::kRestartPolicyNever || (policy == corev1::kRestartPolicyOnFailure && exit_code == 0);
  return final ? AfterExit::kNothing : AfterExit::kRestart;
}

bool can_restart_all(const corev1::PodSpec& spec) {
  const auto has_rule = [](const corev1::Container& each) {
    return std::ranges::any_of(each.restart_policy_rules, restarts_all);
  };
  return std::ranges::any_of(spec.init_containers, has_rule) || std::ranges::any_of(spec.containers, has_rule);
}

}  // namespace trireme::api
