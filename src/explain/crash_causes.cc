#include "explain/crash_causes.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/containers.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "api/runs.h"
#include "base/text.h"
#include "base/word_list.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;
using Cause = std::optional<Explanation>;

constexpr size_t kMaxPathsExamined = 20;
constexpr size_t kMaxSecretsRead = 10;
constexpr size_t kMaxOutputBytes = 32 << 10;
constexpr size_t kMaxPathBytes = 200;

bool shows(const Crash& crash, const RE2& sign) { return RE2::PartialMatch(crash.output, sign); }

bool is_in_command(const Crash& crash, std::string_view part) {
  const auto has_it = [&](const std::string& word) { return word.contains(part); };
  return std::ranges::any_of(crash.container.command, has_it) || std::ranges::any_of(crash.container.args, has_it);
}

/// The paths in the lines that have `sign`, as they are written there.
std::vector<std::string> paths_beside(const Crash& crash, const RE2& sign) {
  static const RE2 kPath(R"((?:^|[\s"'`(=])((?:\.?/[\w.+@-]+)+))");
  std::vector<std::string> paths;
  for (const std::string_view line : split(crash.output, '\n')) {
    re2::StringPiece rest(line.data(), line.size());
    if (!RE2::PartialMatch(rest, sign)) continue;
    for (std::string path; paths.size() < kMaxPathsExamined && RE2::FindAndConsume(&rest, kPath, &path);) {
      if (path.size() <= kMaxPathBytes) paths.push_back(path);
    }
  }
  return paths;
}

/// A shell puts the name of the script that it runs, and the line, before each of its errors.
bool is_running_script(const Crash& crash, const std::string& path) {
  return shows(crash, RE2(RE2::QuoteMeta(path) + R"(: (line )?\d+: )"));
}

/// A file in one of the container's volumes.
struct MountedFile {
  const corev1::VolumeMount& mount;
  const corev1::VolumeSource& source;
  std::string path;
  std::string inside;  ///< Relative to the volume.

  bool is_of_object() const { return source.config_map || source.secret || source.projected; }
};

std::optional<MountedFile> mounted_file(const Crash& crash, std::string path) {
  if (path.starts_with("./") && !crash.container.working_dir.empty())
    path = replace_all(crash.container.working_dir + path.substr(1), "//", "/");
  const corev1::VolumeMount* found = nullptr;
  size_t depth = 0;
  for (const corev1::VolumeMount& mount : crash.container.volume_mounts) {
    const std::string folder = mount.mount_path.ends_with('/') ? mount.mount_path : mount.mount_path + "/";
    if (!(path + "/").starts_with(folder) || folder.size() <= depth) continue;
    found = &mount;
    depth = folder.size();
  }
  if (found == nullptr) return std::nullopt;
  const auto volume = std::ranges::find(crash.pod.spec.volumes, found->name, &corev1::Volume::name);
  if (volume == crash.pod.spec.volumes.end()) return std::nullopt;
  return MountedFile{*found, volume->volume_source, path, depth > path.size() ? found->sub_path : path.substr(depth)};
}

/// Empty unless the file is a key of a ConfigMap.
std::string script_of(const Crash& crash, const MountedFile& file) {
  if (!file.source.config_map) return {};
  const auto& items = file.source.config_map->items;
  const auto item = std::ranges::find(items, file.inside, &corev1::KeyToPath::path);
  if (!items.empty() && item == items.end()) return {};
  return crash.config_map(file.source.config_map->local_object_reference.name)
      .data.get(items.empty() ? file.inside : item->key);
}

const RE2& missing_file_sign() {
  static const RE2 kSign(R"((?i)no such file|not found|cannot find module|bad interpreter)");
  return kSign;
}

Cause script_lacks_interpreter(const Crash& crash) {
  for (const std::string& path : paths_beside(crash, missing_file_sign())) {
    const auto file = mounted_file(crash, path);
    const std::string script = file ? script_of(crash, *file) : "";
    if (!script.starts_with("#!") || is_running_script(crash, path)) continue;
    if (script.substr(0, script.find('\n')).ends_with('\r'))
      return trouble(fmt::format("The script {} has Windows line ends, so its interpreter is not found.", path),
                     "Convert it with dos2unix, and write its ConfigMap again.");
    if (crash.output.contains("exec " + path + ": no such file") || crash.output.contains(path + ": not found") ||
        crash.output.contains("bad interpreter"))
      return trouble(fmt::format("The script {} exists, but the image lacks the interpreter in its first line.", path),
                     "Name one that the image has, such as /bin/sh.");
  }
  return std::nullopt;
}

Explanation hidden_by(const corev1::VolumeMount& mount, const std::string& detail = {}) {
  return trouble(fmt::format("Volume {} is mounted at {}, and hides the image's files there.{}", mount.name,
                             mount.mount_path, detail),
                 "If the file is the image's, mount the volume elsewhere, or mount single files with subPath. "
                 "Otherwise correct the path.");
}

Cause mount_covers_command(const Crash& crash) {
  static const RE2 kLoadsProgram(R"((?i)cannot find module|can't open file)");
  const auto& mounts = crash.container.volume_mounts;
  for (const std::string& path : paths_beside(crash, missing_file_sign())) {
    if (!crash.could_not_execute && !is_in_command(crash, path) && !shows(crash, kLoadsProgram)) continue;
    const auto file = mounted_file(crash, path);
    // The runtime writes "exec PATH:" for a program that exists, but whose interpreter is missing.
    const bool exists = is_running_script(crash, path) || crash.output.contains("exec " + path + ":");
    if (file && !exists && file->path != file->mount.mount_path && script_of(crash, *file).empty())
      return hidden_by(file->mount, fmt::format(" The volume has no {}.", file->inside));
    // The image's working directory is not in the API.
    const auto own = std::ranges::find_if(mounts, [](const corev1::VolumeMount& mount) {
      return mount.sub_path.empty() && !mount.mount_path.starts_with("/var/run/secrets/");
    });
    if (path.starts_with("./") && crash.container.working_dir.empty() && !exists && own != mounts.end())
      return hidden_by(*own, " That is the cause if the image's working directory is there.");
  }
  if (!crash.output.contains("executable file not found in $PATH")) return std::nullopt;
  for (const corev1::VolumeMount& mount : mounts) {
    const std::string_view folder(mount.mount_path.data(), mount.mount_path.find_last_not_of('/') + 1);
    if (is_among("/bin /sbin /usr /usr/bin /usr/sbin /usr/local /usr/local/bin /usr/local/sbin", folder))
      return hidden_by(mount);
  }
  return std::nullopt;
}

template <typename Source>
int32_t mode_of(const Source& source, const std::string& path) {
  constexpr int32_t kDefaultMode = 0644;
  if constexpr (requires { source.items; }) {
    const auto item = std::ranges::find(source.items, path, &corev1::KeyToPath::path);
    if (item != source.items.end() && item->mode) return *item->mode;
  }
  return source.default_mode.value_or(kDefaultMode);
}

Cause script_is_not_executable(const Crash& crash) {
  static const RE2 kSign("(?i)permission denied");
  for (const std::string& path : paths_beside(crash, kSign)) {
    const auto file = mounted_file(crash, path);
    if (!file || !file->is_of_object() || is_running_script(crash, path) ||
        (!crash.could_not_execute && !crash.output.contains("exec " + path)))
      continue;
    const int32_t mode = file->source.config_map ? mode_of(*file->source.config_map, file->inside)
                         : file->source.secret   ? mode_of(*file->source.secret, file->inside)
                                                 : mode_of(*file->source.projected, file->inside);
    if ((mode & 0111) != 0) continue;
    return trouble(
        fmt::format("{} is not executable, because volume {} gives it the mode {:04o}.", path, file->mount.name, mode),
        fmt::format("Set defaultMode: 0755 in volume {}; in JSON that is 493.", file->mount.name));
  }
  return std::nullopt;
}

Cause writes_to_object_volume(const Crash& crash) {
  static const RE2 kSign("(?i)read-only file system");
  for (const std::string& path : paths_beside(crash, kSign)) {
    const auto file = mounted_file(crash, path);
    if (file && file->is_of_object() && !is_running_script(crash, path))
      return trouble(fmt::format("{} is in volume {}, and volumes of ConfigMaps and Secrets are always read-only.",
                                 path, file->mount.name),
                     "Mount an emptyDir there, and let an init container copy the files into it.");
  }
  return std::nullopt;
}

bool sets_variable(const Crash& crash, const std::string& name) {
  return std::ranges::count(crash.container.env, name, &corev1::EnvVar::name) > 0;
}

Cause service_link_replaces_port(const Crash& crash) {
  static const RE2 kSign(R"(tcp://|_PORT\b)"), kConnects("(?i)refused|timed out|unreachable");
  static const RE2 kRejects(
      R"((?i)_PORT\b.*(invalid|integer|number|pars|deprecated)|(invalid|integer|number|pars).*_PORT\b)");
  if (!crash.pod.spec.enable_service_links.value_or(true) || !shows(crash, kSign)) return std::nullopt;
  for (const auto& service : crash.services()) {
    const std::string& ip = service->spec.cluster_ip;
    std::string name = replace_all(service->metadata.name, "-", "_") + "_PORT";
    for (char& c : name) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    if (ip.empty() || ip == "None" || service->spec.ports.empty() || sets_variable(crash, name)) continue;
    const bool shows_value = crash.output.contains("tcp://" + ip + ":") && !shows(crash, kConnects);
    const bool rejects_name = crash.output.contains(name) && shows(crash, kRejects);
    if (!shows_value && !rejects_name) continue;
    return trouble(
        fmt::format("Because of Service {}, the kubelet sets {}=tcp://{}:{}, where the program may expect a number.",
                    service->metadata.name, name, ip, service->spec.ports.front().port),
        fmt::format("Set enableServiceLinks: false in the pod's spec, or set {} in the container.", name));
  }
  return std::nullopt;
}

Cause reference_is_not_expanded(const Crash& crash) {
  static const RE2 kReference(R"(\$\(([A-Z_][A-Z0-9_]{0,99})\))");
  std::string name;
  if (!RE2::PartialMatch(crash.output, kReference, &name)) return std::nullopt;
  const std::string reference = fmt::format("$({})", name);
  const auto& env = crash.container.env;
  const auto defined = std::ranges::find(env, name, &corev1::EnvVar::name);
  const auto user = std::ranges::find_if(env, [&](const auto& each) { return each.value.contains(reference); });
  if (user != env.end() && defined != env.end() && defined > user)
    return trouble(fmt::format("{} is not expanded in {}, because it is defined later.", reference, user->name),
                   fmt::format("Move {} before {} in env.", name, user->name));
  if (defined == env.end() && (user != env.end() || is_in_command(crash, reference)))
    return trouble(fmt::format("{} is not expanded, because the container's env has no such variable.", reference),
                   "Define the variable in env, before it is used.");
  return std::nullopt;
}

Cause localhost_is_the_pod(const Crash& crash) {
  static const RE2 kSign(R"re((?i)refused)re");
  static const RE2 kLocalPort(R"re((?i)(?:localhost|127\.0\.0\.1|::1\]?)["')]*(?::|,? port )(\d{1,5})\b)re");
  int32_t port = 0;
  if (crash.pod.spec.host_network || !shows(crash, kSign) || !RE2::PartialMatch(crash.output, kLocalPort, &port))
    return std::nullopt;
  bool is_own_port = false;
  api::each_container(crash.pod.spec, [&](const auto& each) {
    is_own_port |= std::ranges::count(each.ports, port, &corev1::ContainerPort::container_port) > 0;
  });
  if (is_own_port) return std::nullopt;
  const Objects<corev1::Service> services = crash.services();
  const corev1::Service* found = nullptr;
  for (const auto& service : services) {
    if (std::ranges::count(service->spec.ports, port, &corev1::ServicePort::port) == 0) continue;
    if (!service->spec.selector.empty() && api::service_selector(*service).matches(crash.pod.metadata.labels))
      return std::nullopt;
    if (found == nullptr) found = service.get();
  }
  if (found == nullptr) return std::nullopt;
  return trouble(fmt::format("It calls port {} of localhost, which is its own pod. Service {} has that port.", port,
                             found->metadata.name),
                 fmt::format("Configure it to call {}:{}.", found->metadata.name, port));
}

Cause other_pod_holds_lock(const Crash& crash) {
  static const RE2 kSign(
      R"((?i)\bf?lock(ed|file|ing)?\b|resource temporarily unavailable|already running|another (instance|process|server))");
  if (!shows(crash, kSign)) return std::nullopt;
  const auto claim_of = [](const corev1::Volume& volume) {
    const auto& source = volume.volume_source.persistent_volume_claim;
    return source && !source->read_only ? source->claim_name : "";
  };
  std::optional<Objects<corev1::Pod>> pods;
  for (const corev1::Volume& volume : crash.pod.spec.volumes) {
    const std::string claim = claim_of(volume);
    if (claim.empty() ||
        std::ranges::count(crash.container.volume_mounts, volume.name, &corev1::VolumeMount::name) == 0)
      continue;
    if (!pods) pods = crash.pods();
    for (const auto& other : *pods) {
      if (other->metadata.uid == crash.pod.metadata.uid || api::is_finished(*other) ||
          std::ranges::count(other->status.container_statuses, true, &corev1::ContainerStatus::ready) == 0 ||
          std::ranges::count(other->spec.volumes, claim, claim_of) == 0)
        continue;
      const std::string cause =
          fmt::format("Pod {} uses claim {}, too, and may hold its lock.", other->metadata.name, claim);
      const ObjectName owner = source_of(crash.pod, "").object;
      if (owner.kind != "Deployment" || api::workload_key(*other) != api::workload_key(crash.pod) ||
          api::template_id_of(*other) == api::template_id_of(crash.pod))
        return trouble(cause, "Run only one of them, or give each a claim of its own, as a StatefulSet does.");
      return trouble(cause,
                     fmt::format("The rollout keeps that old pod until the new one is ready. Let it end first: "
                                 "`kubectl patch deployment -n {} {} "
                                 R"(-p '{{"spec":{{"strategy":{{"type":"Recreate","rollingUpdate":null}}}}}}'`.)",
                                 owner.ns, owner.name));
    }
  }
  return std::nullopt;
}

Cause secret_ends_in_newline(const Crash& crash) {
  static const RE2 kSign(
      R"((?i)password|authenticat|access denied|unauthori[sz]ed|credential|login|wrongpass|invalid (header|control|character|token|api.?key)|\b401\b)");
  if (!shows(crash, kSign)) return std::nullopt;
  std::vector<std::pair<std::string, std::string>> keys;  // An empty key stands for all.
  for (const corev1::EnvVar& variable : crash.container.env) {
    if (variable.value_from && variable.value_from->secret_key_ref)
      keys.emplace_back(variable.value_from->secret_key_ref->local_object_reference.name,
                        variable.value_from->secret_key_ref->key);
  }
  for (const corev1::EnvFromSource& source : crash.container.env_from) {
    if (source.secret_ref) keys.emplace_back(source.secret_ref->local_object_reference.name, "");
  }
  keys.resize(std::min(keys.size(), kMaxSecretsRead));
  for (const auto& [name, wanted] : keys) {
    const corev1::Secret secret = crash.secret(name);
    for (const auto& [key, bytes] : secret.data) {
      // Certificates and files have several lines, and end in a newline by right.
      const std::string_view value = bytes;
      if ((wanted.empty() || key == wanted) && value.size() > 1 && value.find('\n') == value.size() - 1)
        return trouble(
            fmt::format("Key {} of Secret {} ends in a newline, which the program gets as a part of the value.", key,
                        name),
            "Write the value again without it, as `echo -n` or `--from-literal` do. A database that was set up with "
            "the value still has the old one.");
    }
  }
  return std::nullopt;
}

}  // namespace

const std::vector<CrashRule>& crash_rules() {
  static const std::vector<CrashRule> kRules = {
      {"interpreter", script_lacks_interpreter},    {"mount", mount_covers_command},
      {"mode", script_is_not_executable},           {"read-only", writes_to_object_volume},
      {"service-link", service_link_replaces_port}, {"reference", reference_is_not_expanded},
      {"localhost", localhost_is_the_pod},          {"lock", other_pod_holds_lock},
      {"newline", secret_ends_in_newline}};
  return kRules;
}

std::optional<Explanation> known_cause(Reader& reader, const corev1::Pod& pod, const Symptom& symptom) {
  const corev1::Container* container = api::find_container(pod, symptom.container);
  if (container == nullptr) return std::nullopt;
  const std::string& ns = pod.metadata.namespace_;
  const std::string& log = reader.log_tail(pod, symptom.container, symptom.is_previous);
  const Crash crash{pod,
                    *container,
                    symptom.message + "\n" + log.substr(log.size() - std::min(log.size(), kMaxOutputBytes)),
                    symptom.could_not_execute,
                    [&] { return reader.list<corev1::Service, corev1::ServiceList>(ns).value_or({}); },
                    [&] { return reader.pods(ns).value_or({}); },
                    [&](const std::string& name) { return reader.get<corev1::Secret>(ns, name).value_or({}); },
                    [&](const std::string& name) { return reader.get<corev1::ConfigMap>(ns, name).value_or({}); }};
  for (const CrashRule& rule : crash_rules()) {
    if (auto cause = rule.apply(crash)) return cause;
  }
  return std::nullopt;
}

}  // namespace trireme::explain
