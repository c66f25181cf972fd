#include "setup/k3s_settings.h"

#include <algorithm>

#include "api/node_labels.h"
#include "api/yaml.h"
#include "base/text.h"
#include "kubelet/config/config.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::setup {
namespace {

using Values = std::vector<std::string>;

/// k3s's name, and ours.
constexpr std::pair<std::string_view, std::string_view> kRenamed[] = {
    {"advertise-address", "advertise-address"},
    {"bind-address", "bind-address"},
    {"cluster-cidr", "cluster-cidr"},
    {"cluster-dns", "cluster-dns"},
    {"cluster-domain", "cluster-domain"},
    {"cluster-init", "etcd"},
    {"container-runtime-endpoint", "container-runtime-endpoint"},
    {"disable-agent", "no-node"},
    {"etcd-snapshot-dir", "snapshot-dir"},
    {"etcd-snapshot-retention", "snapshot-retention"},
    {"etcd-snapshot-schedule-cron", "snapshot-schedule"},
    {"flannel-conf", "network"},
    {"https-listen-port", "https-port"},
    {"node-external-ip", "node-external-ip"},
    {"node-ip", "node-ip"},
    {"node-name", "node-name"},
    {"node-taint", "node-taints"},
    {"pause-image", "sandbox-image"},
    {"resolv-conf", "resolv-conf"},
    {"service-cidr", "service-cluster-ip-range"},
    {"service-node-port-range", "service-node-port-range"},
    {"tls-san", "apiserver-cert-extra-sans"},
    {"v", "v"}};

/// Settings that ask for what Trireme does anyway, or that other code here reads.
constexpr std::string_view kNotNeeded =
    "disable-cloud-controller disable-helm-controller flannel-external-ip flannel-ipv6-masq tls-san-security "
    "data-dir private-registry prefer-bundled-bin alsologtostderr servicelb-namespace lb-server-port";

/// Names, of which one that ends with "*" is a prefix, and what to do instead.
constexpr std::pair<std::string_view, std::string_view> kAdvice[] = {
    {"token token-file agent-token agent-token-file server",
     "machines join with the command that `trireme token create --print-join-command` prints"},
    {"write-kubeconfig*",
     "the administrator's kubeconfig is root's alone; `trireme kubeconfig` makes one for another user"},
    {"secrets-encryption*", "secrets are NOT encrypted until you set encryption-provider-config (docs/security.md)"},
    {"etcd-s3*", "set snapshot-command, for example: rclone copy \"$1\" remote:bucket"},
    {"etcd-snapshot-compress etcd-snapshot-name", "snapshots are always compressed, and named by their time"},
    {"datastore-*", "the objects are in the embedded store or in etcd (etcd-servers)"},
    {"default-local-storage-path", "volumes are in the folder volumes of the data folder; mount the disk there"},
    {"flannel-iface", "set node-ip to that interface's address"},
    {"docker", "containers run in containerd"},
    {"selinux", "containers are not confined by SELinux"},
    {"disable-default-registry-endpoint", "a registry itself IS asked when its mirrors fail"},
    {"egress-selector-mode", "the server connects to nodes and pods directly"},
    {"embedded-registry", "nodes do not share images; name a mirror in registries.yaml"},
    {"etcd-expose-metrics etcd-arg",
     "etcd runs with Trireme's settings; for others run it yourself and set etcd-servers"},
    {"log", "the log is in the journal"},
    {"vpn-auth*", "set node-ip to the VPN's address, or use network: wireguard"}};

bool is_listed(std::string_view names, std::string_view name) {
  return std::ranges::any_of(split(names, ' '), [&](std::string_view each) {
    return each.ends_with('*') ? name.starts_with(each.substr(0, each.size() - 1)) : name == each;
  });
}

/// Those of a server on any host.
std::vector<Status> errors_of(const api::Value& settings) {
  settings::Input input(settings::Role::kServer, "");
  if (const Status set = process::set_options(input.flags(), settings); !set.ok()) return {set};
  return settings::resolve(input, {}, {}).errors;
}

class Translator {
 public:
  explicit Translator(const K3sSettings& settings) : given_(settings) {}

