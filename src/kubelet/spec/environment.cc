#include "kubelet/spec/environment.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <set>

#include "api/containers.h"
#include "api/status_convert.h"
#include "base/host_port.h"
#include "base/text.h"
#include "kubelet/spec/env_file.h"

namespace trireme::kubelet {
namespace {

using api::corev1::EnvVar;
using api::corev1::Service;

/// "metadata.labels['app']" into "metadata.labels" and "app".
struct FieldPath {
  std::string_view path;
  std::optional<std::string_view> subscript;
};

FieldPath split_subscript(std::string_view path) {
  size_t open = path.find("['");
  if (open == std::string_view::npos || !path.ends_with("']")) return {path, std::nullopt};
  return {path.substr(0, open), path.substr(open + 2, path.size() - open - 4)};
}

/// One `key="value"` a line, quoted as Go's %q does for plain text: the form of a downward API file.
std::string format_map(const api::Map<std::string>& map) {
  std::string result;
  for (const auto& [key, value] : map) {
    if (!result.empty()) result += '\n';
    result += key + "=" + api::go_quote(value);
  }
  return result;
}

std::string env_prefix(std::string_view service) {
  std::string result(service);
  std::transform(result.begin(), result.end(), result.begin(),
                 [](unsigned char c) { return c == '-' ? '_' : static_cast<char>(std::toupper(c)); });
  return result;
}

void add_links(const Service& service, std::map<std::string, std::string>& out) {
  const auto& spec = service.spec;
  std::string prefix = env_prefix(service.metadata.name);
  out[prefix + "_SERVICE_HOST"] = spec.cluster_ip;
  out[prefix + "_SERVICE_PORT"] = fmt::to_string(spec.ports[0].port);
  for (const auto& port : spec.ports) {
    if (!port.name.empty()) out[prefix + "_SERVICE_PORT_" + env_prefix(port.name)] = fmt::to_string(port.port);
  }
  for (size_t i = 0; i < spec.ports.size(); ++i) {
    const auto& port = spec.ports[i];
    std::string upper = port.protocol.empty() ? "TCP" : port.protocol;
    std::string lower = upper;
    std::transform(lower.begin(), lower.end(), lower.begin(), [](unsigned char c) { return std::tolower(c); });
    std::string url = lower + "://" + host_port(spec.cluster_ip, port.port);
    if (i == 0) out[prefix + "_PORT"] = url;
    std::string link = fmt::format("{}_PORT_{}_{}", prefix, port.port, upper);
    out[link] = url;
    out[link + "_PROTO"] = lower;
    out[link + "_PORT"] = fmt::to_string(port.port);
    out[link + "_ADDR"] = spec.cluster_ip;
  }
}

/// `amount` (in `unit_per_one`ths) divided by the divisor, rounded up.
std::string divided(Saturating amount, int64_t divisor) {
  if (divisor <= 0) divisor = 1;
  return fmt::to_string((amount + divisor - 1) / divisor);
}

bool is_env_name(std::string_view name) { return !name.empty() && !name.contains('='); }

Result<std::optional<std::string>> value_from_file(const api::corev1::FileKeySelector& ref,
                                                   const EnvironmentSources& sources) {
  const bool optional = ref.optional.value_or(false);
  const Result<std::string> text = sources.file(ref.volume_name, ref.path);
  if (optional && text.status().is(Reason::kNotFound)) return std::optional<std::string>();
  const auto value = text.ok() ? find_in_env_file(*text, ref.key) : text.status();
  if (!value.ok()) return value.status().with_context(fmt::format("couldn't parse env file \"{}\"", ref.path));
  if (*value || optional) return value;
  return Status::not_found(fmt::format(R"(environment variable key "{}" not found in file "{}")", ref.key, ref.path));
}

/// Values of the variables whose source is `value_from`; absent when an optional reference has no target.
Result<std::optional<std::string>> referenced_value(const Pod& pod, const Container& container,
                                                    const api::corev1::EnvVarSource& from,
                                                    const DownwardContext& context, const EnvironmentSources& sources) {
  if (from.field_ref) {
    TRY_ASSIGN(std::string value, field_value(pod, from.field_ref->field_path, context));
    return std::optional(std::move(value));
  }
  if (from.resource_field_ref) {
    const std::string& name = from.resource_field_ref->container_name;
    const Container* target = name.empty() ? &container : api::find_container(pod, name);
    if (target == nullptr) return Status::not_found(fmt::format("container {} not found", name));
    TRY_ASSIGN(std::string value, resource_value(*target, *from.resource_field_ref, context));
    return std::optional(std::move(value));
  }
  if (from.config_map_key_ref) {
    const auto& ref = *from.config_map_key_ref;
    const std::string& name = ref.local_object_reference.name;
    bool optional = ref.optional.value_or(false);
    auto map = sources.config_map(name);
    if (!map.ok()) {
      if (optional && map.status().is(Reason::kNotFound)) return std::optional<std::string>();
      return map.status();
    }
    if (auto entry = (*map)->data.find(ref.key); entry != (*map)->data.end()) return std::optional(entry->second);
    if (optional) return std::optional<std::string>();
    return Status::not_found(
        fmt::format("couldn't find key {} in ConfigMap {}/{}", ref.key, pod.metadata.namespace_, name));
  }
  if (from.secret_key_ref) {
    const auto& ref = *from.secret_key_ref;
    const std::string& name = ref.local_object_reference.name;
    bool optional = ref.optional.value_or(false);
    auto secret = sources.secret(name);
    if (!secret.ok()) {
      if (optional && secret.status().is(Reason::kNotFound)) return std::optional<std::string>();
      return secret.status();
    }
    if (auto entry = (*secret)->data.find(ref.key); entry != (*secret)->data.end()) {
      return std::optional<std::string>(entry->second);
    }
    if (optional) return std::optional<std::string>();
    return Status::not_found(
        fmt::format("couldn't find key {} in Secret {}/{}", ref.key, pod.metadata.namespace_, name));
  }
  return from.file_key_ref ? value_from_file(*from.file_key_ref, sources) : std::optional(std::string());
}

/// Variables in the order of their first definition, within a limit of bytes.
class EnvironmentBuilder {
 public:
  EnvironmentBuilder(const std::map<std::string, std::string>& services, uint64_t limit)
      : services_(services), visible_(services.begin(), services.end()), limit_(limit) {}

