#include "kubelet/config/validation.h"

#include <algorithm>

#include "api/config_reader.h"
#include "api/names.h"
#include "base/duration.h"
#include "base/quantity.h"
#include "kubelet/node/amounts.h"
#include "kubelet/node/node_status.h"
#include "kubelet/node/topology.h"
#include "kubelet/pods/admission.h"

namespace trireme::kubelet {
namespace {

using api::validation::ErrorList;
using api::validation::Path;
using api::validation::Supported;

constexpr std::string_view kSignals[] = {"memory.available",      "allocatableMemory.available", "nodefs.available",
                                         "nodefs.inodesFree",     "imagefs.available",           "imagefs.inodesFree",
                                         "containerfs.available", "containerfs.inodesFree",      "pid.available"};

void check_choice(const Path& at, const std::string& value, Supported choices, ErrorList& errors) {
  if (!choices.contains(value)) errors.not_supported(at, value, choices);
}

void check_between(const char* field, int64_t value, int64_t low, int64_t high, ErrorList& errors) {
  errors.invalid_each(Path(field), value, api::check_range(value, low, high));
}

void check_node_options(const KubeletOptions& options, ErrorList& errors) {
  for (const auto& [key, value] : options.node_labels) {
    errors.invalid_each(Path("--node-labels"), key, api::check_qualified_name(key));
    errors.invalid_each(Path("--node-labels"), value, api::check_label_value(value));
  }
  for (const std::string& text : options.register_with_taints) {
    const api::corev1::Taint taint = parse_taint(text);
    const Path at("registerWithTaints");
    errors.invalid_each(at, text, api::check_qualified_name(taint.key));
    errors.invalid_each(at, text, api::check_label_value(taint.value));
    check_choice(at.child("effect"), taint.effect, {"NoSchedule", "PreferNoSchedule", "NoExecute"}, errors);
  }
  check_between("port", options.port, 0, 65535, errors);
  check_between("healthzPort", options.healthz_port, 0, 65535, errors);
  check_between("maxPods", options.max_pods, 0, INT32_MAX, errors);
  check_between("--max-pod-references", options.max_pod_references, 1, INT32_MAX, errors);
  check_between("oomScoreAdj", options.oom_score_adj, -1000, 1000, errors);
  check_between("containerLogMaxFiles", options.container_log_max_files, 2, 1000, errors);
  check_between("maxParallelImagePulls", options.max_parallel_image_pulls, 1, INT32_MAX, errors);
  check_between("imageGCHighThresholdPercent", options.image_gc_high_threshold_percent, 0, 100, errors);
  check_between("imageGCLowThresholdPercent", options.image_gc_low_threshold_percent, 0,
                options.image_gc_high_threshold_percent, errors);
  constexpr int64_t kIdBlock = 65'536;
  check_between("userNamespaces.idsPerPod", options.ids_per_pod, kIdBlock, UINT32_MAX, errors);
  if (options.ids_per_pod % kIdBlock != 0)
    errors.invalid(Path("userNamespaces.idsPerPod"), options.ids_per_pod, "must be a multiple of 65536");
  for (const std::string& pattern : options.allowed_unsafe_sysctls) {
    if (sysctl_namespace(pattern).empty())
      errors.invalid(Path("allowedUnsafeSysctls"), pattern, "is not known to be namespaced");
  }
  if (options.shutdown_grace_period_critical_pods > options.shutdown_grace_period) {
    errors.invalid(Path("shutdownGracePeriodCriticalPods"),
                   format_duration(options.shutdown_grace_period_critical_pods),
                   "must not be greater than shutdownGracePeriod");
  }
  if (options.shutdown_grace_period.count() > 0 && !options.shutdown_grace_period_by_pod_priority.empty()) {
    errors.forbidden(Path("shutdownGracePeriodByPodPriority"), "cannot be combined with shutdownGracePeriod");
  }
}

void check_quantities(const Path& at, const Amounts& amounts, ErrorList& errors) {
  for (const auto& [name, text] : amounts) {
    const auto quantity = Quantity::parse(text);
    if (!quantity.ok() || quantity->sign() < 0)
      errors.invalid(at.key(name), text, "must be a quantity such as 500m or 1Gi");
  }
}

void check_reservations(const KubeletOptions& options, ErrorList& errors) {
  for (const auto& [field, amounts] :
       {std::pair("systemReserved", &options.system_reserved), std::pair("kubeReserved", &options.kube_reserved)}) {
    check_quantities(Path(field), *amounts, errors);
    for (const auto& [name, text] : *amounts)
      check_choice(Path(field), name, {"cpu", "memory", "ephemeral-storage", "pid"}, errors);
  }
  for (const auto& [node, amounts] : options.reserved_memory) check_quantities(Path("reservedMemory"), amounts, errors);
  if (!parse_cpu_list(options.reserved_cpus))
    errors.invalid(Path("reservedSystemCPUs"), options.reserved_cpus, "must be a list such as 0-1,4");
  for (const std::string& target : options.enforce_node_allocatable) {
    check_choice(Path("enforceNodeAllocatable"), target, {"pods", "system-reserved", "kube-reserved", "none"}, errors);
    if (target == "system-reserved" && options.system_reserved_cgroup.empty())
      errors.required(Path("systemReservedCgroup"));
    if (target == "kube-reserved" && options.kube_reserved_cgroup.empty()) errors.required(Path("kubeReservedCgroup"));
  }
}

void check_policies(const KubeletOptions& options, ErrorList& errors) {
  check_choice(Path("cgroupDriver"), options.cgroup_driver, {"cgroupfs", "systemd"}, errors);
  check_choice(Path("memorySwap.swapBehavior"), options.swap_behavior, {"NoSwap", "LimitedSwap"}, errors);
  check_choice(Path("cpuManagerPolicy"), options.cpu_manager_policy, {"none", "static"}, errors);
  check_choice(Path("memoryManagerPolicy"), options.memory_manager_policy, {"None", "Static"}, errors);
  check_choice(Path("topologyManagerPolicy"), options.topology_manager_policy,
               {"none", "best-effort", "restricted", "single-numa-node"}, errors);
  check_choice(Path("topologyManagerScope"), options.topology_manager_scope, {"container", "pod"}, errors);
  for (const auto& [name, value] : options.cpu_manager_policy_options) {
    check_choice(Path("cpuManagerPolicyOptions"), name, {"full-pcpus-only", "strict-cpu-reservation"}, errors);
    check_choice(Path("cpuManagerPolicyOptions").key(name), value, {"true", "false"}, errors);
  }
  if (options.cpu_manager_policy == "static" && reserved_amount(options, "cpu").is_zero()) {
    errors.required(Path("reservedSystemCPUs"),
                    "the static policy needs a CPU for other pods: set this, or cpu in systemReserved or kubeReserved");
  }
}

void check_eviction(const KubeletOptions& options, ErrorList& errors) {
  for (const auto& [field, amounts] :
       {std::pair("evictionHard", &options.eviction_hard), std::pair("evictionSoft", &options.eviction_soft),
        std::pair("evictionMinimumReclaim", &options.eviction_minimum_reclaim)}) {
    for (const auto& [signal, text] : *amounts) {
      check_choice(Path(field), signal, kSignals, errors);
      if (!parse_amount(text, 0)) errors.invalid(Path(field).key(signal), text, "must be a quantity or a percentage");
    }
  }
  for (const auto& [signal, text] : options.eviction_soft) {
    const Path at = Path("evictionSoftGracePeriod").key(signal);
    const auto period = options.eviction_soft_grace_period.find(signal);
    if (period == options.eviction_soft_grace_period.end()) {
      errors.required(at, "a soft threshold needs a grace period");
    } else if (!parse_duration(period->second).ok()) {
      errors.invalid(at, period->second, "must be a duration such as 1m30s");
    }
  }
}

void check_periods(const KubeletOptions& options, ErrorList& errors) {
  using std::chrono::seconds;
  const auto check = [&](const char* field, Duration value, Duration least, Duration most) {
    if (value >= least && value <= most) return;
    errors.invalid(Path(field), format_duration(value),
                   fmt::format("must be between {} and {}, inclusive", format_duration(least), format_duration(most)));
  };
  check("cpuCFSQuotaPeriod", options.cpu_cfs_quota_period, std::chrono::milliseconds(1), seconds(1));
  check("crashLoopBackOff.maxContainerRestartPeriod", options.max_container_restart_period, seconds(1), seconds(300));
}

}  // namespace

Status validate(const KubeletOptions& options) {
  ErrorList errors;
  check_node_options(options, errors);
  check_reservations(options, errors);
  check_policies(options, errors);
  check_eviction(options, errors);
  check_periods(options, errors);
  return api::config_status(errors);
}

}  // namespace trireme::kubelet
