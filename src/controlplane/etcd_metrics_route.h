#pragma once

#include <memory>

#include "apiserver/api_server.h"
#include "controlplane/etcd_member.h"

namespace trireme::controlplane {

/// Serves the metrics of this machine's member. A scraper thus needs no certificate of etcd, with which it could read
/// and write every object.
std::shared_ptr<apiserver::PathHandler> etcd_metrics_route(EtcdMemberOptions member);

}  // namespace trireme::controlplane