  Status set(const std::string& name, std::string_view value) {
    const auto [entry, is_new] = values_.try_emplace(name);
    const uint64_t fixed = name.size() + 1 + kWordOverhead;
    size_ += (is_new ? fixed : 0) + value.size() - entry->second.size();
    written_ += fixed + value.size();
    if (size_ > limit_ || written_ / kMostRewrites > limit_) return too_large(name);
    if (is_new) order_.push_back(&*entry);
    entry->second = std::string(value);
    visible_[entry->first] = entry->second;
    return {};
  }

  /// References see the variables that were set before, and those of services.
  Status set_expanded(const std::string& name, std::string_view text) {
    const auto value = expand(text, visible_, limit_);
    return value ? set(name, *value) : too_large(name);
  }

  template <typename Data>
  Status set_all(const std::string& prefix, const Data& data) {
    for (const auto& [key, value] : data) {
      if (is_env_name(prefix + key)) TRY(set(prefix + key, std::string(value)));
    }
    return {};
  }

  /// The container's own variables win over those of services.
  Result<std::vector<cri::EnvVar>> finish() {
    for (const auto& [name, value] : services_) {
      if (!values_.contains(name)) TRY(set(name, value).with_context("with enableServiceLinks"));
    }
    std::vector<cri::EnvVar> result;
    result.reserve(order_.size());
    for (auto* entry : order_) result.push_back({entry->first, std::move(entry->second)});
    return result;
  }

 private:
  /// Values that are overwritten take no memory, but they take time.
  static constexpr uint64_t kMostRewrites = 4;

  Status too_large(const std::string& name) const {
    return environment_too_large(fmt::format("variable \"{:.100}\"", name), limit_);
  }

