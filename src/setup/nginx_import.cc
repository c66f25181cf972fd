#include "setup/nginx_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include "api/ingress_annotations.h"
#include "api/ingress_guards.h"
#include "api/ingress_source.h"
#include "api/pod_selectors.h"
#include "api/types/appsv1.h"
#include "api/types/corev1.h"
#include "base/text.h"
#include "base/word_list.h"
#include "explain/policies.h"
#include "ingress/controller_settings.h"
#include "setup/nginx_table.h"
#include "setup/systemd_unit.h"

namespace trireme::setup {
namespace {

using api::corev1::ConfigMap;

/// Behind a Service, TCP and UDP ports move here, because the node's own programs may have such ports as 22 and 53.
constexpr int32_t kFirstStreamPort = 18100;

struct NginxController {
  api::metav1::ObjectMeta metadata;
  api::corev1::PodTemplateSpec pod;
  std::vector<std::string> words;

  std::string title() const { return metadata.namespace_ + "/" + metadata.name; }
};

template <typename T, typename L>
Status add_controllers(client::Client& client, std::vector<NginxController>& found) {
  TRY_ASSIGN(const L list, (client.list<T, L>("")));
  for (const T& workload : list.items) {
    for (const api::corev1::Container& container : workload.spec.template_.spec.containers) {
      std::vector<std::string> words = container.command;
      words.insert(words.end(), container.args.begin(), container.args.end());
      if (std::ranges::count(words, "/nginx-ingress-controller") > 0)
        found.push_back({workload.metadata, workload.spec.template_, std::move(words)});
    }
  }
  return {};
}

/// The wanted one comes first.
Result<std::vector<NginxController>> find_controllers(client::Client& client, const std::string& wanted) {
  std::vector<NginxController> found;
  TRY((add_controllers<api::appsv1::Deployment, api::appsv1::DeploymentList>(client, found)));
  TRY((add_controllers<api::appsv1::DaemonSet, api::appsv1::DaemonSetList>(client, found)));
  std::vector<std::string> names;
  for (NginxController& each : found) {
    if (names.emplace_back(each.title()) != wanted && (!wanted.empty() || found.size() > 1)) continue;
    std::swap(each, found.front());
    return found;
  }
  if (found.empty())
    return Status::not_found("no Deployment or DaemonSet of this cluster runs /nginx-ingress-controller");
  return Status::bad_request(fmt::format("name one of these with --controller: {}", join_texts(names, ", ")));
}

class NginxReader {
 public:
  NginxReader(client::Client client, std::vector<NginxController> controllers, const std::vector<std::string>& skipped)
      : client_(std::move(client)), controllers_(std::move(controllers)), skipped_(skipped) {}

  Result<NginxImport> run() {
    out_.controller = controller_.title();
    out_.metadata = controller_.metadata;
    out_.pod.metadata = controller_.pod.metadata;
    out_.pod.spec = controller_.pod.spec;
    // ingress-nginx's defaults that are not ours.
    out_.settings = {{"disable-access-log", "false"},
                     {"enable-external-names", "true"},
                     {"hsts", "true"},
                     {"use-port-in-redirects", "false"}};
    for (const auto& [name, value] : flags_of(controller_.words))
      TRY(read_flag(name, replace_all(value, "$(POD_NAMESPACE)", out_.metadata.namespace_)));
    check_settings();
    TRY(check_services());
    if (out_.settings.contains("tcp-services.22"))
      add(out_.guards, "tcp-services.22", "on a node, that is sshd's port");
    TRY(find_classes());
    TRY(check_ingresses());
    TRY(check_policies());
    for (const NginxController& other : std::span(controllers_).subspan(1)) {
      add(out_.guards, "controller/" + other.title(),
          "Trireme's ingress has one listener for all of its classes: keep this controller, and never add its classes");
    }
    return std::move(out_);
  }

 private:
  bool is_skipped(const std::string& subject) const { return std::ranges::count(skipped_, subject) > 0; }

  void add(std::vector<Remark>& remarks, const std::string& subject, const std::string& text) {
    if (!is_skipped(subject)) remarks.push_back({subject, text});
  }

