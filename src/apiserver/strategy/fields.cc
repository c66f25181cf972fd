// What field selectors can select on.

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "api/custom_resource.h"
#include "api/status_convert.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/types/certificatesv1.h"
#include "api/types/corev1.h"
#include "api/types/eventsv1.h"
#include "api/types/resourcev1.h"
#include "apiserver/strategy/strategy.h"

namespace trireme::apiserver::strategy {
namespace {

using namespace api;  // NOLINT: kinds of several groups

struct Field {
  const TypeInfo* type;
  std::string_view name;
  std::string (*value)(const void* object);
};

/// `get` is a captureless lambda from a const T& to the field's text.
template <typename T, typename Get>
Field field(std::string_view name, Get) {
  return {&type_info<T>(), name,
          [](const void* object) -> std::string { return Get()(*static_cast<const T*>(object)); }};
}

std::string text(bool value) { return value ? "true" : "false"; }

using corev1::ObjectReference;

template <typename E>
const ObjectReference& about(const E& event);
template <>
const ObjectReference& about(const corev1::Event& event) {
  return event.involved_object;
}
template <>
const ObjectReference& about(const eventsv1::Event& event) {
  return event.regarding;
}

/// Either event kind has the values under the names of both, because they are one stored kind.
template <typename E>
void add_references(std::vector<Field>& fields) {
  auto add = [&](std::string_view core, std::string_view modern, auto get) {
    fields.push_back(field<E>(core, get));
    fields.push_back(field<E>(modern, get));
  };
  add("involvedObject.kind", "regarding.kind", [](const E& e) { return about(e).kind; });
  add("involvedObject.namespace", "regarding.namespace", [](const E& e) { return about(e).namespace_; });
  add("involvedObject.name", "regarding.name", [](const E& e) { return about(e).name; });
  add("involvedObject.uid", "regarding.uid", [](const E& e) { return about(e).uid; });
  add("involvedObject.apiVersion", "regarding.apiVersion", [](const E& e) { return about(e).api_version; });
  add("involvedObject.resourceVersion", "regarding.resourceVersion",
      [](const E& e) { return about(e).resource_version; });
  add("involvedObject.fieldPath", "regarding.fieldPath", [](const E& e) { return about(e).field_path; });
}

std::vector<Field> all_fields() {
  using Pod = corev1::Pod;
  std::vector<Field> fields = {
      field<Pod>("spec.nodeName", [](const Pod& p) { return p.spec.node_name; }),
      field<Pod>("spec.host", [](const Pod& p) { return p.spec.node_name; }),
      field<Pod>("spec.restartPolicy", [](const Pod& p) { return p.spec.restart_policy; }),
      field<Pod>("spec.schedulerName", [](const Pod& p) { return p.spec.scheduler_name; }),
      field<Pod>("spec.serviceAccountName", [](const Pod& p) { return p.spec.service_account_name; }),
      field<Pod>("spec.hostNetwork", [](const Pod& p) { return text(p.spec.host_network); }),
      field<Pod>("status.phase", [](const Pod& p) { return p.status.phase; }),
      field<Pod>("status.podIP", [](const Pod& p) { return p.status.pod_ip; }),
      field<Pod>("status.podIPs", [](const Pod& p) { return p.status.pod_ip; }),
      field<Pod>("status.nominatedNodeName", [](const Pod& p) { return p.status.nominated_node_name; }),
      field<corev1::Node>("spec.unschedulable", [](const corev1::Node& n) { return text(n.spec.unschedulable); }),
      field<corev1::Namespace>("status.phase", [](const corev1::Namespace& n) { return n.status.phase; }),
      field<corev1::Secret>("type", [](const corev1::Secret& s) { return s.type; }),
      field<corev1::Service>("spec.clusterIP", [](const corev1::Service& s) { return s.spec.cluster_ip; }),
      field<corev1::Service>("spec.type", [](const corev1::Service& s) { return s.spec.type; }),
      field<corev1::ReplicationController>(
          "status.replicas", [](const corev1::ReplicationController& c) { return std::to_string(c.status.replicas); }),
      field<batchv1::Job>("status.successful",
                          [](const batchv1::Job& j) { return std::to_string(j.status.succeeded); }),
      field<certificatesv1::CertificateSigningRequest>(
          "spec.signerName", [](const certificatesv1::CertificateSigningRequest& r) { return r.spec.signer_name; }),
      field<resourcev1::ResourceSlice>(
          "spec.nodeName", [](const resourcev1::ResourceSlice& s) { return s.spec.node_name.value_or(""); }),
      field<resourcev1::ResourceSlice>("spec.driver", [](const resourcev1::ResourceSlice& s) { return s.spec.driver; }),
      field<corev1::Event>("reason", [](const corev1::Event& e) { return e.reason; }),
      field<corev1::Event>("type", [](const corev1::Event& e) { return e.type; }),
      field<corev1::Event>("reportingComponent", [](const corev1::Event& e) { return e.reporting_component; }),
      field<corev1::Event>("reportingController", [](const corev1::Event& e) { return e.reporting_component; }),
      field<corev1::Event>("source",
                           [](const corev1::Event& e) {
                             return e.source.component.empty() ? e.reporting_component : e.source.component;
                           }),
      field<eventsv1::Event>("reason", [](const eventsv1::Event& e) { return e.reason; }),
      field<eventsv1::Event>("type", [](const eventsv1::Event& e) { return e.type; }),
      field<eventsv1::Event>("reportingController", [](const eventsv1::Event& e) { return e.reporting_controller; }),
      field<eventsv1::Event>("reportingComponent", [](const eventsv1::Event& e) { return e.reporting_controller; }),
      field<eventsv1::Event>("source",
                             [](const eventsv1::Event& e) {
                               const auto& component = e.deprecated_source.component;
                               return component.empty() ? e.reporting_controller : component;
                             }),
  };
  add_references<corev1::Event>(fields);
  add_references<eventsv1::Event>(fields);
  return fields;
}

const std::vector<Field>& fields() {
  static const std::vector<Field> kFields = all_fields();
  return kFields;
}

const Field* find_field(const TypeInfo& type, std::string_view name) {
  for (const Field& each : fields()) {
    if (each.type == &type && each.name == name) return &each;
  }
  return nullptr;
}

}  // namespace

bool field_supported(const TypeInfo& type, std::string_view field) {
  if (&type == &type_info<corev1::Event>() && (field.starts_with("regarding.") || field == "reportingController")) {
    return false;
  }
  if (&type == &type_info<eventsv1::Event>() &&
      (field.starts_with("involvedObject.") || field == "source" || field == "reportingComponent")) {
    return false;
  }
  // Kinds of the cluster with fields of their own do without the namespace, others take it.
  const bool in_no_namespace = &type == &type_info<corev1::Node>() || &type == &type_info<corev1::Namespace>() ||
                               &type == &type_info<resourcev1::ResourceSlice>() ||
                               &type == &type_info<certificatesv1::CertificateSigningRequest>();
  if (field == "metadata.namespace") return !in_no_namespace;
  return field == "metadata.name" || find_field(type, field) != nullptr;
}

std::string unsupported_field(const TypeInfo& type, std::string_view field) {
  if (&type == &type_info<batchv1::Job>()) return fmt::format("field label {} not supported for Job", go_quote(field));
  if (&type == &type_info<resourcev1::ResourceSlice>()) {
    return fmt::format("field label not supported for resource.k8s.io/v1, Kind=ResourceSlice: {}", field);
  }
  const bool has_own = std::ranges::find(fields(), &type, &Field::type) != fields().end();
  if (has_own || is_custom(type)) return fmt::format("field label not supported: {}", field);
  return fmt::format("{} is not a known field selector: only \"metadata.name\", \"metadata.namespace\"",
                     go_quote(field));
}

std::string field_value(const Object& object, std::string_view field) {
  if (field == "metadata.name") return object.metadata().name;
  if (field == "metadata.namespace") return object.metadata().namespace_;
  const Field* found = find_field(object.type(), field);
  return found == nullptr ? std::string() : found->value(object.data());
}

}  // namespace trireme::apiserver::strategy
