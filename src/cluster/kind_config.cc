#include "cluster/kind_config.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/level.h"
#include "api/patch/patch.h"
#include "api/yaml.h"
#include "base/text.h"
#include "cluster/kind_containerd.h"
#include "cluster/kind_fields.h"
#include "cluster/node_command.h"

namespace trireme::cluster {
namespace {

using Settings = std::vector<std::string>;

constexpr std::string_view kOneLog = "a node has one log, whose verbosity is --set v=N";

void add_setting(Settings& settings, std::string_view name, const std::string& value) {
  std::string setting = fmt::format("{}={}", name, value);
  // A file may have the same patch for two versions of kubeadm.
  if (!value.empty() && std::ranges::count(settings, setting) == 0) settings.push_back(std::move(setting));
}

void add_pairs(Settings& settings, std::string_view name, const Field& map) {
  for (const auto& [key, value] : map.pairs()) add_setting(settings, name, key + "=" + value.text());
}

/// A component of kubeadm's runs in a pod, and its flags name the paths of that pod's volumes.
std::string path_in_node(const std::string& value, const Field& component) {
  for (const Field& volume : component["extraVolumes"].items()) {
    const std::string inside = volume["mountPath"].text();
    if (!inside.empty() && (value + "/").starts_with(inside + "/"))
      return volume["hostPath"].text() + value.substr(inside.size());
  }
  return value;
}

void read_cluster_patch(const Field& patch, Spec& spec) {
  patch.ignore_all_but("apiVersion kind metadata apiServer controllerManager scheduler networking");
  const Field api = patch["apiServer"];
  api.ignore_all_but("extraArgs extraVolumes certSANs");
  for (const Field& name : api["certSANs"].items())
    add_setting(spec.settings, "apiserver-cert-extra-sans", name.text());
  // The API server's flags may protect something, so an unknown one is refused with the other settings.
  for (const auto& [name, value] : api["extraArgs"].pairs()) {
    if (name == "bind-address" || name == "advertise-address") {
      value.ignore("the cluster chooses its addresses");
    } else {
      spec.settings.push_back(name + "=" + path_in_node(value.text(), api));
    }
  }
  for (const char* key : {"controllerManager", "scheduler"}) {
    patch[key].ignore_all_but("extraArgs extraVolumes");
    for (const auto& [name, value] : patch[key]["extraArgs"].pairs()) {
      // A server has these settings too, but they would change its API server.
      const bool is_shared = name == "config" || name == "v" || name == "profiling" || name.starts_with("tls-") ||
                             name.starts_with("auth");
      if (is_shared || !is_free_setting(name)) {
        value.ignore(name == "v" ? kOneLog : "");
      } else {
        spec.settings.push_back(name + "=" + path_in_node(value.text(), patch[key]));
      }
    }
  }
  const Field networking = patch["networking"];
  networking.ignore_all_but("dnsDomain podSubnet serviceSubnet");
  add_setting(spec.settings, "cluster-domain", networking["dnsDomain"].text());
  add_setting(spec.settings, "cluster-cidr", networking["podSubnet"].text());
  add_setting(spec.settings, "service-cluster-ip-range", networking["serviceSubnet"].text());
}

/// Returns whether the patch has the node's taints.
bool read_registration(const Field& patch, NodeSpec& node) {
  patch.ignore_all_but("apiVersion kind metadata nodeRegistration");
  const Field registration = patch["nodeRegistration"];
  registration.ignore_all_but("kubeletExtraArgs taints");
  for (const auto& [name, value] : registration["kubeletExtraArgs"].pairs()) {
    if (name == "node-labels") {
      add_setting(node.settings, name, value.text());
    } else if (name == "v" || name == "vmodule") {
      value.ignore(kOneLog);
    } else if (name == "authorization-mode") {
      value.ignore("the kubelet always authorizes its clients");
    } else {
      add_setting(node.settings, "kubelet-arg", name + "=" + value.text());
    }
  }
  for (const Field& taint : registration["taints"].items())
    add_setting(node.settings, "node-taints",
                fmt::format("{}={}:{}", taint["key"].text(), taint["value"].text(), taint["effect"].text()));
  return registration["taints"].is_set();
}

void merge_kubelet_patch(const Field& patch, Spec& spec) {
  api::Value merged = api::parse_value(spec.kubelet_config).value_or(api::Value::object());
  for (const auto& [key, member] : patch.pairs()) {
    if (key == "cgroupDriver" || key == "cgroupRoot") {
      member.ignore("the node manages its control groups itself");
    } else if (key != "metadata") {
      merged[key] = member.is_set() ? api::apply_merge_patch(merged[key], *member.value()) : api::Value();
    }
  }
  merged["apiVersion"] = "kubelet.config.k8s.io/v1beta1";
  spec.kubelet_config = api::to_json(merged);
}

/// Applies one patch of kubeadm's for a node. Returns whether it has the node's taints.
bool read_patch(const Field& patch, NodeSpec& node, Spec& spec, bool is_of_cluster) {
  const std::string kind = patch["kind"].text();
  const bool is_first = node.number == 1;
  if (kind == (is_first ? "InitConfiguration" : "JoinConfiguration")) return read_registration(patch, node);
  if (kind == "ClusterConfiguration" && is_first) {
    read_cluster_patch(patch, spec);
  } else if (kind == "KubeletConfiguration" && is_first) {
    merge_kubelet_patch(patch, spec);
  } else if (kind != "InitConfiguration" && kind != "JoinConfiguration" && kind != "ClusterConfiguration" &&
             kind != "KubeletConfiguration") {
    patch.ignore(fmt::format("a patch of the kind \"{}\" has no counterpart", kind));
  } else if (!is_of_cluster) {
    patch.ignore(fmt::format("kubeadm does not read {} on this node either", kind));
  }
  return false;
}

/// The merge patch that sets what an operation of RFC 6902 sets. Null if the operation depends on kubeadm's document,
/// which does not exist here.
api::Value as_merge_patch(const Field& operation) {
  constexpr size_t kMaxDepth = 16;
  const std::string op = operation["op"].text();
  const std::string path = operation["path"].text();
  std::vector<std::string_view> keys = split_list(path, '/');
  if ((op != "add" && op != "replace") || !operation["value"].is_set() || keys.empty() || keys.size() > kMaxDepth)
    return {};
  const auto is_index = [](std::string_view key) { return key == "-" || std::ranges::all_of(key, is_digit); };
  const bool adds_item = op == "add" && keys.size() > 1 && is_index(keys.back());
  if (adds_item) keys.pop_back();
  if (std::ranges::any_of(keys, is_index)) return {};
  api::Value patch;
  api::Value* place = &patch;
  for (const std::string_view key : keys)
    place = &(*place)[replace_all(replace_all(std::string(key), "~1", "/"), "~0", "~")];
  const api::Value& value = *operation["value"].value();
  *place = adds_item ? api::Value(api::Value::Array(1, value)) : value;
  return patch;
}

/// Applies the patches of the cluster or of a node's entry for that node. Returns whether they have its taints.
bool read_patches(const Field& owner, NodeSpec& node, Spec& spec, bool are_of_cluster) {
  const auto parse = [](const Field& field, std::string_view yaml) {
    auto document = api::parse_yaml(yaml);
    if (!document.ok()) field.refuse(document.status().message());
    return std::move(document).value_or({});
  };
  bool has_taints = false;
  for (const Field& item : owner["kubeadmConfigPatches"].items()) {
    const std::string text = item.text();
    for (const std::string_view part : api::split_yaml_documents(text)) {
      const api::Value patch = parse(item, part);
      if (!patch.is_null()) has_taints |= read_patch(item.with_value(patch), node, spec, are_of_cluster);
    }
  }
  for (const Field& item : owner["kubeadmConfigPatchesJSON6902"].items()) {
    const api::Value operations = parse(item["patch"], item["patch"].text());
    for (const Field& operation : item["patch"].with_value(operations).items()) {
      api::Value patch = as_merge_patch(operation);
      if (patch.is_null()) {
        operation.ignore("a JSON patch can only set a field or add to a list");
        continue;
      }
      patch["kind"] = item["kind"].text();
      has_taints |= read_patch(operation.with_value(patch), node, spec, are_of_cluster);
    }
  }
  return has_taints;
}

void read_image(const Field& image, Spec& spec) {
  const std::string text = image.text();
  if (text.empty()) return;
  for (int minor = api::Level::kOldest; minor <= api::Level::kNewest; ++minor) {
    if (!text.contains(fmt::format(":v1.{}.", minor))) continue;
    const Settings chosen = spec.values_of("emulated-version");
    if (chosen.empty()) add_setting(spec.settings, "emulated-version", fmt::format("1.{}", minor));
    if (!chosen.empty() && chosen.front() != fmt::format("1.{}", minor)) image.ignore("all nodes have one version");
    return;
  }
  image.ignore(fmt::format("nodes need no image, and only a tag of v1.{} to v1.{} chooses the API's version",
                           api::Level::kOldest, api::Level::kNewest));
}

void read_mounts(const Field& mounts, NodeSpec& node) {
  for (const Field& each : mounts.items()) {
    each.ignore_all_but("hostPath containerPath readOnly propagation selinuxRelabel");
    if (each["selinuxRelabel"].is_true()) each["selinuxRelabel"].ignore();
    if (const std::string how = each["propagation"].text(); !how.empty() && how != "None") each["propagation"].ignore();
    auto mount = Mount::parse(fmt::format("{}:{}:{}", each["hostPath"].text(), each["containerPath"].text(),
                                          each["readOnly"].is_true() ? "ro" : "rw"));
    mount.ok() ? node.mounts.push_back(*std::move(mount)) : each.refuse(mount.status().message());
  }
}

Result<Port> port_at(const Field& address, const Field& host_port, const std::string& rest) {
  const std::string host = address.text().empty() ? "127.0.0.1" : address.text();
  const std::string number = host_port.text();
  return Port::parse(fmt::format(fmt::runtime(host.contains(':') ? "[{}]:{}:{}" : "{}:{}:{}"), host,
                                 number.empty() || number == "-1" ? "0" : number, rest));
}

void read_ports(const Field& ports, const NodeSpec& node, Spec& spec) {
  for (const Field& each : ports.items()) {
    each.ignore_all_but("containerPort hostPort listenAddress protocol");
    const std::string protocol = lowered(each["protocol"].text());
    if (protocol == "sctp") {
      each.ignore("only TCP and UDP are published");
      continue;
    }
    if (!each["containerPort"].is_set()) return each["containerPort"].refuse("expected a port");
    auto port = port_at(each["listenAddress"], each["hostPort"],
                        fmt::format("{}/{}@{}", each["containerPort"].text(), protocol, node.name));
    port.ok() ? spec.ports.push_back(*std::move(port)) : each.refuse(port.status().message());
  }
}

void read_networking(const Field& networking, Spec& spec) {
  networking.ignore_all_but(
      "ipFamily apiServerAddress apiServerPort podSubnet serviceSubnet disableDefaultCNI kubeProxyMode");
  auto api = port_at(networking["apiServerAddress"], networking["apiServerPort"], std::to_string(kNodeApiPort));
  if (!api.ok()) networking.refuse("apiServerAddress and apiServerPort are not an address and a port");
  spec.api = std::move(api).value_or({});
  const std::string family = networking["ipFamily"].text();
  const bool has_ipv6 = family == "ipv6" || family == "dual";
  if (!family.empty() && family != "ipv4" && !has_ipv6) networking["ipFamily"].refuse("expected ipv4, ipv6 or dual");
  const auto add_ranges = [&](const char* key, const char* setting, const std::string& ipv4, const std::string& ipv6) {
    const std::string usual = !has_ipv6 ? "" : family == "dual" ? ipv4 + "," + ipv6 : ipv6;
    add_setting(spec.settings, setting, networking[key].text().empty() ? usual : networking[key].text());
  };
  add_ranges("podSubnet", "cluster-cidr", "10.244.0.0/16", "fd00:10:244::/56");
  add_ranges("serviceSubnet", "service-cluster-ip-range", "10.96.0.0/16", "fd00:10:96::/112");
  if (networking["disableDefaultCNI"].is_true()) add_setting(spec.settings, "network", "none");
  const std::string mode = networking["kubeProxyMode"].text();
  if (mode == "none") add_setting(spec.settings, "disable", "proxy");
  if (!mode.empty() && mode != "none" && mode != "nftables")
    networking["kubeProxyMode"].ignore("the service proxy uses nftables");
}

void read_nodes(const Field& root, const std::string& name, bool reads_images, Spec& spec) {
  const api::Value one_server = api::Value::object();
  std::vector<Field> entries = root["nodes"].items();
  if (entries.empty()) entries.push_back(root["nodes"].with_value(one_server));
  if (entries.size() > kMostNodes)
    return root["nodes"].refuse(fmt::format("a cluster has at most {} nodes", kMostNodes));
  const auto is_server = [](const Field& entry) { return entry["role"].text() != "worker"; };
  const auto servers = std::stable_partition(entries.begin(), entries.end(), is_server) - entries.begin();
  if (servers == 0) return root["nodes"].refuse("one node needs the role control-plane");
  if (servers > 1) add_setting(spec.settings, "etcd", "true");
  for (const Field& entry : entries) {
    entry.ignore_all_but(
        "role image labels extraMounts extraPortMappings kubeadmConfigPatches kubeadmConfigPatchesJSON6902");
    if (const std::string role = entry["role"].text(); !role.empty() && role != "worker" && role != "control-plane")
      entry["role"].refuse("expected control-plane or worker");
    NodeSpec node{.number = static_cast<int>(spec.nodes.size()) + 1, .is_server = is_server(entry)};
    const auto count = node.is_server ? node.number : node.number - servers;
    node.name = fmt::format("{}-{}{}", name, node.is_server ? "control-plane" : "worker",
                            count == 1 ? "" : std::to_string(count));
    if (reads_images) read_image(entry["image"], spec);
    add_pairs(node.settings, "node-labels", entry["labels"]);
    read_mounts(entry["extraMounts"], node);
    read_ports(entry["extraPortMappings"], node, spec);
    bool has_taints = read_patches(root, node, spec, /*are_of_cluster=*/true);
    has_taints |= read_patches(entry, node, spec, /*are_of_cluster=*/false);
    if (node.is_server && entries.size() > 1 && !has_taints)
      add_setting(node.settings, "node-taints", "node-role.kubernetes.io/control-plane=:NoSchedule");
    spec.nodes.push_back(std::move(node));
  }
}

}  // namespace

Result<KindConfig> read_kind_config(std::string_view yaml, const std::string& name, const std::string& image) {
  api::Value document;
  for (const std::string_view part : api::split_yaml_documents(yaml)) {
    if (!document.is_null()) break;  // kind reads only the first, too.
    TRY_ASSIGN(document, api::parse_yaml_document(yaml, part));
  }
  if (document.text_at({"kind"}) != "Cluster" || document.text_at({"apiVersion"}) != "kind.x-k8s.io/v1alpha4")
    return Status::bad_request(
        "expected kind's configuration, with `kind: Cluster` and `apiVersion: kind.x-k8s.io/v1alpha4`");
  Findings findings;
  const Field root(&document, "", findings);
  KindConfig config{.name = !name.empty() ? name : root["name"].text().empty() ? "kind" : root["name"].text()};
  TRY(check_name(config.name));
  root.ignore_all_but(
      "apiVersion kind name nodes networking featureGates runtimeConfig kubeadmConfigPatches "
      "kubeadmConfigPatchesJSON6902 containerdConfigPatches");
  read_containerd_patches(root["containerdConfigPatches"], config.spec);
  add_pairs(config.spec.settings, "feature-gates", root["featureGates"]);
  add_pairs(config.spec.settings, "runtime-config", root["runtimeConfig"]);
  read_networking(root["networking"], config.spec);
  const api::Value given_image = image;
  read_image(Field(&given_image, "--image", findings), config.spec);
  read_nodes(root, config.name, /*reads_images=*/image.empty(), config.spec);
  if (!findings.errors.empty()) return Status::bad_request(join_texts(findings.errors, "\n"));
  config.ignored = std::move(findings.ignored);
  return config;
}

}  // namespace trireme::cluster
