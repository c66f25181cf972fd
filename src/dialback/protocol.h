#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/http.h"

/// How a server reaches a node that accepts no connections (docs/adr/0026-nodes-dial-back.md).
///
///   GET  /trireme/dial-back/calls                  a node listens: one Call on each line
///   POST /trireme/dial-back/calls                  a server gives another one a Call for a node that may listen there
///   GET  /trireme/dial-back/answer?ticket&server   a node upgrades the connection, and joins it with the target
///   POST /trireme/dial-back/answer?ticket&server   a node reports why it has no connection to the target
namespace trireme::dialback {

inline constexpr std::string_view kRoot = "/trireme/dial-back";
inline constexpr std::string_view kCallsPath = "/trireme/dial-back/calls";
inline constexpr std::string_view kAnswerPath = "/trireme/dial-back/answer";
/// An administrator reads there which kubelets this server has lately reached by dial-back: {"nodes": [NAME]}.
inline constexpr std::string_view kNodesPath = "/trireme/dial-back/nodes";
/// The node for which a server makes a request. It is ignored in the requests of nodes.
inline constexpr const char* kNodeHeader = "Trireme-Node";
inline constexpr size_t kMaxCallBytes = 1024;

struct Target {
  std::string address;  ///< A pod's; empty for the kubelet.
  uint16_t port = 0;
};

/// A server's request for one connection.
struct Call {
  std::string ticket;
  std::string server;  ///< The URL of the server that waits.
  Target target;

  /// With a newline at its end.
  std::string line() const;
  static Result<Call> parse(std::string_view line);
};

net::Headers upgrade_headers();
/// The request by which `node` offers its connection.
net::Request answer_request(const std::string& node, const Call& call);
/// The request by which it reports `failure`: Forbidden for a target that is not its own.
net::Request failure_request(const std::string& node, const Call& call, const Status& failure);
/// The failure that such a request reports, which is NotFound unless it was Forbidden.
Status reported_failure(const net::Request& request);

}  // namespace trireme::dialback
