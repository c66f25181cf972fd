#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/flags.h"
#include "base/result.h"
#include "store/etcd_store.h"

namespace trireme::controlplane {

/// Binds upstream's flags about etcd.
void add_etcd_flags(FlagSet& flags, store::EtcdOptions& options);

/// The URLs that --etcd-servers-overrides names for events. BadRequest for other resources.
Result<std::vector<std::string>> event_servers(const std::vector<std::string>& overrides);
/// The etcd at those URLs, reached with the credentials of `main`. Null without URLs.
Result<std::shared_ptr<store::Store>> open_event_store(std::vector<std::string> servers, store::EtcdOptions main,
                                                       std::shared_ptr<Clock> clock);

/// What `trireme etcd` answers at /version in place of a version of etcd.
inline constexpr const char* kMemoryStore = "trireme-memory";

/// The store in etcd; a store in memory where `trireme etcd` stands in for etcd, as in test environments.
Result<std::shared_ptr<store::Store>> open_etcd(store::EtcdOptions options, std::shared_ptr<Clock> clock);

}  // namespace trireme::controlplane
