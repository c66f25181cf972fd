#include "apiserver/admission/pod_security/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "api/validation/pod_parts.h"
#include "base/text.h"

namespace trireme::apiserver::admission::pod_security {
namespace {

using api::go_quote;
using namespace api::corev1;  // NOLINT: nearly every name here is one of a pod's parts

using Names = std::vector<std::string_view>;
/// Offending values, sorted as the messages list them.
using Values = std::set<std::string, std::less<>>;

struct ContainerView {
  std::string_view name;
  const SecurityContext* context;  ///< Null when the container has none.
  const std::vector<ContainerPort>* ports;
};

/// What one check looks at.
struct Subject {
  const api::metav1::ObjectMeta& metadata;
  const PodSpec& spec;
  const PodSecurityContext* context;  ///< Null when the pod has none.
  std::vector<ContainerView> containers;
  int minor;

  /// Since v1.25 the restricted level leaves out of a Windows pod what Windows does not have.
  bool excused_as_windows() const { return minor >= 25 && spec.os && spec.os->name == kWindows; }

  /// Since v1.35 a pod in a user namespace may run as root, and at the baseline level may see all of /proc.
  bool excused_by_user_namespace() const { return minor >= 35 && spec.host_users == false; }

  /// Names of the containers for which `bad` is true; `bad` sees every one.
  template <typename Predicate>
  Names containers_where(Predicate bad) const {
    Names names;
    for (const ContainerView& container : containers) {
      if (bad(container)) names.push_back(container.name);
    }
    return names;
  }
  /// The same for containers with a security context.
  template <typename Predicate>
  Names contexts_where(Predicate bad) const {
    return containers_where([&](const ContainerView& c) { return c.context != nullptr && bad(*c.context); });
  }
};

using Found = std::optional<Violation>;

std::string plural(std::string_view noun, size_t count) { return fmt::format("{}{}", noun, count == 1 ? "" : "s"); }

template <typename List>
std::string quoted(const List& list) {
  return list.empty() ? "" : fmt::format("\"{}\"", join_texts(list, "\", \""));
}

/// `container "a"`, `containers "a", "b"`.
std::string named(std::string_view what, const Names& names) {
  return fmt::format("{} {}", plural(what, names.size()), quoted(names));
}

/// `pod and container "a"`: what sets a forbidden value, the pod's own security context first. Empty when nothing does.
std::string setters(bool pod, const Names& containers) {
  if (containers.empty()) return pod ? "pod" : "";
  return (pod ? "pod and " : "") + named("container", containers);
}

/// The containers that add capabilities beyond `allowed`, as a violation's detail; empty when none does.
std::string excess_capabilities(const Subject& subject, const Values& allowed) {
  Values bad;
  const Names offenders = subject.contexts_where([&](const SecurityContext& context) {
    bool any = false;
    if (!context.capabilities) return any;
    for (const std::string& capability : context.capabilities->add) {
      if (allowed.contains(capability)) continue;
      any = true;
      bad.insert(capability);
    }
    return any;
  });
  if (offenders.empty()) return "";
  return fmt::format("{} must not include {} in securityContext.capabilities.add", named("container", offenders),
                     quoted(bad));
}

// Baseline.

Found app_armor(const Subject& subject) {
  Values bad;
  const auto forbidden = [&](const Box<AppArmorProfile>& profile) {
    if (!profile || profile->type == kAppArmorProfileTypeRuntimeDefault ||
        profile->type == kAppArmorProfileTypeLocalhost) {
      return false;
    }
    bad.insert(profile->type);
    return true;
  };
  const bool pod = subject.context != nullptr && forbidden(subject.context->app_armor_profile);
  std::string offenders =
      setters(pod, subject.contexts_where([&](const SecurityContext& c) { return forbidden(c.app_armor_profile); }));
  size_t annotations = 0;
  for (const auto& [key, value] : subject.metadata.annotations) {
    if (!key.starts_with(kDeprecatedAppArmorBetaContainerAnnotationKeyPrefix)) continue;
    if (value.empty() || value == kDeprecatedAppArmorBetaProfileRuntimeDefault ||
        value.starts_with(kDeprecatedAppArmorBetaProfileNamePrefix)) {
      continue;
    }
    ++annotations;
    bad.insert(fmt::format("{}={}", key, go_quote(value)));
  }
  if (bad.empty()) return std::nullopt;
  if (annotations != 0) offenders += (offenders.empty() ? "" : " and ") + plural("annotation", annotations);
  return Violation{plural("forbidden AppArmor profile", bad.size()),
                   fmt::format("{} must not set AppArmor profile type to {}", offenders, quoted(bad))};
}

Found added_capabilities(const Subject& subject) {
  static const Values kDefault = {"AUDIT_WRITE", "CHOWN",      "DAC_OVERRIDE",    "FOWNER", "FSETID",
                                  "KILL",        "MKNOD",      "SETFCAP",         "SETGID", "SETPCAP",
                                  "SETUID",      "SYS_CHROOT", "NET_BIND_SERVICE"};
  std::string excess = excess_capabilities(subject, kDefault);
  if (excess.empty()) return std::nullopt;
  return Violation{"non-default capabilities", std::move(excess)};
}

Found host_namespaces(const Subject& subject) {
  Names shared;
  if (subject.spec.host_network) shared.emplace_back("hostNetwork=true");
  if (subject.spec.host_pid) shared.emplace_back("hostPID=true");
  if (subject.spec.host_ipc) shared.emplace_back("hostIPC=true");
  if (shared.empty()) return std::nullopt;
  return Violation{"host namespaces", join_texts(shared, ", ")};
}

Found host_path_volumes(const Subject& subject) {
  Names names;
  for (const Volume& volume : subject.spec.volumes) {
    if (volume.volume_source.host_path) names.push_back(volume.name);
  }
  if (names.empty()) return std::nullopt;
  return Violation{"hostPath volumes", named("volume", names)};
}

/// A probe or a hook with a host makes the kubelet send requests to an address of the pod author's choice.
Found probe_hosts(const Subject& subject) {
  Values hosts;
  Names offenders;
  api::validation::visit_containers(subject.spec, {}, [&](const auto& container, const api::validation::Path&) {
    bool any = false;
    const auto look = [&](const auto& handler) {
      for (const std::string& host :
           {handler.http_get ? handler.http_get->host : "", handler.tcp_socket ? handler.tcp_socket->host : ""}) {
        if (host.empty()) continue;
        any = true;
        hosts.insert(host);
      }
    };
    for (const auto* probe : {&container.liveness_probe, &container.readiness_probe, &container.startup_probe}) {
      if (*probe) look((*probe)->probe_handler);
    }
    if (container.lifecycle && container.lifecycle->post_start) look(*container.lifecycle->post_start);
    if (container.lifecycle && container.lifecycle->pre_stop) look(*container.lifecycle->pre_stop);
    if (any) offenders.push_back(container.name);
  });
  if (offenders.empty()) return std::nullopt;
  std::ranges::sort(offenders);
  return Violation{"probe or lifecycle host",
                   fmt::format("{} {} {}", named("container", offenders), offenders.size() == 1 ? "uses" : "use",
                               named("probe or lifecycle host", Names(hosts.begin(), hosts.end())))};
}

Found host_ports(const Subject& subject) {
  Values ports;
  const Names offenders = subject.containers_where([&](const ContainerView& container) {
    bool any = false;
    for (const ContainerPort& port : *container.ports) {
      if (port.host_port == 0) continue;
      any = true;
      ports.insert(std::to_string(port.host_port));
    }
    return any;
  });
  if (offenders.empty()) return std::nullopt;
  return Violation{"hostPort",
                   fmt::format("{} {} {} {}", named("container", offenders), offenders.size() == 1 ? "uses" : "use",
                               plural("hostPort", ports.size()), join_texts(ports, ", "))};
}

Found privileged(const Subject& subject) {
  const Names offenders = subject.contexts_where([](const SecurityContext& c) { return c.privileged.value_or(false); });
  if (offenders.empty()) return std::nullopt;
  return Violation{"privileged", named("container", offenders) + " must not set securityContext.privileged=true"};
}

Found proc_mount(const Subject& subject) {
  Values bad;
  const Names offenders = subject.contexts_where([&](const SecurityContext& context) {
    if (!context.proc_mount || *context.proc_mount == kDefaultProcMount) return false;
    bad.insert(*context.proc_mount);
    return true;
  });
  if (offenders.empty()) return std::nullopt;
  return Violation{"procMount", fmt::format("{} must not set securityContext.procMount to {}",
                                            named("container", offenders), quoted(bad))};
}

Found selinux_options(const Subject& subject) {
  Values types;
  bool user = false;
  bool role = false;
  const auto forbidden = [&](const Box<SELinuxOptions>& options) {
    if (!options) return false;
    const std::string& type = options->type;
    const bool type_allowed = type.empty() || type == "container_t" || type == "container_init_t" ||
                              type == "container_kvm_t" || (subject.minor >= 31 && type == "container_engine_t");
    if (!type_allowed) types.insert(type);
    user = user || !options->user.empty();
    role = role || !options->role.empty();
    return !type_allowed || !options->user.empty() || !options->role.empty();
  };
  const bool pod = subject.context != nullptr && forbidden(subject.context->se_linux_options);
  const Names containers =
      subject.contexts_where([&](const SecurityContext& c) { return forbidden(c.se_linux_options); });
  if (!pod && containers.empty()) return std::nullopt;
  std::vector<std::string> what;
  if (!types.empty()) what.push_back(fmt::format("{} {}", plural("type", types.size()), quoted(types)));
  if (user) what.emplace_back("user may not be set");
  if (role) what.emplace_back("role may not be set");
  return Violation{"seLinuxOptions", fmt::format("{} set forbidden securityContext.seLinuxOptions: {}",
                                                 setters(pod, containers), join_texts(what, "; "))};
}

/// Before v1.19 seccomp profiles were annotations.
Found seccomp_annotations(const Subject& subject) {
  Values bad;
  const auto look = [&](const std::string& key) {
    const auto found = subject.metadata.annotations.find(key);
    if (found == subject.metadata.annotations.end()) return;
    const std::string& value = found->second;
    if (value == kSeccompProfileRuntimeDefault || value == "docker/default" ||
        value.starts_with(kSeccompLocalhostProfileNamePrefix)) {
      return;
    }
    bad.insert(fmt::format("{}={}", key, go_quote(value)));
  };
  look(std::string(kSeccompPodAnnotationKey));
  for (const ContainerView& container : subject.containers) {
    look(fmt::format("{}{}", kSeccompContainerAnnotationKeyPrefix, container.name));
  }
  if (bad.empty()) return std::nullopt;
  return Violation{"seccompProfile",
                   fmt::format("forbidden {} {}", plural("annotation", bad.size()), join_texts(bad, ", "))};
}

enum class Seccomp { kUnset, kValid, kForbidden };

Seccomp seccomp_of(const Box<SeccompProfile>& profile, Values& bad) {
  if (!profile) return Seccomp::kUnset;
  if (profile->type == kSeccompProfileTypeLocalhost || profile->type == kSeccompProfileTypeRuntimeDefault) {
    return Seccomp::kValid;
  }
  bad.insert(profile->type);
  return Seccomp::kForbidden;
}

/// `required`: the restricted level, where a container must have a profile, its own or the pod's.
Found seccomp_fields(const Subject& subject, bool required) {
  Values bad;
  const Seccomp pod = subject.context == nullptr ? Seccomp::kUnset : seccomp_of(subject.context->seccomp_profile, bad);
  Names unset;
  const Names forbidden = subject.containers_where([&](const ContainerView& container) {
    const Seccomp own =
        container.context == nullptr ? Seccomp::kUnset : seccomp_of(container.context->seccomp_profile, bad);
    if (own == Seccomp::kUnset) unset.push_back(container.name);
    return own == Seccomp::kForbidden;
  });
  if (pod == Seccomp::kForbidden || !forbidden.empty()) {
    return Violation{"seccompProfile", fmt::format("{} must not set securityContext.seccompProfile.type to {}",
                                                   setters(pod == Seccomp::kForbidden, forbidden), quoted(bad))};
  }
  if (!required || pod == Seccomp::kValid || unset.empty()) return std::nullopt;
  return Violation{"seccompProfile",
                   fmt::format("pod or {} must set securityContext.seccompProfile.type to \"RuntimeDefault\" or "
                               "\"Localhost\"",
                               named("container", unset))};
}

Found seccomp_baseline(const Subject& subject) {
  return subject.minor < 19 ? seccomp_annotations(subject) : seccomp_fields(subject, /*required=*/false);
}

Found sysctls(const Subject& subject) {
  struct Safe {
    std::string_view name;
    int since;
  };
  constexpr Safe kSafe[] = {
      {"kernel.shm_rmid_forced", 0},
      {"net.ipv4.ip_local_port_range", 0},
      {"net.ipv4.ip_unprivileged_port_start", 0},
      {"net.ipv4.ping_group_range", 0},
      {"net.ipv4.tcp_syncookies", 0},
      {"net.ipv4.ip_local_reserved_ports", 27},
      {"net.ipv4.tcp_fin_timeout", 29},
      {"net.ipv4.tcp_keepalive_intvl", 29},
      {"net.ipv4.tcp_keepalive_probes", 29},
      {"net.ipv4.tcp_keepalive_time", 29},
      {"net.ipv4.tcp_rmem", 32},
      {"net.ipv4.tcp_wmem", 32},
  };
  if (subject.context == nullptr) return std::nullopt;
  Names bad;
  for (const Sysctl& sysctl : subject.context->sysctls) {
    const bool safe = std::ranges::any_of(
        kSafe, [&](const Safe& each) { return each.name == sysctl.name && each.since <= subject.minor; });
    if (!safe) bad.push_back(sysctl.name);
  }
  if (bad.empty()) return std::nullopt;
  return Violation{"forbidden sysctls", join_texts(bad, ", ")};
}

Found host_process(const Subject& subject) {
  const auto asks = [](const Box<WindowsSecurityContextOptions>& options) {
    return options && options->host_process.value_or(false);
  };
  const std::string offenders =
      setters(subject.context != nullptr && asks(subject.context->windows_options),
              subject.contexts_where([&](const SecurityContext& c) { return asks(c.windows_options); }));
  if (offenders.empty()) return std::nullopt;
  return Violation{"hostProcess", offenders + " must not set securityContext.windowsOptions.hostProcess=true"};
}

// Restricted.

Found privilege_escalation(const Subject& subject) {
  if (subject.excused_as_windows()) return std::nullopt;
  const Names offenders = subject.containers_where([](const ContainerView& container) {
    return container.context == nullptr || container.context->allow_privilege_escalation.value_or(true);
  });
  if (offenders.empty()) return std::nullopt;
  return Violation{"allowPrivilegeEscalation != false",
                   named("container", offenders) + " must set securityContext.allowPrivilegeEscalation=false"};
}

Found all_capabilities(const Subject& subject) {
  if (subject.excused_as_windows()) return std::nullopt;
  const Names keeping = subject.containers_where([](const ContainerView& container) {
    return container.context == nullptr || !container.context->capabilities ||
           std::ranges::find(container.context->capabilities->drop, "ALL") ==
               container.context->capabilities->drop.end();
  });
  std::vector<std::string> details;
  if (!keeping.empty()) {
    details.push_back(named("container", keeping) + R"( must set securityContext.capabilities.drop=["ALL"])");
  }
  if (std::string excess = excess_capabilities(subject, Values{"NET_BIND_SERVICE"}); !excess.empty()) {
    details.push_back(std::move(excess));
  }
  if (details.empty()) return std::nullopt;
  return Violation{"unrestricted capabilities", join_texts(details, "; ")};
}

/// The name of a volume's type if the restricted level forbids it; empty if not.
std::string_view restricted_type(const VolumeSource& source) {
  if (source.config_map || source.csi || source.downward_api || source.empty_dir || source.ephemeral || source.image ||
      source.persistent_volume_claim || source.projected || source.secret) {
    return {};
  }
  const std::pair<bool, std::string_view> kinds[] = {{bool(source.host_path), "hostPath"},
                                                     {bool(source.gce_persistent_disk), "gcePersistentDisk"},
                                                     {bool(source.aws_elastic_block_store), "awsElasticBlockStore"},
                                                     {bool(source.git_repo), "gitRepo"},
                                                     {bool(source.nfs), "nfs"},
                                                     {bool(source.iscsi), "iscsi"},
                                                     {bool(source.glusterfs), "glusterfs"},
                                                     {bool(source.rbd), "rbd"},
                                                     {bool(source.flex_volume), "flexVolume"},
                                                     {bool(source.cinder), "cinder"},
                                                     {bool(source.cephfs), "cephfs"},
                                                     {bool(source.flocker), "flocker"},
                                                     {bool(source.fc), "fc"},
                                                     {bool(source.azure_file), "azureFile"},
                                                     {bool(source.vsphere_volume), "vsphereVolume"},
                                                     {bool(source.quobyte), "quobyte"},
                                                     {bool(source.azure_disk), "azureDisk"},
                                                     {bool(source.photon_persistent_disk), "photonPersistentDisk"},
                                                     {bool(source.portworx_volume), "portworxVolume"},
                                                     {bool(source.scale_io), "scaleIO"},
                                                     {bool(source.storageos), "storageos"}};
  for (const auto& [set, name] : kinds) {
    if (set) return name;
  }
  return "unknown";
}

Found volume_types(const Subject& subject) {
  Names names;
  Values types;
  for (const Volume& volume : subject.spec.volumes) {
    const std::string_view type = restricted_type(volume.volume_source);
    if (type.empty()) continue;
    names.push_back(volume.name);
    types.emplace(type);
  }
  if (names.empty()) return std::nullopt;
  return Violation{"restricted volume types",
                   fmt::format("{} {} {} {}", named("volume", names), names.size() == 1 ? "uses" : "use",
                               plural("restricted volume type", types.size()), quoted(types))};
}

Found run_as_non_root(const Subject& subject) {
  if (subject.excused_by_user_namespace()) return std::nullopt;
  const std::optional<bool> pod = subject.context == nullptr ? std::nullopt : subject.context->run_as_non_root;
  Names unset;
  const Names refusing = subject.containers_where([&](const ContainerView& container) {
    const std::optional<bool> own = container.context == nullptr ? std::nullopt : container.context->run_as_non_root;
    if (!own) unset.push_back(container.name);
    return !own.value_or(true);
  });
  constexpr const char* kReason = "runAsNonRoot != true";
  if (const std::string offenders = setters(!pod.value_or(true), refusing); !offenders.empty()) {
    return Violation{kReason, offenders + " must not set securityContext.runAsNonRoot=false"};
  }
  if (pod.value_or(false) || unset.empty()) return std::nullopt;
  return Violation{kReason,
                   fmt::format("pod or {} must set securityContext.runAsNonRoot=true", named("container", unset))};
}

Found run_as_root(const Subject& subject) {
  if (subject.excused_by_user_namespace()) return std::nullopt;
  const std::string offenders =
      setters(subject.context != nullptr && subject.context->run_as_user == 0,
              subject.contexts_where([](const SecurityContext& c) { return c.run_as_user == 0; }));
  if (offenders.empty()) return std::nullopt;
  return Violation{"runAsUser=0", offenders + " must not set runAsUser=0"};
}

Found proc_mount_baseline(const Subject& subject) {
  return subject.excused_by_user_namespace() ? std::nullopt : proc_mount(subject);
}

Found seccomp_restricted(const Subject& subject) {
  return subject.excused_as_windows() ? std::nullopt : seccomp_fields(subject, /*required=*/true);
}

/// A check and the releases v1.N whose standards have it.
struct Check {
  Found (*find)(const Subject& subject);
  Level level;
  int since = 0;
  /// From this release on the restricted level has a stricter check instead.
  int replaced_when_restricted = kLatest;
};

/// In the order in which violations are listed.
constexpr Check kChecks[] = {
    {app_armor, Level::kBaseline},
    {added_capabilities, Level::kBaseline, 0, 22},
    {host_namespaces, Level::kBaseline},
    {host_path_volumes, Level::kBaseline, 0, 0},
    {host_ports, Level::kBaseline},
    {probe_hosts, Level::kBaseline, 34},
    {privileged, Level::kBaseline},
    {proc_mount_baseline, Level::kBaseline, 0, 35},
    {selinux_options, Level::kBaseline},
    {seccomp_baseline, Level::kBaseline, 0, 19},
    {sysctls, Level::kBaseline},
    {host_process, Level::kBaseline},
    {privilege_escalation, Level::kRestricted, 8},
    {all_capabilities, Level::kRestricted, 22},
    {proc_mount, Level::kRestricted, 35},
    {volume_types, Level::kRestricted},
    {run_as_non_root, Level::kRestricted},
    {run_as_root, Level::kRestricted, 23},
    {seccomp_restricted, Level::kRestricted, 19},
};

bool applies(const Check& check, const Standard& standard) {
  if (check.level > standard.level || check.since > standard.minor) return false;
  if (standard.level != Level::kRestricted || check.replaced_when_restricted == kLatest) return true;
  return standard.minor < check.replaced_when_restricted;
}

}  // namespace

std::vector<Violation> violations(const Standard& standard, const api::metav1::ObjectMeta& metadata,
                                  const PodSpec& spec) {
  std::vector<Violation> out;
  if (standard.level == Level::kPrivileged) return out;
  Subject subject{metadata, spec, spec.security_context ? &*spec.security_context : nullptr, {}, standard.minor};
  api::validation::visit_containers(spec, {}, [&](const auto& container, const api::validation::Path&) {
    const SecurityContext* context = container.security_context ? &*container.security_context : nullptr;
    subject.containers.push_back({container.name, context, &container.ports});
  });
  for (const Check& check : kChecks) {
    if (!applies(check, standard)) continue;
    if (Found found = check.find(subject)) out.push_back(std::move(*found));
  }
  return out;
}

std::string describe(const std::vector<Violation>& violations) {
  std::string out;
  for (const Violation& each : violations) {
    out += fmt::format("{}{} ({})", out.empty() ? "" : ", ", each.reason, each.detail);
  }
  return out;
}

std::string reasons(const std::vector<Violation>& violations) {
  std::string out;
  for (const Violation& each : violations) out += (out.empty() ? "" : ", ") + each.reason;
  return out;
}

}  // namespace trireme::apiserver::admission::pod_security
