#include "apiserver/strategy/pod_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <tuple>

#include "api/pod_resources.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "apiserver/strategy/address_warnings.h"

namespace trireme::apiserver::strategy {
namespace {

using api::go_quote;
using api::corev1::ContainerPort;
using api::corev1::NodeSelectorTerm;
using api::corev1::PersistentVolumeClaimSpec;
using api::corev1::PodSpec;
using api::corev1::Volume;
using api::corev1::VolumeProjection;
using api::validation::Path;

struct Deprecated {
  std::string_view name;
  std::string_view message;
};

constexpr Deprecated kNodeLabels[] = {
    {"beta.kubernetes.io/arch", "deprecated since v1.14; use \"kubernetes.io/arch\" instead"},
    {"beta.kubernetes.io/os", "deprecated since v1.14; use \"kubernetes.io/os\" instead"},
    {"failure-domain.beta.kubernetes.io/region",
     "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead"},
    {"failure-domain.beta.kubernetes.io/zone", "deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead"},
    {"beta.kubernetes.io/instance-type", "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead"},
    {"app.kubernetes.io/created-by", "deprecated since v1.9"},
    {"scheduler.alpha.kubernetes.io/preferAvoidPods", "deprecated since v1.22; use Taints and Tolerations instead"},
    {"node-role.kubernetes.io/master", "use \"node-role.kubernetes.io/control-plane\" instead"},
};

constexpr Deprecated kPodAnnotations[] = {
    {"scheduler.alpha.kubernetes.io/critical-pod",
     "non-functional in v1.16+; use the \"priorityClassName\" field instead"},
    {"security.alpha.kubernetes.io/sysctls", "non-functional in v1.11+; use the \"sysctls\" field instead"},
    {"security.alpha.kubernetes.io/unsafe-sysctls", "non-functional in v1.11+; use the \"sysctls\" field instead"},
};

constexpr std::string_view kSeccompPod = "seccomp.security.alpha.kubernetes.io/pod";
constexpr std::string_view kSeccompContainer = "container.seccomp.security.alpha.kubernetes.io/";
constexpr std::string_view kUseSeccompField = "non-functional in v1.27+; use the \"seccompProfile\" field instead";
constexpr std::string_view kMatchesNoPod = "a null labelSelector results in matching no pod";

void warn_placement(const PodSpec& spec, const Path& at, WarningList& out) {
  for (const auto& [key, value] : spec.node_selector) {
    const std::string_view message = deprecated_node_label(key);
    if (!message.empty()) warn(out, at.child("nodeSelector").key(key), message);
  }
  if (spec.affinity && spec.affinity->node_affinity) {
    const auto& node = *spec.affinity->node_affinity;
    const Path path = at.child("affinity", "nodeAffinity");
    if (const auto& required = node.required_during_scheduling_ignored_during_execution) {
      const Path terms = path.child("requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms");
      for (size_t i = 0; i < required->node_selector_terms.size(); ++i) {
        warn_node_term(required->node_selector_terms[i], terms.index(i), out);
      }
    }
    const auto& preferred = node.preferred_during_scheduling_ignored_during_execution;
    for (size_t i = 0; i < preferred.size(); ++i) {
      warn_node_term(preferred[i].preference,
                     path.child("preferredDuringSchedulingIgnoredDuringExecution").index(i).child("preference"), out,
                     /*is_preference=*/true);
    }
  }
  for (size_t i = 0; i < spec.topology_spread_constraints.size(); ++i) {
    const auto& constraint = spec.topology_spread_constraints[i];
    const Path path = at.child("topologySpreadConstraints").index(i);
    if (const std::string_view message = deprecated_node_label(constraint.topology_key); !message.empty()) {
      warn(out, path.child("topologyKey"), fmt::format("{} is {}", constraint.topology_key, message));
    }
    if (!constraint.label_selector) warn(out, path.child("labelSelector"), kMatchesNoPod);
  }
}

/// For podAffinity and podAntiAffinity.
template <typename PodAffinityOrAnti>
void warn_pod_affinity(const PodAffinityOrAnti& affinity, const Path& at, WarningList& out) {
  const auto& required = affinity.required_during_scheduling_ignored_during_execution;
  for (size_t i = 0; i < required.size(); ++i) {
    if (required[i].label_selector) continue;
    warn(out, at.child("requiredDuringSchedulingIgnoredDuringExecution").index(i).child("labelSelector"),
         kMatchesNoPod);
  }
  const auto& preferred = affinity.preferred_during_scheduling_ignored_during_execution;
  for (size_t i = 0; i < preferred.size(); ++i) {
    if (preferred[i].pod_affinity_term.label_selector) continue;
    warn(out,
         at.child("preferredDuringSchedulingIgnoredDuringExecution").index(i).child("podAffinityTerm", "labelSelector"),
         kMatchesNoPod);
  }
}

void warn_volumes(const PodSpec& spec, const Path& at, WarningList& out) {
  for (size_t i = 0; i < spec.volumes.size(); ++i) {
    const auto& source = spec.volumes[i].volume_source;
    const Path path = at.child("volumes").index(i);
    const std::tuple<bool, std::string_view, std::string_view> kinds[] = {
        {source.photon_persistent_disk.has_value(), "photonPersistentDisk",
         "deprecated in v1.11, non-functional in v1.16+"},
        {source.git_repo.has_value(), "gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"},
        {source.scale_io.has_value(), "scaleIO", "deprecated in v1.16, non-functional in v1.22+"},
        {source.flocker.has_value(), "flocker", "deprecated in v1.22, non-functional in v1.25+"},
        {source.storageos.has_value(), "storageOS", "deprecated in v1.22, non-functional in v1.25+"},
        {source.quobyte.has_value(), "quobyte", "deprecated in v1.22, non-functional in v1.25+"},
        {source.glusterfs.has_value(), "glusterfs", "deprecated in v1.25, non-functional in v1.26+"},
        {source.cephfs.has_value(), "cephfs", "deprecated in v1.28, non-functional in v1.31+"},
        {source.rbd.has_value(), "rbd", "deprecated in v1.28, non-functional in v1.31+"}};
    for (const auto& [set, name, message] : kinds) {
      if (set) warn(out, path.child(name), message);
    }
    if (source.ephemeral && source.ephemeral->volume_claim_template) {
      warn_claim_size(source.ephemeral->volume_claim_template->spec,
                      path.child("ephemeral", "volumeClaimTemplate", "spec"), out);
    }
  }
}

/// A file or port is compared with at most this many earlier ones, because pairs grow with the square of a list.
constexpr size_t kMaxCompared = 1000;

/// Where a volume's file comes from.
struct FileSource {
  std::string_view kind;
  const std::string* name = nullptr;

