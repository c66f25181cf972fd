#include "controllers/servicecidr/service_cidr_controller.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/volumes.h"
#include "base/ip_address.h"
#include "controllers/support/finalizers.h"

namespace trireme::controllers {
namespace {

constexpr std::string_view kServiceCidrFinalizer = "networking.k8s.io/service-cidr-finalizer";
/// Time for every API server to learn of the deletion and to stop allocating from the range.
constexpr Duration kRangeDeletionGrace = std::chrono::seconds(10);

bool covers(const api::networkingv1::ServiceCIDR& object, const IpAddress& address) {
  return std::ranges::any_of(object.spec.cidrs, [&](const std::string& cidr) {
    const auto range = IpPrefix::parse(cidr);
    return range && range->contains(address);
  });
}

}  // namespace

ServiceCidrController::ServiceCidrController(const ControllerContext& context)
    : Controller(context, "service-cidr-controller"),
      ranges_(context.informers->informer<ServiceCidr>()),
      addresses_(context.informers->informer<api::networkingv1::IPAddress>()) {
  ranges_.add_handler([this](const auto&, const auto& after) {
    if (after) enqueue(after->metadata.name);
    enqueue_deleted();
  });
  addresses_.add_handler([this](const auto&, const auto& after) {
    if (!after) enqueue_deleted();
  });
}

void ServiceCidrController::enqueue_deleted() {
  for (const auto& object : ranges_.list()) {
    if (object->metadata.deletion_timestamp) enqueue(object->metadata.name);
  }
}

bool ServiceCidrController::is_needed(const ServiceCidr& object) const {
  const auto ranges = ranges_.list();
  return std::ranges::any_of(addresses_.list(), [&](const auto& allocated) {
    const auto address = IpAddress::parse(allocated->metadata.name);
    if (!address || !covers(object, *address)) return false;
    if (allocated->metadata.labels.get(api::networkingv1::kLabelManagedBy) != "ipallocator.k8s.io") return false;
    return std::ranges::none_of(
        ranges, [&](const auto& other) { return !other->metadata.deletion_timestamp && covers(*other, *address); });
  });
}

Status ServiceCidrController::set_ready(ServiceCidr object, bool ready) {
  api::metav1::Condition condition;
  condition.type = api::networkingv1::kServiceCIDRConditionReady;
  condition.status = ready ? api::metav1::kConditionTrue : api::metav1::kConditionFalse;
  condition.reason = ready ? "" : api::networkingv1::kServiceCIDRReasonTerminating;
  condition.message =
      ready ? "Kubernetes Service CIDR is ready"
            : "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR";
  if (!api::set_condition(object.status.conditions, std::move(condition), clock().now())) return {};
  const Status written = client().update_status(object).status();
  return written.is(Reason::kNotFound) ? Status() : written;
}

Result<Outcome> ServiceCidrController::reconcile(const std::string& key) {
  const auto object = ranges_.get(key);
  if (!object) return Outcome::done();
  const bool held = api::has_finalizer(object->metadata, kServiceCidrFinalizer);
  if (!object->metadata.deletion_timestamp) {
    TRY(held ? set_ready(*object, true) : set_finalizer(client(), *object, kServiceCidrFinalizer, true));
  } else if (is_needed(*object)) {
    TRY(set_ready(*object, false));
  } else if (held) {
    const Duration left = object->metadata.deletion_timestamp->wall() + kRangeDeletionGrace - clock().now();
    if (left > Duration::zero()) return Outcome::again_after(left);
    TRY(set_finalizer(client(), *object, kServiceCidrFinalizer, false));
  }
  return Outcome::done();
}

}  // namespace trireme::controllers
