#include "explain/stale_values.h"

#include <fmt/format.h>

#include <set>

#include "api/containers.h"
#include "explain/next_steps.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

constexpr size_t kMaxSourcesRead = 10;

struct ValueSource {
  bool is_secret = false;
  std::string name;
  std::string_view way;
  auto operator<=>(const ValueSource&) const = default;
};

std::set<ValueSource> read_once_by(const corev1::Container& container, const corev1::Pod& pod) {
  std::set<ValueSource> sources;
  const auto add = [&](const auto& secret, const auto& map) {
    if (secret) sources.insert({true, secret->local_object_reference.name, "its environment"});
    if (map) sources.insert({false, map->local_object_reference.name, "its environment"});
  };
  for (const corev1::EnvFromSource& each : container.env_from) add(each.secret_ref, each.config_map_ref);
  for (const corev1::EnvVar& each : container.env) {
    if (each.value_from) add(each.value_from->secret_key_ref, each.value_from->config_map_key_ref);
  }
  for (const corev1::VolumeMount& mount : container.volume_mounts) {
    const auto volume = std::ranges::find(pod.spec.volumes, mount.name, &corev1::Volume::name);
    if ((mount.sub_path.empty() && mount.sub_path_expr.empty()) || volume == pod.spec.volumes.end()) continue;
    const corev1::VolumeSource& source = volume->volume_source;
    if (source.secret) sources.insert({true, source.secret->secret_name, "a mount with subPath"});
    if (source.config_map)
      sources.insert({false, source.config_map->local_object_reference.name, "a mount with subPath"});
  }
  return sources;
}

}  // namespace

api::Time last_written(const api::metav1::ObjectMeta& metadata, std::string_view field) {
  api::Time written = metadata.creation_timestamp;
  for (const auto& entry : metadata.managed_fields) {
    if (entry.time && entry.fields_v_1 && entry.fields_v_1->text.contains(fmt::format("\"f:{}\"", field)))
      written = std::max(written, *entry.time);
  }
  return written;
}

std::optional<Explanation> stale_values(Reader& reader, const corev1::Pod& pod) {
  size_t read = 0;
  for (const corev1::ContainerStatus& status : pod.status.container_statuses) {
    const corev1::Container* container = api::find_container(pod, status.name);
    if (container == nullptr || !status.state.running) continue;
    for (const ValueSource& source : read_once_by(*container, pod)) {
      if (++read > kMaxSourcesRead) return std::nullopt;
      const api::ResourceInfo& resource =
          source.is_secret ? api::resource_of<corev1::Secret>() : api::resource_of<corev1::ConfigMap>();
      const auto object = reader.raw().get_metadata(resource, pod.metadata.namespace_, source.name);
      if (!object.ok() || last_written(object->metadata, "data") <= status.state.running->started_at) continue;
      return as_note(
          trouble(fmt::format("{} {} was written after container {} of pod {} started, and {} keeps the old values.",
                              resource.kind, source.name, status.name, pod.metadata.name, source.way),
                  "If it needs the new ones, " + restart_step(owner_of(reader, pod), pod, reader.now())));
    }
  }
  return std::nullopt;
}

}  // namespace trireme::explain