  const std::map<std::string, std::string>& services_;
  std::map<std::string, std::string> values_;
  std::vector<std::pair<const std::string, std::string>*> order_;
  Variables visible_;
  const uint64_t limit_;
  uint64_t size_ = 0;
  uint64_t written_ = 0;
};

template <typename Reference, typename LookUp>
Status add_env_from(const Reference& reference, const LookUp& look_up, const std::string& prefix,
                    EnvironmentBuilder& environment) {
  const auto object = look_up(reference.local_object_reference.name);
  if (object.ok()) return environment.set_all(prefix, (*object)->data);
  return reference.optional.value_or(false) && object.status().is(Reason::kNotFound) ? Status() : object.status();
}

template <typename Answer>
std::function<Answer(std::string_view)> asked_once(std::function<Answer(std::string_view)> look_up) {
  const auto answers = std::make_shared<std::map<std::string, Answer, std::less<>>>();
  return [answers, look_up = std::move(look_up)](std::string_view name) {
    const auto known = answers->find(name);
    return known != answers->end() ? known->second : answers->emplace(name, look_up(name)).first->second;
  };
}

}  // namespace

Variables variables_of(const std::vector<cri::EnvVar>& environment) {
  Variables variables;
  for (const cri::EnvVar& variable : environment) variables[variable.name] = variable.value;
  return variables;
}

std::optional<std::string> expand(std::string_view text, const Variables& variables, uint64_t limit) {
  const size_t last_close = text.rfind(')');
  std::string result;
  for (size_t i = 0; i < text.size();) {
    std::string_view piece = text.substr(i, 1);
    size_t consumed = 1;
    if (text.substr(i, 2) == "$$") {
      consumed = 2;
    } else if (text.substr(i, 2) == "$(" && last_close != std::string_view::npos && last_close > i) {
      consumed = text.find(')', i) + 1 - i;
      const auto variable = variables.find(text.substr(i + 2, consumed - 3));
      piece = variable != variables.end() ? variable->second : text.substr(i, consumed);
    }
    if (result.size() + piece.size() > limit) return std::nullopt;
    result += piece;
    i += consumed;
  }
  return result;
}

Status environment_too_large(std::string_view where, uint64_t limit) {
  return {Reason::kRequestEntityTooLarge,
          fmt::format("the container's environment, command and arguments exceed {} bytes at {}; put large values "
                      "into a volume, or raise the kubelet's --max-environment-size",
                      limit, where)};
}

EnvironmentSources remembering(EnvironmentSources sources) {
  return {asked_once(std::move(sources.config_map)), asked_once(std::move(sources.secret)), std::move(sources.file)};
}

Container as_container(const api::corev1::EphemeralContainer& ephemeral) {
  const auto& common = ephemeral.ephemeral_container_common;
  Container container;
  container.name = common.name;
  container.image = common.image;
  container.command = common.command;
  container.args = common.args;
  container.working_dir = common.working_dir;
  container.env_from = common.env_from;
  container.env = common.env;
  container.volume_mounts = common.volume_mounts;
  container.volume_devices = common.volume_devices;
  container.termination_message_path = common.termination_message_path;
  container.termination_message_policy = common.termination_message_policy;
  container.image_pull_policy = common.image_pull_policy;
  container.security_context = common.security_context;
  container.stdin = common.stdin;
  container.stdin_once = common.stdin_once;
  container.tty = common.tty;
  return container;
}

std::optional<Container> find_any_container(const Pod& pod, std::string_view name) {
  if (const Container* container = api::find_container(pod, name)) return *container;
  for (const auto& ephemeral : pod.spec.ephemeral_containers) {
    if (ephemeral.ephemeral_container_common.name == name) return as_container(ephemeral);
  }
  return std::nullopt;
}

Result<std::string> field_value(const Pod& pod, std::string_view path, const DownwardContext& context) {
  FieldPath field = split_subscript(path);
  const auto& metadata = pod.metadata;
  if (field.subscript) {
    std::string key(*field.subscript);
    const auto* map = field.path == "metadata.labels"        ? &metadata.labels
                      : field.path == "metadata.annotations" ? &metadata.annotations
                                                             : nullptr;
    if (map == nullptr) return Status::bad_request(fmt::format("fieldPath \"{}\" does not support subscript", path));
    auto entry = map->find(key);
    return entry == map->end() ? std::string() : entry->second;
  }
  if (path == "metadata.name") return metadata.name;
  if (path == "metadata.namespace") return metadata.namespace_;
  if (path == "metadata.uid") return metadata.uid;
  if (path == "metadata.labels") return format_map(metadata.labels);
  if (path == "metadata.annotations") return format_map(metadata.annotations);
  if (path == "spec.nodeName" || path == "spec.host") return pod.spec.node_name;
  if (path == "spec.serviceAccountName") return pod.spec.service_account_name;
  if (path == "status.hostIP") return context.host_ips.empty() ? std::string() : context.host_ips[0];
  if (path == "status.hostIPs") return join_texts(context.host_ips, ",");
  if (path == "status.podIP") return context.pod_ips.empty() ? std::string() : context.pod_ips[0];
  if (path == "status.podIPs") return join_texts(context.pod_ips, ",");
  return Status::bad_request(fmt::format("unsupported fieldPath: {}", path));
}

Result<std::string> resource_value(const Container& container, const api::corev1::ResourceFieldSelector& selector,
                                   const DownwardContext& context) {
  const std::string& path = selector.resource;
  size_t dot = path.find('.');
  if (dot == std::string::npos) return Status::bad_request("unsupported container resource : " + path);
  bool limits = path.compare(0, dot, "limits") == 0;
  std::string name = path.substr(dot + 1);
  const auto& list = limits ? container.resources.limits : container.resources.requests;
  auto entry = list.find(name);
  const bool set = entry != list.end() && !entry->second.is_zero();
  if (name == "cpu") {
    int64_t milli = set ? entry->second.milli_value() : Saturating(limits ? context.allocatable_milli_cpu : 0);
    int64_t divisor = selector.divisor.milli_value();
    return divided(milli, divisor == 0 ? 1000 : divisor);
  }
  int64_t amount = 0;
  if (set) {
    amount = entry->second.value();
  } else if (limits && name == "memory") {
    amount = context.allocatable_memory;
  } else if (limits && name == "ephemeral-storage") {
    amount = context.allocatable_ephemeral_storage;
  }
  return divided(amount, selector.divisor.value());
}

std::map<std::string, std::string> service_environment(const std::vector<std::shared_ptr<const Service>>& services,
                                                       std::string_view ns, bool enable_service_links) {
  std::map<std::string, std::string> result;
  for (const auto& service : services) {
    const std::string& ip = service->spec.cluster_ip;
    if (ip.empty() || ip == "None" || service->spec.ports.empty()) continue;
    bool master = service->metadata.namespace_ == "default" && service->metadata.name == "kubernetes";
    if (master || (enable_service_links && service->metadata.namespace_ == ns)) {
      // A service of the pod's own namespace called "kubernetes" wins over the master's.
      if (master && ns != "default" && enable_service_links && result.contains("KUBERNETES_SERVICE_HOST")) continue;
      add_links(*service, result);
    }
  }
  return result;
}

Result<std::vector<cri::EnvVar>> make_environment(const Pod& pod, const Container& container,
                                                  const std::map<std::string, std::string>& services,
                                                  const DownwardContext& context, const EnvironmentSources& sources,
                                                  uint64_t limit) {
  EnvironmentBuilder environment(services, limit);
  for (const auto& from : container.env_from) {
    if (from.config_map_ref) {
      TRY(add_env_from(*from.config_map_ref, sources.config_map, from.prefix, environment));
    } else if (from.secret_ref) {
      TRY(add_env_from(*from.secret_ref, sources.secret, from.prefix, environment));
    }
  }
  for (const EnvVar& variable : container.env) {
    if (!variable.value_from) {
      TRY(environment.set_expanded(variable.name, variable.value));
      continue;
    }
    TRY_ASSIGN(const auto value, referenced_value(pod, container, *variable.value_from, context, sources));
    if (value) TRY(environment.set(variable.name, *value));
  }
  return environment.finish();
}

}  // namespace trireme::kubelet
