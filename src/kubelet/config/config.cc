#include "kubelet/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "api/config_reader.h"
#include "api/patch/patch.h"
#include "api/yaml.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/quantity.h"
#include "base/text.h"
#include "kubelet/config/settings.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

using api::ConfigReader;
using api::Value;

/// Fields of upstream's type that change nothing here, or nothing yet.
constexpr std::string_view kWithoutEffect =
    "configMapAndSecretChangeDetectionStrategy containerLogMaxWorkers containerLogMonitorInterval contentType "
    "cpuManagerReconcilePeriod enableContentionProfiling "
    "enableControllerAttachDetach enableDebugFlagsHandler enableProfilingHandler "
    "eventBurst eventRecordQPS featureGates hairpinMode httpCheckFrequency imageServiceEndpoint "
    "iptablesDropBit iptablesMasqueradeBit kernelMemcgNotification kubeAPIBurst kubeAPIQPS kubeletCgroups "
    "makeIPTablesUtilChains maxOpenFiles memoryThrottlingFactor podCIDR qosReserved readOnlyPort rotateCertificates "
    "runOnce runtimeRequestTimeout serverTLSBootstrap showHiddenMetricsForVersion singleProcessOOMKill staticPodURL "
    "staticPodURLHeader syncFrequency systemCgroups topologyManagerPolicyOptions tracing "
    "volumePluginDir volumeStatsAggPeriod";

/// Objects whose members are settings of their own.
constexpr std::string_view kNested[] = {"authentication",
                                        "authentication.anonymous",
                                        "authentication.webhook",
                                        "authentication.x509",
                                        "authorization",
                                        "authorization.webhook",
                                        "crashLoopBackOff",
                                        "logging",
                                        "memorySwap",
                                        "userNamespaces"};

template <typename... Cases>
struct Visitor : Cases... {
  using Cases::operator()...;
};
template <typename... Cases>
Visitor(Cases...) -> Visitor<Cases...>;

/// What says as little as an absent field; kubeadm writes such values for everything.
bool says_nothing(const Value& value) {
  if (value.is_null()) return true;
  if (value.is_number()) return value.as_double() == 0;
  if (value.is_string()) {
    const auto duration = parse_duration(value.as_string());
    return value.as_string().empty() || (duration.ok() && duration->count() == 0);
  }
  if (value.is_array()) return value.as_array().empty();
  return value.is_object() && value.as_object().empty();
}

/// Copies the members of `object` into `flat`, those of nested objects by names with dots.
void flatten(const Value& object, const std::string& prefix, Value& flat) {
  for (const auto& [name, member] : object.as_object()) {
    const std::string path = prefix + name;
    if (member.is_object() && std::ranges::count(kNested, path) > 0) {
      flatten(member, path + ".", flat);
    } else if (!member.is_null()) {
      flat[path] = member;
    }
  }
}

std::string size_text(uint64_t bytes) {
  return Quantity::of(static_cast<int64_t>(bytes), Quantity::Format::kBinarySi).to_string();
}

Status parse_size(std::string_view text, uint64_t& bytes) {
  const auto quantity = Quantity::parse(text);
  if (!quantity.ok() || quantity->sign() <= 0) return Status::bad_request("must be a positive quantity such as 10Mi");
  bytes = static_cast<uint64_t>(quantity->value());
  return {};
}

Status parse_pairs(std::string_view text, char separator, Amounts& into) {
  for (const std::string_view pair : split_list(text)) {
    const size_t at = pair.find(separator);
    if (at == 0 || at == std::string_view::npos) {
      return Status::bad_request(fmt::format("\"{}\" is not key{}value", pair, separator));
    }
    into[std::string(pair.substr(0, at))] = pair.substr(at + 1);
  }
  return {};
}

/// "0:memory=1Gi,hugepages-2Mi=2Gi;1:memory=2Gi"
Status parse_reserved_memory(std::string_view text, std::map<int, Amounts>& into) {
  for (const std::string_view part : split_list(text, ';')) {
    int node = 0;
    const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), node);
    const std::string_view rest = part.substr(static_cast<size_t>(end - part.data()));
    if (error != std::errc() || !rest.starts_with(':')) {
      return Status::bad_request(fmt::format("\"{}\" is not NUMA-NODE:memory=QUANTITY", part));
    }
    TRY(parse_pairs(rest.substr(1), '=', into[node]));
  }
  return {};
}

