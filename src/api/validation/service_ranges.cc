// ServiceCIDRs and IPAddresses.

#include "api/codec.h"
#include "api/legacy_ip.h"
#include "api/types/networkingv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"

namespace trireme::api::validation {
namespace {

using networkingv1::IPAddress;
using networkingv1::ServiceCIDR;

bool is_ipv6_range(std::string_view cidr) { return cidr.contains(':'); }

void check_service_ranges(const networkingv1::ServiceCIDRSpec& spec, ErrorList& errors) {
  const Path at("spec.cidrs");
  const auto& cidrs = spec.cidrs;
  if (cidrs.empty()) return errors.required(at, "at least one CIDR required");
  if (cidrs.size() > 2) return errors.invalid(at, cidrs, "may only hold up to 2 values");
  const size_t before = errors.size();
  for (size_t i = 0; i < cidrs.size(); ++i) errors.invalid_each(at.index(i), cidrs[i], strict_cidr_problems(cidrs[i]));
  if (cidrs.size() == 2 && errors.size() == before && is_ipv6_range(cidrs[0]) == is_ipv6_range(cidrs[1])) {
    errors.invalid(at, cidrs,
                   "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64");
  }
}

void service_cidr_create(const ServiceCIDR& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_service_ranges(object.spec, errors);
}

/// The only possible change is a range of the second family.
void service_cidr_update(const ServiceCIDR& updated, const ServiceCIDR& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  const Path at("spec.cidrs");
  const auto& now = updated.spec.cidrs;
  const auto& before = old.spec.cidrs;
  if (now.size() < before.size() || now.size() > 2) return errors.invalid(at, now, kImmutable);
  for (size_t i = 0; i < before.size(); ++i) check_immutable(now[i], before[i], at.index(i), errors);
  if (now.size() > before.size()) check_service_ranges(updated.spec, errors);
}

void check_parent(const networkingv1::ParentReference& parent, const Path& at, ErrorList& errors) {
  if (!parent.group.empty()) check_dns_subdomain(parent.group, at.child("group"), errors);
  if (parent.resource.empty()) errors.required(at.child("resource"));
  if (parent.name.empty()) errors.required(at.child("name"));
  check_name(NameRule::kPathSegment, parent.resource, at.child("resource"), errors);
  check_name(NameRule::kPathSegment, parent.name, at.child("name"), errors);
  check_name(NameRule::kPathSegment, parent.namespace_, at.child("namespace"), errors);
}

void ip_address_create(const IPAddress& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kIpAddress, Path("metadata"), errors);
  const Path at("spec.parentRef");
  if (!object.spec.parent_ref) return errors.required(at);
  check_parent(*object.spec.parent_ref, at, errors);
}

void ip_address_update(const IPAddress& updated, const IPAddress& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  ip_address_create(updated, errors);
  if (semantic_equal(updated.spec, old.spec)) return;
  const auto& parent = updated.spec.parent_ref;
  errors.invalid(Path("spec.parentRef"), shown_json(parent), kImmutable);
}

}  // namespace

std::span<const KindRules> service_range_rules() {
  static const KindRules kRules[] = {
      kind_rules<ServiceCIDR, service_cidr_create, service_cidr_update>(),
      kind_rules<IPAddress, ip_address_create, ip_address_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
