#include "apiserver/registry/components.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status_convert.h"
#include "api/types/coordinationv1.h"
#include "api/types/corev1.h"
#include "apiserver/http/views.h"
#include "apiserver/registry/selection.h"

namespace trireme::apiserver {
namespace {

using api::coordinationv1::Lease;
using api::corev1::ComponentStatus;

/// OK while a component holds the lease kube-system/`name`.
Status check_lease(Caches& caches, WallTime now, std::string_view name) {
  const auto found = caches.get<Lease>("kube-system", name);
  if (found.status().is(Reason::kNotFound)) {
    return Status::unavailable(fmt::format("there is no lease kube-system/{}: none has run yet", name));
  }
  if (!found.ok()) return found.status();
  const auto& spec = (*found)->spec;
  if (!spec.holder_identity || spec.holder_identity->empty() || !spec.renew_time || !spec.lease_duration_seconds) {
    return Status::unavailable(fmt::format("nobody holds the lease kube-system/{}", name));
  }
  const Duration age = now - spec.renew_time->wall();
  if (age <= Seconds(*spec.lease_duration_seconds)) return {};
  return Status::unavailable(fmt::format("{} has not renewed the lease kube-system/{} for {} s", *spec.holder_identity,
                                         name, std::chrono::duration_cast<std::chrono::seconds>(age).count()));
}

ComponentStatus status_of(const std::string& name, const Status& health) {
  ComponentStatus out;
  out.metadata.name = name;
  auto& condition = out.conditions.emplace_back();
  condition.type = api::corev1::kComponentHealthy;
  condition.status = health.ok() ? api::corev1::kConditionTrue : api::corev1::kConditionFalse;
  condition.message = health.ok() ? "ok" : health.message();
  return out;
}

}  // namespace

Components::Components(std::shared_ptr<Caches> caches) : caches_(std::move(caches)) {
  const auto by_lease = [this](const char* lease) {
    return [this, lease] { return check_lease(*caches_, caches_->options().clock->now(), lease); };
  };
  checks_ = {{"scheduler", by_lease("kube-scheduler")},
             {"controller-manager", by_lease("kube-controller-manager")},
             {"etcd-0", [this] { return caches_->options().store->current_revision().status(); }}};
}

bool Components::serves(const api::ResourceInfo& resource) {
  return resource.type == &api::type_info<ComponentStatus>();
}

void Components::set_local(const std::string& component, std::function<bool()> runs_here) {
  for (auto& [name, check] : checks_) {
    if (name != component) continue;
    check = [runs_here = std::move(runs_here), by_lease = std::move(check)] {
      return runs_here() ? Status() : by_lease();
    };
    return;
  }
}

void Components::serve(RequestContext& context, const api::ResourceInfo& resource) const {
  context.warnings.add("v1 ComponentStatus is deprecated in v1.19+");
  const Clock& clock = *caches_->options().clock;
  const auto answer = [&](const std::string& name, const Check& check) {
    return std::make_shared<const CachedObject>(std::string(), 0, api::Object::of(status_of(name, check())));
  };
  if (context.info.verb == "get") {
    const auto found = std::ranges::find(checks_, context.info.name, &std::pair<std::string, Check>::first);
    if (found == checks_.end()) return context.fail(api::not_found(resource, context.info.name));
    return respond_cached(context, 200, resource, answer(found->first, found->second), clock);
  }
  const auto selection = Selection::parse(resource, "", context.query, "/");
  if (!selection.ok()) return context.fail(selection.status());
  ListPage page;
  for (const auto& [name, check] : checks_) {
    CachedPointer each = answer(name, check);
    if (selection->matches(each->object())) page.items.push_back(std::move(each));
  }
  respond_list(context, resource, page, clock);
}

}  // namespace trireme::apiserver