void add_pairs_flag(FlagSet& flags, const Setting& setting, Setting::Pairs pairs) {
  const auto texts = [pairs] {
    std::vector<std::string> result;
    for (const auto& [name, amount] : *pairs.amounts)
      result.push_back(fmt::format("{}{}{}", name, pairs.separator, amount));
    return result;
  };
  std::vector<std::string> defaults = texts();
  FlagSet::Flag& flag = flags.add(setting.flag, &defaults, setting.help);
  const auto is_default = std::make_shared<bool>(true);
  flag.value = texts;
  flag.begin_source = [is_default] { *is_default = true; };
  flag.set = [pairs, is_default](std::string_view text) {
    if (std::exchange(*is_default, false)) pairs.amounts->clear();
    return parse_pairs(text, pairs.separator, *pairs.amounts);
  };
}

void add_parsed_flag(FlagSet& flags, const char* name, std::string default_text, const char* help,
                     std::function<Status(std::string_view)> parse) {
  FlagSet::Flag& flag = flags.add(name, &default_text, help);
  flag.set = std::move(parse);
  flag.value = [default_text] { return std::vector{default_text}; };
}

void read_amounts(ConfigReader& reader, const std::string& name, Amounts& into) {
  const Value* member = reader.take(name);
  if (member == nullptr) return;
  if (!member->is_object()) return reader.errors().invalid(reader.at(name), api::to_json(*member), "must be a map");
  into.clear();
  for (const auto& [key, amount] : member->as_object()) {
    into[key] = amount.is_string() ? amount.as_string() : api::to_json(amount);
  }
}

/// An empty text, a zero and a duration of zero leave the default.
template <typename T>
void read_unless_zero(ConfigReader& reader, const std::string& name, T& into) {
  T given{};
  reader.read(name, given);
  if (given != T{}) into = std::move(given);
}

void read_setting(ConfigReader& reader, const Setting& setting) {
  const std::string name = setting.field;
  const bool zero_is_default = name == "port" || name == "maxPods" || name == "nodeLeaseDurationSeconds";
  std::visit(Visitor{[&](bool* flag) { reader.read(name, *flag); },
                     [&](int* number) {
                       zero_is_default ? read_unless_zero(reader, name, *number) : reader.read(name, *number);
                     },
                     [&](auto* other) { read_unless_zero(reader, name, *other); },
                     [&](Setting::Pairs pairs) { read_amounts(reader, name, *pairs.amounts); },
                     [&](Setting::Size size) {
                       std::string text;
                       reader.read(name, text);
                       const Status parsed = text.empty() ? Status() : parse_size(text, *size.bytes);
                       if (!parsed.ok()) reader.errors().invalid(reader.at(name), text, parsed.message());
                     }},
             setting.target);
}

/// The lists of objects.
void read_lists(ConfigReader& reader, KubeletOptions& options) {
  reader.objects("registerWithTaints", [&](ConfigReader& taint) {
    std::string key, value, effect;
    taint.read("key", key);
    taint.read("value", value);
    taint.read("effect", effect);
    taint.take("timeAdded");
    options.register_with_taints.push_back(fmt::format("{}={}:{}", key, value, effect));
  });
  reader.objects("reservedMemory", [&](ConfigReader& entry) {
    int node = 0;
    entry.read("numaNode", node);
    read_amounts(entry, "limits", options.reserved_memory[node]);
  });
  reader.objects("shutdownGracePeriodByPodPriority", [&](ConfigReader& entry) {
    ShutdownStage& stage = options.shutdown_grace_period_by_pod_priority.emplace_back();
    int32_t seconds = 0;
    entry.read("priority", stage.priority);
    entry.read("shutdownGracePeriodSeconds", seconds);
    stage.grace = Seconds(seconds);
  });
}

void read_fields(ConfigReader& reader, Configuration& config) {
  reader.read_kind({"kubelet.config.k8s.io/v1beta1"}, "KubeletConfiguration");
  const Amounts default_thresholds = config.options.eviction_hard;
  for (const SettingGroup& group : settings_of(config.options)) {
    for (const Setting& setting : group.settings) {
      if (*setting.field != '\0') read_setting(reader, setting);
    }
  }
  read_lists(reader, config.options);
  bool merge_thresholds = false, anonymous = false;
  reader.read("mergeDefaultEvictionSettings", merge_thresholds);
  if (merge_thresholds) config.options.eviction_hard.insert(default_thresholds.begin(), default_thresholds.end());
  reader.read("logging.verbosity", config.verbosity);
  for (const char* name : {"logging.flushFrequency", "logging.format", "logging.options", "logging.vmodule"})
    reader.take(name);

  // The server always authenticates and authorizes.
  std::string mode = "Webhook";
  reader.read("authentication.anonymous.enabled", anonymous);
  read_unless_zero(reader, "authorization.mode", mode);
  if (anonymous) config.without_effect.emplace_back("authentication.anonymous.enabled");
  if (mode != "Webhook") config.without_effect.emplace_back("authorization.mode");
  for (const std::string_view name : split_list(kWithoutEffect, ' ')) {
    const Value* member = reader.take(std::string(name));
    if (member != nullptr && !says_nothing(*member)) config.without_effect.emplace_back(name);
  }
}

