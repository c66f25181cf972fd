#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "ingress/plan.h"

namespace trireme::ingress {

struct NginxSettings {
  std::string folder;   ///< Of everything that is written: configuration, certificates, pid, error log.
  std::string address;  ///< To listen on; empty: all, IPv4 and IPv6.
  int http_port = 80;
  int https_port = 443;
  std::string user;                          ///< Of the workers; empty: nginx's own choice.
  std::string group;                         ///< Empty: the one that is named like the user.
  std::string default_certificate;           ///< File with certificate and key.
  bool ipv6 = true;                          ///< Whether the machine has IPv6.
  std::vector<std::string> resolvers;        ///< DNS servers for the hosts of auth-url.
  std::vector<std::string> trusted_proxies;  ///< CIDR ranges whose X-Forwarded headers are believed.
  ControllerSettings controller;
  std::string stream_module;   ///< The file to load; empty if nginx has the module built in.
  std::string sockets_folder;  ///< The workers can reach it.
};

/// nginx's configuration for a plan. The same plan gives the same text. Nothing that comes from objects can end its
/// place: see `in_quotes`.
std::string nginx_config(const Plan& plan, const NginxSettings& settings);

inline std::string access_log_file(const std::string& folder) { return folder + "/access.log"; }

/// The directive that writes the answers 5xx to the error log, where `request_failures` reads them. That log is
/// rotated.
std::string log_server_errors(const std::string& folder);

/// Whether two configurations differ in the addresses of endpoints at most, so that nginx need not check the second.
bool differs_only_in_endpoints(std::string_view one, std::string_view other);

}  // namespace trireme::ingress
