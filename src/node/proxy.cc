#include "node/proxy.h"

#include "client/informer_factory.h"
#include "config/cluster_options.h"
#include "proxy/config.h"
#include "proxy/proxy.h"

namespace trireme::node {

Result<std::unique_ptr<proxy::Proxy>> start_node_proxy(const config::ClusterOptions& options,
                                                       client::InformerFactory& informers,
                                                       const std::shared_ptr<Clock>& clock) {
  proxy::Configuration config;
  config.hostname_override = options.node_name;
  config.healthz_bind_address = options.proxy_healthz_bind_address;
  config.metrics_bind_address = options.proxy_metrics_bind_address;
  config.cluster_cidr = options.cluster_cidr;
  config.service_cidr = options.service_cidr;
  config.nodeport_addresses = options.nodeport_addresses;
  TRY_ASSIGN(proxy::ProxyOptions proxy, proxy::options_of(config));
  proxy.configz = proxy::configz(config);
  return proxy::Proxy::start(std::move(proxy), {informers, clock, nullptr, nullptr});
}

}  // namespace trireme::node