Value value_of(const Setting& setting) {
  return std::visit(
      Visitor{[](auto* plain) { return Value(*plain); },
              [](Duration* duration) { return Value(format_duration(*duration)); },
              [](std::vector<std::string>* list) { return Value(Value::Array(list->begin(), list->end())); },
              [](Setting::Pairs pairs) { return Value(Value::Map(pairs.amounts->begin(), pairs.amounts->end())); },
              [](Setting::Size size) { return Value(size_text(*size.bytes)); }},
      setting.target);
}

}  // namespace

void add_flags(FlagSet& flags, KubeletOptions& options) {
  for (const SettingGroup& group : settings_of(options)) {
    flags.section(group.title);
    for (const Setting& setting : group.settings) {
      if (*setting.flag == '\0') continue;
      std::visit(Visitor{[&](auto* plain) { flags.add(setting.flag, plain, setting.help); },
                         [&](Setting::Pairs pairs) { add_pairs_flag(flags, setting, pairs); },
                         [&](Setting::Size size) {
                           add_parsed_flag(flags, setting.flag, size_text(*size.bytes), setting.help,
                                           [size](std::string_view text) { return parse_size(text, *size.bytes); });
                         }},
                 setting.target);
    }
    if (group.title != std::string_view("Resources")) continue;
    add_parsed_flag(flags, "reserved-memory", "",
                    "memory of each NUMA node that the Static policy leaves out: 0:memory=1Gi",
                    [&options](std::string_view text) { return parse_reserved_memory(text, options.reserved_memory); });
  }
}

Result<Configuration> parse_configuration(const std::vector<std::string>& texts, KubeletOptions defaults) {
  Configuration config{std::move(defaults)};
  if (texts.empty()) return config;
  Value merged = Value::object();
  for (const std::string& text : texts) {
    TRY_ASSIGN(const Value value, api::parse_yaml(text));
    if (value.is_null()) continue;
    if (!value.is_object()) return Status::bad_request("a KubeletConfiguration must be a map of fields");
    merged = api::apply_merge_patch(std::move(merged), value);
  }
  Value flat = Value::object();
  flatten(merged, "", flat);
  api::validation::ErrorList errors;
  {
    ConfigReader reader(flat, api::validation::Path(), errors);
    read_fields(reader, config);
  }
  TRY(api::config_status(errors));
  return config;
}

Result<Configuration> read_configuration(const std::string& file, const std::string& folder, KubeletOptions defaults) {
  std::vector<std::string> files, texts;
  if (!file.empty()) files.push_back(file);
  if (!folder.empty() && !linux::is_directory(folder)) return Status::not_found(folder + " is not a folder");
  for (const std::string& name : linux::list_dir(folder)) {
    if (name.ends_with(".conf")) files.push_back(fmt::format("{}/{}", folder, name));
  }
  for (const std::string& each : files) {
    TRY_ASSIGN(texts.emplace_back(), linux::read_file(each));
    if (const Status syntax = api::parse_yaml(texts.back()).status(); !syntax.ok()) return syntax.with_context(each);
  }
  auto config = parse_configuration(texts, std::move(defaults));
  if (!config.ok()) return config.status().with_context(join_texts(files, ", "));
  return config;
}

void apply_to_log(const Configuration& config) {
  if (config.verbosity >= 2) log::set_level(log::Level::kDebug);
  for (const std::string& note : config.flag_notes) log::info(note);
  for (const std::string& field : config.without_effect) {
    log::info("A field of the kubelet's configuration has no effect here", {{"field", field}});
  }
}

std::string configz(KubeletOptions options) {
  Value root;
  Value& config = root["kubeletconfig"];
  config["apiVersion"] = "kubelet.config.k8s.io/v1beta1";
  config["kind"] = "KubeletConfiguration";
  config["authentication"]["anonymous"]["enabled"] = false;
  config["authorization"]["mode"] = "Webhook";
  for (const SettingGroup& group : settings_of(options)) {
    for (const Setting& setting : group.settings) {
      if (*setting.field == '\0') continue;
      Value* place = &config;
      for (const std::string_view name : split(setting.field, '.')) place = &(*place)[name];
      *place = value_of(setting);
    }
  }
  return api::to_json(root);
}

}  // namespace trireme::kubelet
