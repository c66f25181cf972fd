#include <fmt/format.h>

#include <algorithm>

#include "api/containers.h"
#include "api/selectors.h"
#include "api/status_convert.h"
#include "api/validation/equal.h"
#include "api/validation/resources.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/extensions/definitions.h"

namespace trireme::apiserver::admission {
namespace {

namespace core = api::corev1;

class AlwaysDeny final : public Plugin {
 public:
  std::string_view name() const override { return "AlwaysDeny"; }

  /// The server's own writes pass, because it cannot start without them.
  Status admit(Attributes& attributes) override {
    if (attributes.user->name == authn::server_itself().name) return {};
    return forbidden(attributes, "admission control is denying all modifications");
  }
};

class AlwaysPullImages final : public Plugin {
 public:
  std::string_view name() const override { return "AlwaysPullImages"; }

  Status admit(Attributes& attributes) override {
    each_new_image(attributes, [](auto& container) { container.image_pull_policy = core::kPullAlways; });
    each_image_volume(attributes,
                      [](core::Volume& volume) { volume.volume_source.image->pull_policy = core::kPullAlways; });
    return {};
  }

  Status validate(const Attributes& attributes) override {
    Status refusal;
    each_new_image(attributes, [&](const auto& container) {
      if (container.image_pull_policy == core::kPullAlways) return;
      refusal =
          forbidden(attributes, fmt::format("container \"{}\" must have the imagePullPolicy Always", container.name));
    });
    each_image_volume(attributes, [&](const core::Volume& volume) {
      if (volume.volume_source.image->pull_policy == core::kPullAlways) return;
      refusal = forbidden(attributes, fmt::format("volume \"{}\" must have the pullPolicy Always", volume.name));
    });
    return refusal;
  }

 private:
  /// Of a new pod only, because volumes are immutable.
  template <typename Visit>
  static void each_image_volume(const Attributes& attributes, const Visit& visit) {
    auto* pod = attributes.object != nullptr ? attributes.object->as<core::Pod>() : nullptr;
    if (pod == nullptr || attributes.old_object != nullptr) return;
    for (core::Volume& volume : pod->spec.volumes) {
      if (volume.volume_source.image) visit(volume);
    }
  }

  /// The containers whose image the stored pod does not have; those of `kubectl debug`, too.
  template <typename Visit>
  static void each_new_image(const Attributes& attributes, const Visit& visit) {
    auto* pod = attributes.object != nullptr ? attributes.object->as<core::Pod>() : nullptr;
    if (pod == nullptr || attributes.subresource == "status") return;
    std::set<std::string> known;
    if (attributes.old_object != nullptr) {
      api::each_container(attributes.old_object->as<core::Pod>()->spec,
                          [&](const auto& each) { known.insert(each.image); });
    }
    api::each_container(pod->spec, [&](auto& each) {
      if (!known.contains(each.image)) visit(each);
    });
  }
};

class DenyServiceExternalIps final : public Plugin {
 public:
  std::string_view name() const override { return "DenyServiceExternalIPs"; }

  Status validate(const Attributes& attributes) override {
    const auto* service = written<core::Service>(attributes);
    if (service == nullptr) return {};
    const auto* old = attributes.old_object != nullptr ? attributes.old_object->as<core::Service>() : nullptr;
    const auto is_new = [&](const std::string& address) {
      return old == nullptr || std::ranges::count(old->spec.external_ips, address) == 0;
    };
    if (std::ranges::none_of(service->spec.external_ips, is_new)) return {};
    return forbidden(attributes, "Use of external IPs is denied by admission control");
  }
};

class ExtendedResourceToleration final : public Plugin {
 public:
  std::string_view name() const override { return "ExtendedResourceToleration"; }

  Status admit(Attributes& attributes) override {
    auto* pod = written<core::Pod>(attributes);
    if (pod == nullptr) return {};
    std::set<std::string> extended;
    api::each_container(pod->spec, [&](const auto& container) {
      for (const auto& [resource, amount] : container.resources.requests) {
        if (api::validation::is_extended_resource(resource)) extended.insert(resource);
      }
    });
    for (const std::string& resource : extended) {
      core::Toleration wanted;
      wanted.key = resource;
      wanted.operator_ = core::kTolerationOpExists;
      wanted.effect = core::kTaintEffectNoSchedule;
      const auto is_same = [&](const core::Toleration& each) { return api::validation::semantic_equal(each, wanted); };
      if (std::ranges::none_of(pod->spec.tolerations, is_same)) pod->spec.tolerations.push_back(std::move(wanted));
    }
    return {};
  }
};

class LimitHardAntiAffinity final : public Plugin {
 public:
  std::string_view name() const override { return "LimitPodHardAntiAffinityTopology"; }

  Status validate(const Attributes& attributes) override {
    const auto* pod = written<core::Pod>(attributes);
    if (pod == nullptr || !pod->spec.affinity || !pod->spec.affinity->pod_anti_affinity) return {};
    for (const auto& term :
         pod->spec.affinity->pod_anti_affinity->required_during_scheduling_ignored_during_execution) {
      if (term.topology_key == core::kLabelHostname) continue;
      return forbidden(
          attributes,
          fmt::format("affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey {} but only key {} is allowed",
                      term.topology_key, core::kLabelHostname));
    }
    return {};
  }
};

class PodNodeSelector final : public Plugin {
 public:
  PodNodeSelector(std::shared_ptr<Caches> caches, NodeSelectors configured)
      : caches_(std::move(caches)), configured_(std::move(configured)) {}
  std::string_view name() const override { return "PodNodeSelector"; }