  /// ingress-nginx runs without a config map that is absent.
  Status copy_map(const std::string& key, std::string_view prefix) {
    const size_t slash = key.find('/');
    const auto map = client_.get<ConfigMap>(key.substr(0, slash), key.substr(slash + 1));
    if (!map.ok()) return map.status().is(Reason::kNotFound) ? Status() : map.status();
    for (const auto& [name, value] : map->data) out_.settings[fmt::format("{}{}", prefix, name)] = value;
    return {};
  }

  Status read_flag(const std::string& name, const std::string& value) {
    if (value.empty()) return {};
    if (name == "configmap") return copy_map(value, "");
    if (name == "tcp-services-configmap") return copy_map(value, "tcp-services.");
    if (name == "udp-services-configmap") return copy_map(value, "udp-services.");
    if (name == "ingress-class") {
      annotated_class_ = value;
    } else if (name == "controller-class") {
      controller_class_ = value;
    } else if (name == "ingress-class-by-name") {
      has_class_by_name_ = value != "false";
    } else if (name == "http-port" || name == "https-port") {
      (name == "http-port" ? out_.ports.http : out_.ports.https) = std::atoi(value.c_str());
    } else if (is_among("default-ssl-certificate enable-ssl-passthrough publish-service publish-status-address",
                        name)) {
      out_.settings[name] = value;
    } else if (name == "disable-svc-external-name") {
      if (value != "false") out_.settings.erase("enable-external-names");
    } else if (!report_by_table("--", name, value)) {
      add(out_.guards, name, "Trireme does not know this flag");
    }
    return {};
  }

  /// False if the table lacks the name.
  bool report_by_table(const std::string& prefix, const std::string& name, std::string_view value) {
    const NginxSetting* row = find_nginx_setting(prefix + name);
    if (row != nullptr && row->fate != NginxSetting::Fate::kNoEffect &&
        !matches_built_in(prefix + name, trimmed(value)))
      add(row->fate == NginxSetting::Fate::kObstacle ? out_.guards : out_.without_counterpart, name,
          std::string(row->text));
    return row != nullptr;
  }

  /// The chart passes --ingress-class=nginx whatever its IngressClass is called.
  Status find_classes() {
    TRY_ASSIGN(const auto classes,
               (client_.list<api::networkingv1::IngressClass, api::networkingv1::IngressClassList>("")));
    for (const api::networkingv1::IngressClass& each : classes.items) {
      all_classes_.push_back(std::make_shared<const api::networkingv1::IngressClass>(each));
      if (each.spec.controller == controller_class_ || (has_class_by_name_ && each.metadata.name == annotated_class_))
        out_.classes.push_back(each.metadata.name);
    }
    if (out_.classes.empty()) out_.classes = {annotated_class_};
    return {};
  }

  void check_settings() {
    std::erase_if(out_.settings, [&](const auto& each) {
      return is_skipped(each.first) || report_by_table("", each.first, each.second);
    });
    const ingress::ControllerSettings read = ingress::read_controller_settings(out_.settings);
    for (const std::string& guard : read.guards) {
      const size_t blank = guard.find(' ');
      out_.guards.push_back({guard.substr(0, blank), guard.substr(blank + 2, guard.size() - blank - 3)});
    }
    for (const auto& [key, reason] : read.ignored) out_.guards.push_back({key, reason});
    const auto ranges = out_.settings.find("proxy-real-ip-cidr");
    if (ranges != out_.settings.end() && !split_list(ranges->second).empty()) return;
    if (read.proxy_protocol && read.forwarded_headers) {
      add(out_.guards, "proxy-real-ip-cidr",
          "without it, the client's address is the PROXY protocol's, and never that of X-Forwarded-For");
    } else if (!read.proxy_ranges.empty() ||
               std::ranges::any_of(read.ports, &ingress::PortService::accepts_proxy_protocol)) {
      out_.settings["proxy-real-ip-cidr"] = "0.0.0.0/0";  // ingress-nginx's default, unlike Trireme's, has no IPv6.
    }
  }

  /// "tcp-services.22" for "tcp-22".
  static std::string stream_key(const std::string& port) { return replace_all(port, "-", "-services."); }

