#include "kubelet/node/node_cgroups.h"

#include <algorithm>

#include "base/log.h"
#include "kubelet/node/machine.h"
#include "kubelet/node/node_status.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

linux::CgroupLimits limits_of_reservation(const Amounts& reserved) {
  linux::CgroupLimits limits;
  for (const auto& [name, text] : reserved) {
    const Quantity amount = Quantity::parse(text).value_or({});
    if (name == "cpu") limits.cpu_shares = milli_cpu_to_shares(amount.milli_value());
    if (name == "memory") limits.memory_bytes = amount.value();
    if (name == "pid") limits.pids = amount.value();
  }
  return limits;
}

}  // namespace

Status set_up_node_cgroups(const linux::Cgroups& cgroups, const KubeletOptions& options,
                           const api::Map<Quantity>& capacity) {
  for (const QosClass qos : {QosClass::kGuaranteed, QosClass::kBurstable, QosClass::kBestEffort}) {
    TRY(cgroups.create(qos_cgroup(options.cgroup_root, qos)));
  }
  TRY(cgroups.apply(qos_cgroup(options.cgroup_root, QosClass::kBestEffort), {.cpu_shares = 2}));
  const auto enforces = [&](const char* target) {
    return std::ranges::count(options.enforce_node_allocatable, target) > 0;
  };
  const auto reserved = [&](const char* name) {
    return enforces("pods") ? reserved_amount(options, name) : Quantity();
  };
  linux::CgroupLimits pods;
  pods.cpu_shares = milli_cpu_to_shares((capacity.get("cpu") - reserved("cpu")).milli_value());
  pods.memory_bytes = (capacity.get("memory") - reserved("memory")).value();
  if (*pods.memory_bytes <= 0) return Status::bad_request("systemReserved and kubeReserved leave no memory for pods");
  if (!reserved("pid").is_zero()) pods.pids = static_cast<int64_t>(process_counts().limit) - reserved("pid").value();
  // cgroup v1 refuses a limit below what running pods use. Eviction then brings them under it.
  if (const Status limited = cgroups.apply(qos_cgroup(options.cgroup_root, QosClass::kGuaranteed), pods);
      !limited.ok()) {
    log::warning("Could not limit the control group of all pods", {{"error", limited}});
  }
  if (enforces("system-reserved")) {
    TRY(cgroups.apply(options.system_reserved_cgroup, limits_of_reservation(options.system_reserved))
            .with_context("systemReservedCgroup"));
  }
  if (!enforces("kube-reserved")) return {};
  return cgroups.apply(options.kube_reserved_cgroup, limits_of_reservation(options.kube_reserved))
      .with_context("kubeReservedCgroup");
}

}  // namespace trireme::kubelet
