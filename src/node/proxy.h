#pragma once

#include <memory>

#include "base/clock.h"
#include "base/result.h"

namespace trireme::client {
class EventBroadcaster;
class InformerFactory;
}  // namespace trireme::client

namespace trireme::proxy {
class Proxy;
}

namespace trireme::config {
struct ClusterOptions;
}

namespace trireme::node {

/// The service proxy of a node in its process.
Result<std::unique_ptr<proxy::Proxy>> start_node_proxy(const config::ClusterOptions& options,
                                                       client::InformerFactory& informers,
                                                       const std::shared_ptr<Clock>& clock,
                                                       std::shared_ptr<client::EventBroadcaster> events);
/// Removes the rules and routes that an earlier start with the proxy has left.
Status remove_node_proxy(const config::ClusterOptions& options);

}  // namespace trireme::node
