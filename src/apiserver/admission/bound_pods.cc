// The plugins that compare a pod with the node that it is bound to.

#include <fmt/format.h>

#include "api/declared_features.h"
#include "api/pod_resources.h"
#include "api/status_convert.h"
#include "apiserver/admission/plugins.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

namespace corev1 = api::corev1;

/// The pod of an update that changes the spec of a bound pod; null for all other requests.
const corev1::Pod* changed_bound_pod(const Attributes& attributes) {
  if (attributes.operation != Operation::kUpdate || attributes.old_object == nullptr) return nullptr;
  const auto* pod = attributes.object->as<corev1::Pod>();
  if (pod == nullptr || pod->spec.node_name.empty()) return nullptr;
  return pod->metadata.generation != attributes.old_object->metadata().generation ? pod : nullptr;
}

Result<std::shared_ptr<const corev1::Node>> node_of(const corev1::Pod& pod, const Attributes& attributes,
                                                    Caches& caches) {
  auto node = caches.get<corev1::Node>("", pod.spec.node_name);
  if (!node.status().is(Reason::kNotFound)) return node;
  return forbidden(attributes, fmt::format("node {} not found", api::go_quote(pod.spec.node_name)));
}

class NodePlugin : public Plugin {
 public:
  explicit NodePlugin(std::shared_ptr<Caches> caches) : caches_(std::move(caches)) {}

 protected:
  const std::shared_ptr<Caches> caches_;
};

class PodTopologyLabels final : public NodePlugin {
 public:
  using NodePlugin::NodePlugin;
  std::string_view name() const override { return "PodTopologyLabels"; }

  Status admit(Attributes& attributes) override {
    if (auto* pod = created<corev1::Pod>(attributes)) return copy_labels(pod->spec.node_name, pod->metadata);
    auto* binding = attributes.subresource == "binding" ? attributes.object->as<corev1::Binding>() : nullptr;
    return binding != nullptr && binding->target.kind == "Node" ? copy_labels(binding->target.name, binding->metadata)
                                                                : Status();
  }

 private:
  Status copy_labels(const std::string& node_name, api::metav1::ObjectMeta& metadata) const {
    if (node_name.empty()) return {};
    const auto node = caches_->get<corev1::Node>("", node_name);
    if (!node.ok()) return node.status().is(Reason::kNotFound) ? Status() : node.status();
    const auto& labels = (*node)->metadata.labels;
    for (const std::string_view key : {corev1::kLabelTopologyZone, corev1::kLabelTopologyRegion}) {
      if (const auto label = labels.find(key); label != labels.end()) metadata.labels[label->first] = label->second;
    }
    return {};
  }
};

class NodeDeclaredFeatureValidator final : public NodePlugin {
 public:
  using NodePlugin::NodePlugin;
  std::string_view name() const override { return "NodeDeclaredFeatureValidator"; }

  Status validate(const Attributes& attributes) override {
    const corev1::Pod* pod = changed_bound_pod(attributes);
    if (pod == nullptr) return {};
    auto needed = api::features_needed_to_update(pod->spec, attributes.old_object->as<corev1::Pod>()->spec);
    if (needed.empty()) return {};
    TRY_ASSIGN(const auto node, node_of(*pod, attributes, *caches_));
    std::erase_if(needed, [&](std::string_view feature) { return api::declares(*node, feature); });
    if (needed.empty()) return {};
    return forbidden(attributes, fmt::format("pod update requires features {} which are not available on node {}",
                                             join_texts(needed, ", "), api::go_quote(node->metadata.name)));
  }
};

class PodResizeValidator final : public NodePlugin {
 public:
  using NodePlugin::NodePlugin;
  std::string_view name() const override { return "PodResizeValidator"; }

  Status validate(const Attributes& attributes) override {
    const corev1::Pod* pod = attributes.subresource == "resize" ? changed_bound_pod(attributes) : nullptr;
    if (pod == nullptr) return {};
    TRY_ASSIGN(const auto node, node_of(*pod, attributes, *caches_));
    const auto& labels = node->metadata.labels;
    if (const auto os = labels.find(corev1::kLabelOSStable); os != labels.end() && os->second != corev1::kLinux) {
      return refuse(attributes, "UnsupportedPlatform",
                    fmt::format("pod resize is only supported on linux nodes, node {} is {}",
                                api::go_quote(node->metadata.name), api::go_quote(os->second)));
    }
    const api::ResourceList requests = api::pod_requests(pod->spec);
    std::vector<std::string> lacking;
    for (const std::string_view resource : {corev1::kResourceCPU, corev1::kResourceMemory}) {
      const Quantity wanted = requests.get(resource);
      const Quantity allocatable = node->status.allocatable.get(resource);
      const int unit = resource == corev1::kResourceCPU ? -3 : 0;
      if (wanted > allocatable)
        lacking.push_back(
            fmt::format("{}, requested: {}, allocatable: {}", resource, wanted.scaled(unit), allocatable.scaled(unit)));
    }
    if (lacking.empty()) return {};
    return refuse(attributes, "NodeCapacity",
                  fmt::format("node didn't have enough allocatable resources: {}", join_texts(lacking, "; ")));
  }

 private:
  static Status refuse(const Attributes& attributes, std::string cause, std::string_view why) {
    const Status refusal = forbidden(attributes, why);
    StatusDetails details = refusal.details();
    details.causes.push_back({std::move(cause), "", ""});
    return {refusal.reason(), refusal.message(), std::move(details)};
  }
};

}  // namespace

std::shared_ptr<Plugin> pod_topology_labels_plugin(std::shared_ptr<Caches> caches) {
  return std::make_shared<PodTopologyLabels>(std::move(caches));
}

std::shared_ptr<Plugin> declared_features_plugin(std::shared_ptr<Caches> caches) {
  return std::make_shared<NodeDeclaredFeatureValidator>(std::move(caches));
}

std::shared_ptr<Plugin> resize_validator_plugin(std::shared_ptr<Caches> caches) {
  return std::make_shared<PodResizeValidator>(std::move(caches));
}

}  // namespace trireme::apiserver::admission