  Status admit(Attributes& attributes) override { return apply(attributes, /*add=*/true); }
  Status validate(const Attributes& attributes) override { return apply(attributes, /*add=*/false); }

 private:
  Status apply(const Attributes& attributes, bool add) const {
    auto* pod = created<core::Pod>(attributes);
    if (pod == nullptr) return {};
    TRY_ASSIGN(const auto ns, caches_->get<core::Namespace>("", attributes.ns));
    const auto own = ns->metadata.annotations.find("scheduler.alpha.kubernetes.io/node-selector");
    TRY_ASSIGN(const auto selector, api::LabelSelector::parse(own != ns->metadata.annotations.end()
                                                                  ? own->second
                                                                  : setting("clusterDefaultNodeSelector")));
    for (const api::LabelRequirement& label : selector.requirements()) {
      if (label.op != api::SelectorOperator::kEquals)
        return forbidden(attributes, "the namespace's node selector is not KEY=VALUE,…");
      if (add && !pod->spec.node_selector.contains(label.key))
        pod->spec.node_selector[label.key] = label.values.front();
    }
    if (!selector.matches(pod->spec.node_selector)) {
      return forbidden(attributes, "pod node label selector conflicts with its namespace node label selector");
    }
    TRY_ASSIGN(const auto whitelist, api::LabelSelector::parse(setting(attributes.ns)));
    for (const auto& label : pod->spec.node_selector) {
      const auto lists = [&](const api::LabelRequirement& each) {
        return each.key == label.first && each.values == std::vector{label.second};
      };
      if (whitelist.requirements().empty() || std::ranges::any_of(whitelist.requirements(), lists)) continue;
      return forbidden(attributes, "pod node label selector labels conflict with its namespace whitelist");
    }
    return {};
  }

  std::string setting(const std::string& name) const { return configured_.contains(name) ? configured_.at(name) : ""; }

  const std::shared_ptr<Caches> caches_;
  const NodeSelectors configured_;
};

class OwnerReferencePermissions final : public Plugin {
 public:
  explicit OwnerReferencePermissions(std::shared_ptr<authz::Authorizer> authorizer)
      : authorizer_(std::move(authorizer)) {}
  std::string_view name() const override { return "OwnerReferencesPermissionEnforcement"; }

  Status validate(const Attributes& attributes) override {
    if (attributes.object == nullptr || attributes.object->type().metadata_offset < 0) return {};
    const auto& owners = attributes.object->metadata().owner_references;
    const auto before = attributes.old_object != nullptr ? attributes.old_object->metadata().owner_references
                                                         : std::vector<api::metav1::OwnerReference>();
    if (std::ranges::equal(owners, before,
                           [](const auto& a, const auto& b) { return api::validation::semantic_equal(a, b); }))
      return {};
    if (attributes.old_object != nullptr &&
        !may(attributes, "delete", *attributes.resource, attributes.subresource, attributes.name)) {
      return forbidden(attributes, "cannot set an ownerRef on a resource you can't delete");
    }
    for (const auto& owner : owners) {
      const auto blocked = [&](const auto& each) {
        return each.uid == owner.uid && each.block_owner_deletion.value_or(false);
      };
      if (!blocked(owner) || std::ranges::any_of(before, blocked)) continue;
      TRY_ASSIGN(const auto served, attributes.definitions->served());
      const api::ResourceInfo* resource = api::find_kind(owner.api_version, owner.kind);
      if (const auto custom = served->find_kind(owner.api_version, owner.kind)) resource = custom->resource;
      if (resource != nullptr && may(attributes, "update", *resource, "finalizers", owner.name)) continue;
      return forbidden(
          attributes,
          "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on");
    }
    return {};
  }

 private:
  bool may(const Attributes& attributes, const char* verb, const api::ResourceInfo& resource,
           const std::string& subresource, const std::string& name) const {
    return authorizer_
        ->authorize({.user = *attributes.user,
                     .verb = verb,
                     .group = resource.group,
                     .version = resource.version,
                     .resource = resource.resource,
                     .subresource = subresource,
                     .namespace_ = resource.namespaced ? attributes.ns : "",
                     .name = name,
                     .is_resource = true})
        .allowed();
  }

  const std::shared_ptr<authz::Authorizer> authorizer_;
};

}  // namespace

std::vector<std::shared_ptr<Plugin>> optional_plugins(const std::shared_ptr<Caches>& caches,
                                                      std::shared_ptr<authz::Authorizer> authorizer,
                                                      const Configuration& configuration) {
  return {std::make_shared<LimitHardAntiAffinity>(),
          std::make_shared<AlwaysPullImages>(),
          image_policy_plugin(configuration.image_policy, caches->options().clock),
          std::make_shared<PodNodeSelector>(caches, configuration.node_selectors),
          toleration_restriction_plugin(configuration.tolerations, caches),
          event_rate_limit_plugin(configuration.event_limits, caches->options().clock),
          std::make_shared<ExtendedResourceToleration>(),
          std::make_shared<OwnerReferencePermissions>(std::move(authorizer)),
          std::make_shared<DenyServiceExternalIps>(),
          std::make_shared<AlwaysDeny>()};
}

}  // namespace trireme::apiserver::admission
