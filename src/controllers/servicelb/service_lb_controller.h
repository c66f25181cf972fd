#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controllers/runtime/controller.h"
#include "controllers/servicelb/balancer_addresses.h"

namespace trireme::controllers {

/// Gives services of type LoadBalancer their addresses, where no cloud does: the nodes' own, at which every node's
/// proxy serves them, or one of a range that the network brings to the nodes. Services of another loadBalancerClass are
/// left alone, and so is one whose status another controller writes. Keys are those of services; one worker, so that no
/// address is given twice.
class ServiceLbController final : public Controller {
 public:
  explicit ServiceLbController(const ControllerContext& context);
  Result<Outcome> reconcile(const std::string& key) override;

 private:
  using Service = api::corev1::Service;
  Result<std::vector<std::string>> addresses_for(const Service& service, const std::string& key);
  Result<std::vector<std::string>> addresses_of_nodes(const Service& service, const std::string& key);
  /// What this controller has given the service, or else what its status says.
  std::vector<std::string> addresses_of(const Service& service) const;
  /// The services that have an address of the ranges, except the one with `key`.
  ServicePointers other_users(const std::string& address, const std::string& key) const;
  void remember_given(const std::string& key, const std::vector<std::string>& addresses);
  void forget_given(const std::string& key);
  void enqueue_all();
  /// The services without addresses.
  void enqueue_waiting();
  /// Asks the server whether another controller maintains the service's addresses; nothing when it does not. Else the
  /// time after which to look again, or zero for the next change.
  Result<std::optional<Duration>> must_yield(const Service& service);

  client::Informer<Service>& services_;
  const client::Subset<api::corev1::Service> balancers_;
  client::Informer<api::corev1::Node>& nodes_;
  client::Informer<api::discoveryv1::EndpointSlice>& slices_;
  client::EventRecorder events_;
  std::vector<AddressRange> ranges_;
  bool layer2_ = false;  ///< One node is to answer for each address of the ranges.
  Status bad_ranges_;
  /// What was written and the cache may not show yet. The worker's own.
  std::map<std::string, std::vector<std::string>> given_;
  std::set<std::pair<std::string, std::string>> given_of_ranges_;  ///< The same as addresses with keys.
  struct Written {
    std::string uid;
    bool has_addresses = false;            ///< This controller's last write gave it some.
    std::optional<Duration> yielded = {};  ///< When another controller was seen to overwrite that.
  };
  std::map<std::string, Written> written_;  ///< By key.
};

}  // namespace trireme::controllers