  bool serves(const api::corev1::ServicePort& port) const {
    const std::string target = target_name(out_, port);
    return target == port_name("TCP", out_.ports.http) || target == port_name("TCP", out_.ports.https) ||
           out_.settings.contains(stream_key(target));
  }

  Status check_services() {
    out_.uses_host_ports = out_.pod.spec.host_network;
    for (const api::corev1::Container& container : out_.pod.spec.containers)
      out_.uses_host_ports |=
          std::ranges::any_of(container.ports, [](const auto& port) { return port.host_port != 0; });
    TRY_ASSIGN(const auto services,
               (client_.list<api::corev1::Service, api::corev1::ServiceList>(out_.metadata.namespace_)));
    for (const api::corev1::Service& service : services.items) {
      const bool selects = service.spec.selector.contains(kEndpointsLabel) ||
                           api::service_selector(service).matches(out_.pod.metadata.labels);
      if (selects && std::ranges::any_of(service.spec.ports, [&](const auto& port) { return serves(port); }))
        check_service(service);
    }
    const auto has_node_ports = [](const api::corev1::Service& each) { return each.spec.ports.front().node_port != 0; };
    if (!out_.services.empty() && std::ranges::none_of(out_.services, has_node_ports))
      add(out_.guards, "node-ports",
          "the controller has no port on the nodes, but the built-in ingress listens on all their addresses");
    move_stream_ports();
    return {};
  }

  void check_service(const api::corev1::Service& service) {
    const std::string& name = service.metadata.name;
    if (!service.spec.load_balancer_source_ranges.empty())
      add(out_.guards, "service/" + name,
          "its loadBalancerSourceRanges do not hold for the nodes' ports; set whitelist-source-range");
    if (!out_.uses_host_ports && !is_skipped("address/" + name)) return out_.services.push_back(service);
    const std::vector<std::string> addresses = outside_addresses(service);
    add(addresses.empty() ? out_.without_counterpart : out_.guards, "address/" + name,
        fmt::format("{} ends with this Service: point its clients to ports 80 and 443 of the nodes",
                    addresses.empty() ? service.spec.cluster_ip : join_texts(addresses, ", ")));
  }

  void move_stream_ports() {
    std::map<std::string, std::string> moved;
    for (const api::corev1::Service& service : out_.services) {
      for (const api::corev1::ServicePort& port : service.spec.ports) {
        const std::string target = target_name(out_, port);
        auto setting = out_.settings.extract(stream_key(target));
        if (!setting) continue;
        const int32_t number = out_.stream_ports[target] = kFirstStreamPort + static_cast<int32_t>(moved.size());
        moved[stream_key(port_name(port.protocol, number))] = setting.mapped();
      }
    }
    out_.settings.merge(moved);
  }

  Status check_ingresses() {
    TRY_ASSIGN(const auto list, (client_.list<api::networkingv1::Ingress, api::networkingv1::IngressList>("")));
    for (const api::networkingv1::Ingress& each : list.items) {
      const std::string named =
          each.spec.ingress_class_name.value_or(each.metadata.annotations.get(api::kIngressClass));
      const bool is_imported = named.empty() || std::ranges::count(out_.classes, named) > 0;
      const std::string subject = fmt::format("ingress/{}/{}", each.metadata.namespace_, each.metadata.name);
      if (!is_imported && !each.spec.ingress_class_name && named == annotated_class_)
        add(out_.guards, subject, "it would not be served: set its ingressClassName to " + out_.classes.front());
      if (!is_imported && api::is_own_ingress(each, all_classes_))
        add(out_.guards, subject,
            "the built-in ingress serves it already, and this controller's clients would reach it");
      if (!is_imported || is_skipped(subject)) continue;
      out_.ingresses.push_back(each);
      const api::IngressAnnotations read = api::read_ingress_annotations(each);
      if (!read.guards.empty())
        add(out_.guards, subject, "it would answer 403, because of " + join_texts(read.guards, ", "));
      for (const std::string& message : read.ignored) add(out_.without_counterpart, subject, message);
    }
    return {};
  }

