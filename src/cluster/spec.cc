#include "cluster/spec.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/value.h"
#include "base/host_port.h"
#include "base/text.h"
#include "cluster/json_lists.h"

namespace trireme::cluster {
namespace {

using api::Value;

constexpr int kSpecFormat = 1;

bool is_ipv6_range(const std::string& range) { return range.contains(':'); }

template <typename T>
Value::Array to_array(const std::vector<T>& items) {
  Value::Array texts;
  for (const T& item : items) texts.emplace_back(item.to_string());
  return texts;
}

int64_t number_at(const Value& object, std::string_view key) {
  const Value* found = object.find(key);
  return found != nullptr && found->is_int() ? found->as_int() : 0;
}

bool is_true_at(const Value& object, std::string_view key) {
  const Value* found = object.find(key);
  return found != nullptr && *found == Value(true);
}

template <typename T>
Result<std::vector<T>> parse_all(const Value& object, std::string_view key) {
  std::vector<T> items;
  for (const std::string& text : texts_at(object, key)) {
    TRY_ASSIGN(items.emplace_back(), T::parse(text));
  }
  return items;
}

}  // namespace

Result<uint16_t> parse_port_number(std::string_view text, bool may_be_zero) {
  uint16_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size() && (number != 0 || may_be_zero)) return number;
  return Status::bad_request(fmt::format("\"{}\" is not a port", text));
}

Result<Port> Port::parse(std::string_view text) {
  const Status malformed =
      Status::bad_request(fmt::format("\"{}\" is not [ADDRESS:][HOST-PORT:]NODE-PORT[/udp][@NODE]", text));
  const auto cut_last = [&](char separator) {
    const size_t at = text.rfind(separator);
    if (at == std::string_view::npos) return std::string_view();
    return std::exchange(text, text.substr(0, at)).substr(at + 1);
  };
  Port port{.node = std::string(cut_last('@'))};
  const std::string protocol = lowered(cut_last('/'));
  if (!protocol.empty() && protocol != "tcp" && protocol != "udp") return malformed;
  port.is_udp = protocol == "udp";
  const auto colons = std::ranges::count(text, ':');
  const std::string_view to = colons == 0 ? text : cut_last(':');
  std::string_view from = cut_last(':');
  if (colons < 2) {
    from = text;
  } else {
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    port.address = text;
  }
  const auto host_port = parse_port_number(from, /*may_be_zero=*/true);
  const auto node_port = parse_port_number(to);
  if (!host_port.ok() || !node_port.ok() || !IpAddress::parse(port.address)) return malformed;
  port.host_port = *host_port;
  port.node_port = *node_port;
  return port;
}

std::string Port::listener() const { return trireme::host_port(address, host_port) + (is_udp ? "/udp" : ""); }

std::string Port::describe() const {
  return fmt::format("{} leads to port {} of {}.", listener(), node_port, node.empty() ? "a node" : node);
}

std::string Port::to_string() const {
  return fmt::format("{}:{}{}{}", trireme::host_port(address, host_port), node_port, is_udp ? "/udp" : "",
                     node.empty() ? "" : "@" + node);
}

Result<Spec> Spec::parse(std::string_view json) {
  TRY_ASSIGN(const Value root, api::parse_value(json));
  if (number_at(root, "format") != kSpecFormat) return Status::bad_request("a later release of Trireme has written it");
  Spec spec;
  spec.no_node = is_true_at(root, "noNode");
  for (const Value& each : array_at(root, "nodes")) {
    NodeSpec& node = spec.nodes.emplace_back(NodeSpec{.name = std::string(each.text_at({"name"})),
                                                      .number = static_cast<int>(number_at(each, "number")),
                                                      .is_server = is_true_at(each, "server"),
                                                      .is_stopped = is_true_at(each, "stopped"),
                                                      .settings = texts_at(each, "settings")});
    TRY_ASSIGN(node.mounts, parse_all<Mount>(each, "mounts"));
  }
  spec.settings = texts_at(root, "settings");
  spec.kubelet_config = root.text_at({"kubeletConfig"});
  spec.registry_config = root.text_at({"registryConfig"});
  TRY_ASSIGN(spec.mounts, parse_all<Mount>(root, "mounts"));
  mark_for_settings(spec.mounts, texts_at(root, "settingMounts"));
  TRY_ASSIGN(spec.api, Port::parse(root.text_at({"api"})));
  TRY_ASSIGN(spec.ports, parse_all<Port>(root, "ports"));
  for (const Value& port : array_at(root, "hostPorts")) {
    TRY_ASSIGN(spec.host_ports.emplace_back(), parse_port_number(api::to_json(port)));
  }
  spec.registry_port = static_cast<uint16_t>(number_at(root, "registryPort"));
  spec.network = IpPrefix::parse(root.text_at({"network"})).value_or(IpPrefix());
  spec.origin_network = IpPrefix::parse(root.text_at({"originNetwork"})).value_or(IpPrefix());
  spec.pod_ranges = texts_at(root, "podRanges");
  spec.context = root.text_at({"context"});
  spec.kubeconfig = root.text_at({"kubeconfig"});
  spec.kubeconfig_owner = static_cast<uid_t>(number_at(root, "kubeconfigOwner"));
  spec.saved_from = root.text_at({"savedFrom"});
  return spec;
}