  std::string text() const { return name ? fmt::format("{} {}", kind, go_quote(*name)) : std::string(kind); }
};

/// Warns where a file of a volume is at or below the path of another.
class OverlapChecker {
 public:
  explicit OverlapChecker(WarningList& out) : out_(out) {}

  void check(const Volume& volume) {
    const auto& source = volume.volume_source;
    volume_name_ = volume.name;
    files_.clear();
    occurrences_.clear();
    if (source.config_map) {
      volume_source_ = {"ConfigMap", &source.config_map->local_object_reference.name};
      add_items(source.config_map->items);
    } else if (source.secret) {
      volume_source_ = {"Secret", &source.secret->secret_name};
      add_items(source.secret->items);
    } else if (source.downward_api) {
      volume_source_ = {"DownwardAPI"};
      add_items(source.downward_api->items);
    } else if (source.projected) {
      volume_source_ = {"Projected"};
      for (const VolumeProjection& projection : source.projected->sources) add_projection(projection);
    }
  }

 private:
  struct File {
    std::string_view path;
    FileSource source;  ///< Empty unless the volume is projected.

    std::string text() const {
      return source.kind.empty() ? go_quote(path) : fmt::format("{} ({})", go_quote(path), source.text());
    }
    bool is_at_or_below(const File& other) const {
      return path.starts_with(other.path) && (path.size() == other.path.size() || path[other.path.size()] == '/');
    }
  };

  void add_projection(const VolumeProjection& source) {
    if (source.config_map && !source.config_map->items.empty()) {
      add_items(source.config_map->items, {"ConfigMap", &source.config_map->local_object_reference.name});
    } else if (source.secret && !source.secret->items.empty()) {
      add_items(source.secret->items, {"Secret", &source.secret->local_object_reference.name});
    } else if (source.downward_api) {
      add_items(source.downward_api->items, {"DownwardAPI"});
    } else if (source.service_account_token) {
      add({source.service_account_token->path, {"ServiceAccountToken"}});
    } else if (source.cluster_trust_bundle) {
      const auto& bundle = *source.cluster_trust_bundle;
      const std::string& name = bundle.name ? *bundle.name : bundle.signer_name ? *bundle.signer_name : bundle.path;
      add({bundle.path, {"ClusterTrustBundle", &name}});
    } else if (!source.config_map && !source.secret) {
      out_.add(fmt::format("volume {} (Projected) has no sources provided", go_quote(volume_name_)));
    }
  }

  template <typename Items>
  void add_items(const Items& items, FileSource source = {}) {
    for (const auto& item : items) add({item.path, source});
  }

