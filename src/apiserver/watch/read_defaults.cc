#include "apiserver/watch/read_defaults.h"

namespace trireme::apiserver {
namespace {

/// A Service that was last written before dual-stack (1.20) has only `clusterIP`.
void complete_old_service(api::corev1::ServiceSpec& spec) {
  if (spec.cluster_ip.empty() || !spec.cluster_ips.empty()) return;
  spec.cluster_ips = {spec.cluster_ip};
  // A headless Service gets the cluster's family at its next write.
  if (!spec.ip_families.empty() || spec.cluster_ip == "None") return;
  spec.ip_families = {spec.cluster_ip.contains(':') ? "IPv6" : "IPv4"};
  spec.ip_family_policy = "SingleStack";
}

}  // namespace

void sync_data_sources(api::corev1::PersistentVolumeClaimSpec& spec) {
  if (spec.data_source && !spec.data_source_ref) {
    auto& reference = spec.data_source_ref.emplace();
    reference.api_group = spec.data_source->api_group;
    reference.kind = spec.data_source->kind;
    reference.name = spec.data_source->name;
  } else if (spec.data_source_ref && !spec.data_source && spec.data_source_ref->namespace_.value_or("").empty()) {
    auto& source = spec.data_source.emplace();
    source.api_group = spec.data_source_ref->api_group;
    source.kind = spec.data_source_ref->kind;
    source.name = spec.data_source_ref->name;
  }
}

void apply_read_defaults(api::Object& object) {
  if (auto* service = object.as<api::corev1::Service>()) complete_old_service(service->spec);
  if (auto* claim = object.as<api::corev1::PersistentVolumeClaim>()) sync_data_sources(claim->spec);
}

}  // namespace trireme::apiserver