  Translation run() {
    const bool is_agent = given_.contains("server") && !given_.contains("cluster-init");
    if (!is_agent) {
      // k3s's defaults, because manifests and firewalls name addresses of them.
      set("", "cluster-cidr", {"10.42.0.0/16"});
      set("", "service-cluster-ip-range", {"10.43.0.0/16"});
    }
    for (const auto& [name, values] : given_) translate(name, values);
    if (given_.contains("flannel-conf")) set("flannel-conf", "network", given_.at("flannel-conf"));
    if (!is_agent && !runs_own_ingress_) {
      set("", "ingress", {"true"});
      out_.notes.push_back(
          {"traefik",
           "the built-in ingress takes its place and serves the class traefik. It needs nginx, and has no "
           "IngressRoute, Middleware or Gateway; for those install Traefik and remove ingress and ingress-classes"});
      set("", "ingress-classes", {"traefik"});
    }
    if (out_.settings.find("etcd") != nullptr)
      out_.notes.push_back({"cluster-init", "etcd must be installed (Debian: etcd-server)"});
    drop_refused_settings();
    return std::move(out_);
  }

 private:
  void lacks(std::string subject, std::string_view text) {
    out_.without_counterpart.push_back({std::move(subject), std::string(text)});
  }

  /// A setting with a value that the start would refuse has no counterpart. One whose file is missing stays.
  void drop_refused_settings() {
    std::vector<Status> errors = errors_of(out_.settings);
    for (const auto& [name, value] : api::Value::Map(out_.settings.as_object())) {
      if (errors.empty()) return;
      api::Value others = out_.settings;
      others.erase(name);
      std::vector<Status> remaining = errors_of(others);
      const auto mended = std::ranges::find_if(errors, [&](const Status& error) {
        return error.is(Reason::kBadRequest) && std::ranges::count(remaining, error.message(), &Status::message) == 0;
      });
      if (mended == errors.end() || remaining.size() >= errors.size()) continue;
      lacks(name, mended->message());
      out_.settings = std::move(others);
      errors = std::move(remaining);
    }
    for (const Status& error : errors) out_.notes.push_back({"the server will not start", error.message()});
  }

  /// Sets a flag of `trireme server`, or adds to it if it is a list. `subject` is what a refusal is reported for.
  void set(const std::string& subject, std::string_view name, const Values& values) {
    const auto visible = flags_.visible();
    const auto found = std::ranges::find_if(visible, [&](const FlagSet::Flag* flag) {
      return flag->name == name || std::ranges::count(flag->aliases, name) > 0;
    });
    if (found == visible.end()) {
      const Status refused =
          flags_.has(name) ? flags_.set(name, {values.front()}) : Status::bad_request("Trireme has no such option");
      return lacks(subject, refused.ok() ? "it has no effect in Trireme" : refused.message());
    }
    const FlagSet::Flag& flag = **found;
    Values all = {join_texts(values, ",")};
    if (flag.type == FlagSet::Type::kList) {
      all = out_.settings.find(flag.name) != nullptr ? flag.value() : Values();
      for (const std::string& value : values) {
        if (std::ranges::count(all, value) == 0) all.push_back(value);
      }
    }
    if (const Status refused = flags_.set(name, all); !refused.ok()) return lacks(subject, refused.message());
    out_.settings[flag.name] = api::parse_yaml(process::yaml_value(flag)).value_or({});
    for (const std::string& value : values) {
      if (value.find("/rancher/k3s/") != std::string::npos)
        out_.notes.push_back({subject, "it names a path in k3s's folders, which k3s-uninstall.sh deletes"});
    }
  }

  void disable(const std::string& name) {
    runs_own_ingress_ = runs_own_ingress_ || name == "traefik";
    if (is_listed("coredns servicelb local-storage metrics-server traefik network-policy kube-proxy", name))
      return set("disable", "disable", {name});
    out_.disabled_manifests.push_back(name);
  }

  /// "name=value" of a component's own flags.
  void translate_argument(const std::string& key, std::string_view argument) {
    argument.remove_prefix(std::min(argument.find_first_not_of('-'), argument.size()));
    const size_t equals = argument.find('=');
    // "name+=value" and "name-=value" extend k3s's own value.
    std::string name(argument.substr(0, equals));
    if (name.ends_with('+') || name.ends_with('-')) name.pop_back();
    const std::string value(equals == std::string_view::npos ? "true" : argument.substr(equals + 1));
    const std::string subject = key + " " + name;
    if (key == "kubelet-arg")
      return name == "config" ? set(subject, "kubelet-config", {value}) : add_kubelet_argument(subject, name, value);
    if (key == "kube-proxy-arg")
      return set(subject,
                 name.ends_with("-bind-address") ? "proxy-" + name
                 : name == "nodeport-addresses"  ? name
                                                 : "",
                 {value});
    if (name == "bind-address" && key != "kube-apiserver-arg")
      return lacks(subject, "the API server's /metrics has the metrics of all components");
    if (key == "kube-apiserver-arg" && name == "anonymous-auth" && value == "false")
      out_.notes.push_back({subject, "a new machine can join only while anonymous-auth is true"});
    const bool is_shared = key == "kube-apiserver-arg" ||
                           (key == "kube-controller-manager-arg" && !name.starts_with("tls-") && name != "secure-port");
    set(subject, is_shared || name == "feature-gates" ? name : "", {value});
  }

