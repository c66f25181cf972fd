#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/networkingv1.h"

/// The settings that hold for all Ingresses, from the config map kube-system/trireme-ingress. Its keys are those of
/// ingress-nginx's config map and flags. Pure.
/// https://kubernetes.github.io/ingress-nginx/user-guide/nginx-configuration/configmap/
namespace trireme::ingress {

inline constexpr std::string_view kSettingsNamespace = "kube-system";
inline constexpr std::string_view kSettingsName = "trireme-ingress";

struct ObjectName {
  std::string ns;
  std::string name;
  auto operator<=>(const ObjectName&) const = default;
};

/// A port of the node that is passed to a service: the key "tcp-services.PORT" or "udp-services.PORT".
struct PortService {
  uint16_t port = 0;
  bool is_udp = false;
  ObjectName service;
  std::string service_port;  ///< A number or a name.
  bool accepts_proxy_protocol = false;
  bool sends_proxy_protocol = false;
};

struct ControllerSettings {
  /// Annotations, without their prefix, for Ingresses that do not have them.
  std::map<std::string, std::string> defaults;
  /// The same for external authentication, of which an Ingress gets all or nothing.
  std::map<std::string, std::string> authentication;
  std::string blocked_ranges;      ///< With commas. They are added to each Ingress's denied ranges.
  ObjectName default_certificate;  ///< A secret; the name is empty without one.
  std::string tls_protocols = "TLSv1.2 TLSv1.3";
  std::string tls_ciphers;
  bool proxy_protocol = false;
  bool forwarded_headers = false;         ///< The headers of `proxy_ranges` are believed.
  bool real_ip = false;                   ///< Only their header with the client's address is believed.
  std::vector<std::string> proxy_ranges;  ///< Not empty if one of the three above is set.
  std::string forwarded_for_header = "X-Forwarded-For";
  /// The PROXY protocol may name one of `proxy_ranges`, whose header then names the client.
  bool has_proxy_chain = false;
  bool uses_own_ports = true;                    ///< Else clients reach the ingress through the ports 80 and 443.
  ObjectName published_service;                  ///< Its addresses go into the Ingresses' status; may be empty.
  std::vector<std::string> published_addresses;  ///< They take precedence over that.
  bool passthrough = false;
  bool external_names = false;
  bool access_log = false;
  std::vector<PortService> ports;

  /// "KEY (REASON)" for the keys that might restrict clients and cannot be enforced. No Ingress is served while there
  /// is one.
  std::vector<std::string> guards;
  /// The same for other keys that have no effect.
  std::map<std::string, std::string> ignored;
};

ControllerSettings read_controller_settings(const std::map<std::string, std::string>& data);

/// The Ingress with the annotations that the settings give it.
api::networkingv1::Ingress with_defaults(api::networkingv1::Ingress ingress, const ControllerSettings& settings);

}  // namespace trireme::ingress