  /// No request of the comparison shows such a policy if its pods are on the ingress's own node.
  Status check_policies() {
    TRY_ASSIGN(const auto policies,
               (client_.list<api::networkingv1::NetworkPolicy, api::networkingv1::NetworkPolicyList>("")));
    TRY_ASSIGN(const auto home, client_.get<api::corev1::Namespace>("", out_.metadata.namespace_));
    explain::Peer former{home.metadata.name};
    for (const auto& [key, value] : home.metadata.labels) former.namespace_labels[key] = value;
    for (const auto& [key, value] : out_.pod.metadata.labels) former.labels[key] = value;
    for (const api::networkingv1::NetworkPolicy& policy : policies.items) {
      const auto admits = [&](const explain::Peer& peer) {
        return std::ranges::any_of(policy.spec.ingress, [&](const auto& rule) {
          return std::ranges::any_of(rule.from, [&](const auto& each) {
            return explain::admits_peer(each, policy.metadata.namespace_, peer);
          });
        });
      };
      if (admits(former) && !admits(explain::built_in_ingress()))
        add(out_.guards, fmt::format("networkpolicy/{}/{}", policy.metadata.namespace_, policy.metadata.name),
            "it admits ingress-nginx, but not the built-in ingress (docs/ingress.md#network-policies)");
    }
    return {};
  }

  client::Client client_;
  std::vector<api::IngressClassPointer> all_classes_;
  const std::vector<NginxController> controllers_;
  const NginxController& controller_ = controllers_.front();
  std::string controller_class_ = "k8s.io/ingress-nginx";
  std::string annotated_class_ = "nginx";  ///< For the annotation of Ingresses from before IngressClasses.
  bool has_class_by_name_ = false;
  const std::vector<std::string>& skipped_;
  NginxImport out_;
};

}  // namespace

std::vector<std::string> outside_addresses(const api::corev1::Service& service) {
  std::vector<std::string> addresses = service.spec.external_ips;
  for (const auto& each : service.status.load_balancer.ingress) addresses.push_back(each.ip + each.hostname);
  for (const api::corev1::ServicePort& port : service.spec.ports) {
    if (service.spec.type == "NodePort") addresses.push_back(fmt::format("node port {}", int{port.node_port}));
  }
  return addresses;
}

std::string port_name(std::string_view protocol, int32_t number) {
  return fmt::format("{}-{}", lowered(protocol), number);
}

std::string target_name(const NginxImport& import, const api::corev1::ServicePort& port) {
  const int32_t number = explain::port_number(import.pod, port.target_port, port.protocol);
  return number == 0 ? port.target_port.to_string() : port_name(port.protocol, number);
}

Result<NginxImport> read_ingress_nginx(client::Client client, const std::string& controller,
                                       const std::vector<std::string>& skipped) {
  TRY_ASSIGN(std::vector<NginxController> found, find_controllers(client, controller));
  return NginxReader(std::move(client), std::move(found), skipped).run();
}

Status write_ingress_settings(client::Client client, const NginxImport& import, bool overwrite) {
  ConfigMap map;
  map.metadata.namespace_ = ingress::kSettingsNamespace;
  map.metadata.name = ingress::kSettingsName;
  for (const auto& [key, value] : import.settings) map.data[key] = value;
  auto present = client.get<ConfigMap>(map.metadata.namespace_, map.metadata.name);
  if (present.status().is(Reason::kNotFound)) return client.create(map).status();
  TRY(present.status());
  if (!overwrite && present->data != map.data)
    return {Reason::kAlreadyExists,
            "the config map kube-system/trireme-ingress has other settings; --overwrite replaces them"};
  present->data = map.data;
  return client.update(*present).status();
}

Status check_ingress_settings(client::Client client, const NginxImport& import,
                              const std::vector<std::string>& skipped) {
  const auto present = client.get<ConfigMap>(ingress::kSettingsNamespace, ingress::kSettingsName);
  if (present.status().is(Reason::kNotFound)) return Status::bad_request("import the settings first, without --switch");
  TRY(present.status());
  for (const auto& [key, value] : import.settings) {
    if (present->data.get(key) != value && std::ranges::count(skipped, "changed/" + key) == 0)
      return Status::bad_request(fmt::format(
          "the built-in ingress has another {0}: import again with --overwrite, or add --skip changed/{0}", key));
  }
  return {};
}

}  // namespace trireme::setup