  void add(File file) {
    while (file.path.ends_with('/')) file.path.remove_suffix(1);
    if (file.path.empty()) return;
    // The first two occurrences of a file report all its overlaps.
    const std::string_view source_name = file.source.name ? *file.source.name : std::string_view();
    if (++occurrences_[{file.path, file.source.kind, source_name}] > 2) return;
    for (const File& other : files_) {
      if (out_.full()) return;
      if (!file.is_at_or_below(other) && !other.is_at_or_below(file)) continue;
      out_.add(fmt::format("volume {} ({}): overlapping paths: {} with {}", go_quote(volume_name_),
                           volume_source_.text(), file.text(), other.text()));
    }
    if (files_.size() < kMaxCompared) files_.push_back(file);
  }

  WarningList& out_;
  std::string_view volume_name_;
  FileSource volume_source_;
  std::vector<File> files_;
  std::map<std::tuple<std::string_view, std::string_view, std::string_view>, size_t>
      occurrences_;  ///< By path and source.
};

void warn_overlaps(const PodSpec& spec, WarningList& out) {
  OverlapChecker checker(out);
  for (const Volume& volume : spec.volumes) checker.check(volume);
}

void warn_fraction(const api::Map<Quantity>& list, const char* name, const Path& at, WarningList& out) {
  const auto found = list.find(name);
  if (found == list.end() || api::is_whole(found->second)) return;
  warn(out, at.key(name),
       fmt::format("fractional byte value {} is invalid, must be an integer", go_quote(found->second.to_string())));
}

template <typename Env>
void warn_env(const Env& env, const Path& at, WarningList& out) {
  std::set<std::string_view> seen;
  for (size_t i = 0; i < env.size(); ++i) {
    if (seen.insert(env[i].name).second) continue;
    // X=$(X)more extends the earlier value; anything else hides it.
    const std::string reference = "$(" + env[i].name + ")";
    if (env[i].value_from || env[i].value == reference || !env[i].value.contains(reference)) {
      warn(
          out, at.index(i),
          fmt::format("hides previous definition of {}, which may be dropped when using apply", go_quote(env[i].name)));
    }
  }
}

void warn_containers(const api::metav1::ObjectMeta& metadata, const PodSpec& spec, const Path& at,
                     const Path& annotations, WarningList& out) {
  api::validation::visit_containers(spec, at, [&](const auto& container, const Path& path) {
    const auto& context = container.security_context;
    const std::string seccomp = std::string(kSeccompContainer) + container.name;
    if (!(context && context->seccomp_profile) && metadata.annotations.contains(seccomp)) {
      warn(out, annotations.key(seccomp), kUseSeccompField);
    }
    for (const char* name : {"memory", "ephemeral-storage"}) {
      warn_fraction(container.resources.limits, name, path.child("resources", "limits"), out);
      warn_fraction(container.resources.requests, name, path.child("resources", "requests"), out);
    }
    warn_env(container.env, path.child("env"), out);
  });
}

/// How two definitions of one container port and protocol conflict; empty if they do not.
std::string_view port_conflict(const ContainerPort& a, const ContainerPort& b) {
  if (a.host_port != b.host_port) return a.host_port == 0 || b.host_port == 0 ? "overlapping" : "";
  if (a.host_ip == b.host_ip) return "duplicate";
  if (a.host_port == 0) return "overlapping";
  return a.host_ip.empty() || b.host_ip.empty() ? "dangerously ambiguous" : "";
}

void warn_ports(const PodSpec& spec, const Path& at, WarningList& out) {
  struct Seen {
    std::string path;
    const ContainerPort* port;
  };
  std::map<std::string, std::vector<Seen>> all;
  std::map<std::string_view, std::string> names;
  api::validation::visit_containers(spec, at, [&](const auto& container, const Path& path) {
    for (size_t i = 0; i < container.ports.size(); ++i) {
      const ContainerPort& port = container.ports[i];
      const Path port_path = path.child("ports").index(i);
      if (!port.host_ip.empty() && port.host_port == 0) {
        warn(out, port_path,
             fmt::format("hostIP set without hostPort: {{Name:{} HostPort:0 ContainerPort:{} Protocol:{} HostIP:{}}}",
                         port.name, port.container_port, port.protocol, port.host_ip));
      }
      auto& others = all[fmt::format("{}/{}", port.container_port, port.protocol)];
      for (const Seen& other : others) {
        if (out.full()) break;
        const std::string_view conflict = port_conflict(port, *other.port);
        if (conflict.empty()) continue;
        warn(out, port_path, fmt::format("{} port definition with {}", conflict, other.path));
      }
      if (others.size() < kMaxCompared) others.push_back({port_path.str(), &port});
      if (port.name.empty()) continue;
      if (const auto [first, is_new] = names.emplace(port.name, port_path.str()); !is_new) {
        warn(out, port_path,
             fmt::format("duplicate port name {} with {}, services and probes that select ports by name will use {}",
                         go_quote(port.name), first->second, first->second));
      }
    }
  });
}

void warn_duplicates(const PodSpec& spec, const Path& at, WarningList& out) {
  std::set<std::string_view> seen;
  for (size_t i = 0; i < spec.host_aliases.size(); ++i) {
    if (!seen.insert(spec.host_aliases[i].ip).second) {
      warn(out, at.child("hostAliases").index(i).child("ip"), "duplicate ip " + go_quote(spec.host_aliases[i].ip));
    }
  }
  seen.clear();
  const auto& secrets = spec.image_pull_secrets;
  const auto path = [&](size_t i) { return at.child("imagePullSecrets").index(i).child("name"); };
  for (size_t i = 0; i < secrets.size(); ++i) {
    if (!seen.insert(secrets[i].name).second) warn(out, path(i), "duplicate name " + go_quote(secrets[i].name));
  }
  for (size_t i = 0; i < secrets.size(); ++i) {
    if (secrets[i].name.empty()) warn(out, path(i), "invalid empty name \"\"");
  }
}

}  // namespace

void warn(WarningList& out, const Path& at, std::string_view message) {
  out.add(fmt::format("{}: {}", at.str(), message));
}

std::string_view deprecated_node_label(std::string_view label) {
  const auto* found = std::ranges::find(kNodeLabels, label, &Deprecated::name);
  return found == std::end(kNodeLabels) ? std::string_view() : found->message;
}

void warn_node_term(const NodeSelectorTerm& term, const Path& at, WarningList& out, bool is_preference) {
  for (size_t i = 0; i < term.match_expressions.size(); ++i) {
    const std::string& key = term.match_expressions[i].key;
    if (const std::string_view message = deprecated_node_label(key); !message.empty()) {
      warn(out, at.child("matchExpressions").index(i).child("key"), fmt::format("{} is {}", key, message));
    }
    const auto& values = term.match_expressions[i].values;
    for (size_t v = 0; is_preference && v < values.size(); ++v) {
      for (const std::string& problem : api::validation::label_value_problems(values[v]))
        warn(out, at.child("matchExpressions").index(i).child("values").index(v),
             fmt::format("{} is invalid, {}", values[v], problem));
    }
  }
}

void warn_claim_size(const PersistentVolumeClaimSpec& spec, const Path& at, WarningList& out) {
  warn_fraction(spec.resources.requests, "storage", at.child("resources", "requests"), out);
  warn_fraction(spec.resources.limits, "storage", at.child("resources", "limits"), out);
}

void warn_pod(const api::metav1::ObjectMeta& metadata, const PodSpec& spec, const Path& root, WarningList& out) {
  const Path at = root.child("spec");
  const Path annotations = root.child("metadata", "annotations");
  warn_placement(spec, at, out);
  for (const Deprecated& annotation : kPodAnnotations) {
    if (metadata.annotations.contains(annotation.name)) {
      warn(out, annotations.key(annotation.name), annotation.message);
    }
  }
  warn_volumes(spec, at, out);
  warn_overlaps(spec, out);
  warn_duplicates(spec, at, out);
  for (const char* name : {"memory", "ephemeral-storage"}) {
    warn_fraction(spec.overhead, name, at.child("overhead"), out);
  }
  const bool seccomp = spec.security_context && spec.security_context->seccomp_profile;
  if (!seccomp && metadata.annotations.contains(kSeccompPod)) {
    warn(out, annotations.key(kSeccompPod), kUseSeccompField);
  }
  warn_containers(metadata, spec, at, annotations, out);
  warn_ports(spec, at, out);
  if (spec.termination_grace_period_seconds.value_or(0) < 0) {
    warn(out, at.child("terminationGracePeriodSeconds"),
         "must be >= 0; negative values are invalid and will be treated as 1");
  }
  for (size_t i = 0; spec.dns_config && i < spec.dns_config->nameservers.size(); ++i) {
    warn_ip(spec.dns_config->nameservers[i], at.child("dnsConfig", "nameservers").index(i), out);
  }
  for (size_t i = 0; i < spec.host_aliases.size(); ++i)
    warn_ip(spec.host_aliases[i].ip, at.child("hostAliases").index(i).child("ip"), out);
  if (!spec.affinity) return;
  if (spec.affinity->pod_affinity) {
    warn_pod_affinity(*spec.affinity->pod_affinity, at.child("affinity", "podAffinity"), out);
  }
  if (spec.affinity->pod_anti_affinity) {
    warn_pod_affinity(*spec.affinity->pod_anti_affinity, at.child("affinity", "podAntiAffinity"), out);
  }
}

}  // namespace trireme::apiserver::strategy
