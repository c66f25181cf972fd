#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "kubelet/options.h"
#include "net/query.h"

/// Queries of the node's own logs. https://kubernetes.io/docs/concepts/cluster-administration/system-logs/#log-query
namespace trireme::kubelet {

inline bool serves_node_logs(const KubeletOptions& options) {
  return options.enable_debugging_handlers && options.enable_system_log_handler && options.enable_system_log_query;
}

/// The journalctl command for a query about services. BadRequest names the parameter that is wrong.
Result<std::vector<std::string>> journal_command(const net::Query& query);

/// Answers `?query=SERVICE` from the journal, and `?query=/FILE` with the last 16 MiB of a file below `folder`. No link
/// is followed. A service that the journal does not know is read from SERVICE, SERVICE.log or SERVICE/SERVICE.log.
Result<std::string> query_node_logs(const net::Query& query, const std::string& folder = "/var/log");

}  // namespace trireme::kubelet
