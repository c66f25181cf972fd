#include "apiserver/streaming/kubelets.h"

#include <fmt/format.h>

#include "base/host_port.h"

namespace trireme::apiserver {

namespace corev1 = api::corev1;

namespace {

constexpr int32_t kKubeletPort = 10250;

}  // namespace

Result<std::string> kubelet_url(const Options& options, const corev1::Node& node) {
  int32_t port = node.status.daemon_endpoints.kubelet_endpoint.port;
  if (port == 0) port = kKubeletPort;
  for (const std::string& type : options.kubelet_address_types) {
    for (const auto& address : node.status.addresses) {
      if (address.type != type) continue;
      return "https://" + host_port(address.address, port);
    }
  }
  return Status::internal(fmt::format("no preferred addresses found for node \"{}\"", node.metadata.name));
}

Result<std::shared_ptr<net::Transport>> connect_to_kubelet(const Options& options, const std::string& name) {
  if (!options.kubelet_transport) {
    return Status(Reason::kMethodNotAllowed, "this server has no way to reach kubelets").with_code(501);
  }
  TRY_ASSIGN(const auto node, options.caches->get<corev1::Node>("", name));
  TRY_ASSIGN(const std::string url, kubelet_url(options, *node));
  TRY_ASSIGN(auto transport, options.kubelet_transport(name, url));
  return std::shared_ptr<net::Transport>(std::move(transport));
}

}  // namespace trireme::apiserver
