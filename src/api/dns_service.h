#pragma once

#include <string_view>

/// The service of the cluster's DNS, on which the nodes' DNS server and their service proxy have to agree.
namespace trireme::api {

inline constexpr std::string_view kDnsServiceNamespace = "kube-system";
inline constexpr std::string_view kDnsServiceName = "kube-dns";
/// Service proxies leave a service with this label alone.
inline constexpr std::string_view kServiceProxyName = "service.kubernetes.io/service-proxy-name";
inline constexpr std::string_view kBuiltInDnsProxy = "trireme-dns";

}  // namespace trireme::api
