#include "node/proxy.h"

#include "client/informer_factory.h"
#include "config/cluster_options.h"
#include "linux/route.h"
#include "proxy/config.h"
#include "proxy/proxy.h"

namespace trireme::node {

Result<std::unique_ptr<proxy::Proxy>> start_node_proxy(const config::ClusterOptions& options,
                                                       client::InformerFactory& informers,
                                                       const std::shared_ptr<Clock>& clock,
                                                       std::shared_ptr<client::EventBroadcaster> events) {
  proxy::Configuration config;
  config.hostname_override = options.node_name;
  config.healthz_bind_address = options.proxy_healthz_bind_address;
  config.metrics_bind_address = options.proxy_metrics_bind_address;
  config.cluster_cidr = options.cluster_cidr;
  config.service_cidr = options.service_cidr;
  config.nodeport_addresses = options.nodeport_addresses;
  TRY_ASSIGN(proxy::ProxyOptions proxy, proxy::options_of(config));
  return proxy::Proxy::start(std::move(proxy), {informers, clock, nullptr, std::move(events)});
}

Status remove_node_proxy(const config::ClusterOptions& options) {
  TRY(proxy::remove_proxy_rules());
  // The machine's own packets need a route before another proxy can translate them.
  for (const std::string& range : config::service_ranges(options.service_cidr))
    TRY(linux::remove_unreachable_route(range));
  return {};
}

}  // namespace trireme::node
