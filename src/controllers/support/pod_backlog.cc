#include "controllers/support/pod_backlog.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/conditions.h"

namespace trireme::controllers {
namespace {

constexpr size_t kUsualPodCost = 4096;

bool waits_for_node(const PodPointer& pod) {
  if (!is_active(*pod) || pod->status.start_time || pod->status.phase == api::corev1::kPodRunning) return false;
  // A binding sets the condition. A template's nodeName does not, and may name a node that does not exist.
  const auto* scheduled = api::find_condition(pod->status.conditions, api::corev1::kPodScheduled);
  return scheduled == nullptr || scheduled->status != api::corev1::kConditionTrue;
}

}  // namespace

size_t pod_cost(const api::corev1::PodTemplateSpec& pod_template) {
  const auto& spec = pod_template.spec;
  const auto ephemeral =
      std::ranges::count_if(spec.volumes, [](const auto& each) { return each.volume_source.ephemeral.has_value(); });
  return api::encode_json(pod_template).size() +
         kClaimCost * (static_cast<size_t>(ephemeral) + spec.resource_claims.size());
}

size_t backlog_capacity(size_t limit, size_t cost) {
  return std::max<size_t>(uint64_t{limit} * kUsualPodCost / std::max(cost, kUsualPodCost), 1);
}

// The recorder has a name of its own, because the spam filter counts by source and object, and the owner's controller
// has just used up its share with SuccessfulCreate.
PodBacklog::PodBacklog(const ControllerContext& context)
    : limit_(static_cast<size_t>(std::max(context.options.max_unscheduled_pods, 0))),
      events_(context.events->recorder("pod-backlog")) {}

size_t PodBacklog::allowed(const api::corev1::ObjectReference& owner, size_t wanted, std::span<const PodPointer> pods,
                           size_t cost, bool backing_off) {
  if (limit_ == 0 || wanted == 0) return wanted;
  const size_t capacity = backlog_capacity(limit_, cost);
  const auto waiting = static_cast<size_t>(std::ranges::count_if(pods, waits_for_node));
  const auto refused =
      static_cast<size_t>(std::ranges::count_if(pods, [](const PodPointer& pod) { return was_refused(*pod); }));
  if (waiting + refused < capacity) return std::min(wanted, capacity - waiting - refused);
  if (waiting == 0 && !backing_off) return 1;
  events_.warning(
      owner, "TooManyUnscheduledPods",
      fmt::format("Not creating more pods while {} wait for a node or were refused by one. Lower the number "
                  "of pods, see why they are not scheduled, or raise --max-unscheduled-pods",
                  capacity));
  return 0;
}

}  // namespace trireme::controllers
