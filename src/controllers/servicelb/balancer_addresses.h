#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/load_balancer.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "base/result.h"
#include "controllers/runtime/options.h"

/// Which addresses services of type LoadBalancer get: pure functions.
namespace trireme::controllers {

/// What services with this loadBalancerClass, or with none, get addresses by.
inline constexpr std::string_view kNodeBalancerClass = "trireme.io/node-balancer";

/// Addresses from first to last, as bytes of 4 or 16.
struct AddressRange {
  std::string first;
  std::string last;
  std::string last_given = {};  ///< Where the search for a free address begins; empty for `first`.
  bool contains(const std::string& address) const {
    return address.size() == first.size() && first <= address && address <= last;
  }
};
/// BadRequest when one is malformed. Of an IPv4 network of more than two addresses the first and the last, which name
/// the network itself and everybody in it, are left out.
Result<std::vector<AddressRange>> parse_ranges(const std::vector<std::string>& texts);

/// BadRequest when --load-balancer-ip-range or --load-balancer-announce has a wrong value.
Status check_load_balancer_options(const ControllerOptions& options);

/// Whether this controller has to do with the service.
bool wants_balancer(const api::corev1::Service& service);

using api::serves_balancers;

using NodePointers = std::vector<std::shared_ptr<const api::corev1::Node>>;
using SlicePointers = std::vector<std::shared_ptr<const api::discoveryv1::EndpointSlice>>;

/// The nodes' ExternalIPs, where there is none their InternalIPs, of the service's families, in order; with
/// externalTrafficPolicy Local those of nodes with ready endpoints.
std::vector<std::string> node_addresses(const api::corev1::Service& service, const NodePointers& nodes,
                                        const SlicePointers& slices);

/// "10.0.0.1:80/TCP" of every address and port: by which services get into each other's way.
std::vector<std::string> listeners(const api::corev1::Service& service, const std::vector<std::string>& addresses);

/// The annotation by which services agree to share an address; empty without one.
std::string sharing_key(const api::corev1::Service& service);

using ServicePointers = std::vector<std::shared_ptr<const api::corev1::Service>>;
struct AddressUsers {
  std::function<ServicePointers(const std::string& address)> of;
  std::set<std::string> shareable = {};  ///< The addresses of services with the same sharing key.
};

/// One address of the ranges for each family of the service: the one that it asks for (spec.loadBalancerIP, or an
/// annotation of MetalLB, kube-vip or Cilium), the one that it has, one that it may share, or the first free one.
/// `others` does not have the service itself. Fails when none is left, or what it asks for is not to be had.
/// It updates `last_given`, which the caller clears when an address is released.
///
/// As in MetalLB, two services may share an address if they have the same sharing key and different ports, and either
/// both have the traffic policy Cluster or both select the same pods.
Result<std::vector<std::string>> range_addresses(const api::corev1::Service& service, std::vector<AddressRange>& ranges,
                                                 const AddressUsers& others);

}  // namespace trireme::controllers
