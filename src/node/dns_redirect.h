#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "linux/nft_watcher.h"

namespace trireme::client {
class InformerFactory;
}

namespace trireme::node {

inline constexpr uint16_t kDnsPort = 53;
/// Where the cluster's DNS server listens, so that port 53 of the node is free for other programs.
inline constexpr uint16_t kDnsListenPort = 10253;

/// Translates port 53 of `addresses` to `kDnsListenPort`, ahead of the rules for services and host ports, and puts the
/// rules back when another program removes them. They outlast it. Thread-safe.
class DnsRedirect : public std::enable_shared_from_this<DnsRedirect> {
 public:
  static Result<std::shared_ptr<DnsRedirect>> start(const std::vector<std::string>& addresses);

  /// From now on the rules are absent while the service kube-dns has ready endpoints, so that queries reach those.
  void yield_to_pods(client::InformerFactory& informers);

 private:
  void note_slice(const std::string& name, bool has_ready);

  std::vector<std::string> addresses_;
  std::mutex mutex_;
  std::set<std::string> ready_slices_;
  std::unique_ptr<linux::nft::Watcher> watcher_;  ///< Null while it yields.
};

Status remove_dns_redirect();

}  // namespace trireme::node
