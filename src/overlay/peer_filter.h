#pragma once

#include <set>
#include <string>
#include <vector>

#include "linux/nft.h"
#include "overlay/config.h"
#include "overlay/lease.h"

/// VXLAN authenticates nothing, so a node accepts it only from the addresses of the cluster's nodes. The rules are in
/// the tables of masquerade.h.
namespace trireme::overlay {

/// The addresses from which the nodes of these leases may send.
std::set<IpAddress> senders_of(const std::vector<Lease>& leases);

/// Follows `masquerade_rules` in its batch. `trusted` are further networks whose packets are accepted. The rules also
/// keep this node's pods from sending VXLAN to a node, because masquerading would give it a node's address.
void add_peer_filter(const std::string& name, const NetworkConfig& config, const Lease& own,
                     const std::vector<IpPrefix>& trusted, linux::nft::Batch& batch);

void change_senders(const std::string& name, const Lease& own, const std::set<IpAddress>& before,
                    const std::set<IpAddress>& after, linux::nft::Batch& batch);

}  // namespace trireme::overlay