  void add_kubelet_argument(const std::string& subject, const std::string& name, const std::string& value) {
    kubelet::KubeletOptions unused;
    FlagSet flags("");
    kubelet::add_flags(flags, unused);
    if (!flags.has(name)) return lacks(subject, "Trireme's kubelet has no such option");
    if (const Status refused = flags.set(name, {value}); !refused.ok()) return lacks(subject, refused.message());
    set(subject, "kubelet-arg", {name + "=" + value});
  }

  void translate(const std::string& key, const Values& values) {
    if (values.empty() || values.front().empty() || values == Values{"false"} || is_listed(kNotNeeded, key)) return;
    if (const auto* renamed = std::ranges::find(kRenamed, key, &std::pair<std::string_view, std::string_view>::first);
        renamed != std::end(kRenamed))
      return set(key, renamed->second, values);
    if (is_listed("kubelet-arg kube-apiserver-arg kube-controller-manager-arg kube-scheduler-arg kube-proxy-arg",
                  key)) {
      for (const std::string& value : values) translate_argument(key, value);
    } else if (key == "disable" || key == "node-label") {
      const std::string all = join_texts(values, ",");
      for (const std::string_view each : split_list(all))
        key == "disable" ? disable(std::string(each)) : add_label(std::string(each));
    } else if (key == "disable-kube-proxy" || key == "disable-network-policy") {
      disable(key.substr(sizeof "disable"));
    } else if (key == "flannel-backend") {
      if (!is_listed("vxlan host-gw none wireguard wireguard-native", values.front()))
        return lacks(key, "the backends are vxlan, host-gw and wireguard");
      set(key, "network", {replace_all(values.front(), "-native", "")});
    } else if (key == "etcd-disable-snapshots") {
      set(key, "snapshot-schedule", {""});
    } else if (key == "debug") {
      set(key, "v", {"2"});
    } else if (key == "protect-kernel-defaults" || key.starts_with("image-credential-provider-")) {
      add_kubelet_argument(key, key, values.front());
    } else {
      const auto* advice = std::ranges::find_if(kAdvice, [&](const auto& each) { return is_listed(each.first, key); });
      lacks(key, advice == std::end(kAdvice) ? "Trireme has no such setting" : advice->second);
    }
  }

  void add_label(const std::string& label) {
    const std::string name = label.substr(0, label.find('='));
    if (api::kubelet_may_set_label(name)) return set("node-label", "node-labels", {label});
    lacks("node-label " + name, "a node may not give itself this label; set it with kubectl label node");
  }

  const K3sSettings& given_;
  settings::Input input_{settings::Role::kInspect, ""};
  FlagSet& flags_ = input_.flags();
  bool runs_own_ingress_ = false;
  Translation out_;
};

}  // namespace

Status merge_k3s_file(std::string_view yaml, K3sSettings& settings) {
  std::vector<std::string> repeated;  // As in k3s, the last one counts.
  TRY_ASSIGN(const api::Value document, api::parse_yaml(yaml, &repeated));
  if (document.is_null()) return {};
  if (!document.is_object()) return Status::bad_request("expected a map of settings, such as `node-name: one`");
  for (const auto& [key, value] : document.as_object()) {
    const bool appends = key.ends_with('+');
    Values& values = settings[key.substr(0, key.size() - (appends ? 1 : 0))];
    if (!appends) values.clear();
    for (const api::Value& each : value.is_array() ? value.as_array() : api::Value::Array{value}) {
      if (!each.is_null()) values.push_back(each.is_string() ? each.as_string() : api::to_json(each));
    }
  }
  return {};
}

Translation translate_k3s_settings(const K3sSettings& settings) { return Translator(settings).run(); }

}  // namespace trireme::setup