std::string Spec::to_json() const {
  Value root;
  root["format"] = kSpecFormat;
  root["noNode"] = no_node;
  root["nodes"] = Value::array();
  for (const NodeSpec& node : nodes) {
    root["nodes"].push_back(Value::Map{{"name", node.name},
                                       {"number", node.number},
                                       {"server", node.is_server},
                                       {"stopped", node.is_stopped},
                                       {"settings", to_array(node.settings)},
                                       {"mounts", to_array(node.mounts)}});
  }
  root["settings"] = to_array(settings);
  root["kubeletConfig"] = kubelet_config;
  if (!registry_config.empty()) root["registryConfig"] = registry_config;
  root["mounts"] = to_array(mounts);
  if (const auto paths = paths_for_settings(mounts); !paths.empty()) root["settingMounts"] = to_array(paths);
  root["api"] = api.to_string();
  root["ports"] = to_array(ports);
  root["hostPorts"] = Value::Array(host_ports.begin(), host_ports.end());
  root["registryPort"] = registry_port;
  if (!network.empty()) root["network"] = network.to_string();
  if (!origin_network.empty()) root["originNetwork"] = origin_network.to_string();
  root["podRanges"] = to_array(pod_ranges);
  root["context"] = context;
  root["kubeconfig"] = kubeconfig;
  root["kubeconfigOwner"] = int64_t{kubeconfig_owner};
  if (!saved_from.empty()) root["savedFrom"] = saved_from;
  return api::to_json(root) + "\n";
}

Result<NodeSpec*> Spec::find_node(std::string_view name) {
  std::vector<std::string_view> names;
  for (NodeSpec& node : nodes) {
    if (node.name == name) return &node;
    names.push_back(node.name);
  }
  return Status::not_found(fmt::format("the cluster has no node \"{}\"; it has {}", name, join_texts(names, ", ")));
}

std::vector<std::string> Spec::values_of(std::string_view setting) const {
  std::vector<std::string> values;
  for (const std::string& each : settings) {
    if (each.starts_with(std::string(setting) + "=")) values.push_back(each.substr(setting.size() + 1));
  }
  return values;
}

bool Spec::is_on(std::string_view setting) const {
  const std::vector<std::string> values = values_of(setting);
  return !values.empty() && values.back() == "true";
}

std::vector<Mount> Spec::all_mounts() const {
  std::vector<Mount> all = mounts;
  for (const NodeSpec& node : nodes) all.insert(all.end(), node.mounts.begin(), node.mounts.end());
  return all;
}

IpAddress Spec::address(int number, bool ipv6) const {
  if (!ipv6) return network.address.plus(static_cast<uint64_t>(number));
  IpAddress unique = IpAddress::parse("fd74:7269::").value_or(IpAddress());
  std::ranges::copy_n(network.address.bytes.begin(), 3, unique.bytes.begin() + 4);
  return unique.plus(static_cast<uint64_t>(number));
}

std::vector<IpPrefix> Spec::link_addresses(int number) const {
  std::vector<IpPrefix> addresses = {{address(number), network.length}};
  if (std::ranges::any_of(pod_ranges, is_ipv6_range)) addresses.push_back({address(number, /*ipv6=*/true), 64});
  return addresses;
}

std::vector<IpAddress> Spec::node_addresses(int number) const {
  std::vector<IpAddress> addresses;
  addresses.reserve(pod_ranges.size());
  for (const std::string& range : pod_ranges) addresses.push_back(address(number, is_ipv6_range(range)));
  return addresses;
}

}  // namespace trireme::cluster
