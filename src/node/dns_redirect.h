#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "linux/nft_watcher.h"

namespace trireme::node {

inline constexpr uint16_t kDnsPort = 53;
/// Where the cluster's DNS server listens, so that port 53 of the node is free for other programs.
inline constexpr uint16_t kDnsListenPort = 10253;

/// Translates port 53 of `addresses` to `kDnsListenPort`, ahead of the rules for services and host ports. The watcher
/// puts the rules back when another program removes them. They outlast it.
Result<std::unique_ptr<linux::nft::Watcher>> keep_dns_redirect(const std::vector<std::string>& addresses);

Status remove_dns_redirect();

}  // namespace trireme::node
