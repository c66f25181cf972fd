#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "api/types/discoveryv1.h"
#include "base/clock.h"
#include "base/result.h"
#include "join/cluster_info.h"

namespace trireme::join {

/// The API servers that a machine should try which has joined by `joined_by`: that one first, then the active ones of
/// the cluster's facts, those of the endpoints of default/kubernetes (`live`), and standbys; never a former one. A
/// cluster that has always had one server is reached by the address that was given for joining alone.
std::vector<std::string> known_servers(const std::string& joined_by, const ServerList& listed,
                                       const std::vector<std::string>& live);

/// Whether an API server of the cluster answers at the URL.
using ServerProbe = std::function<bool(const std::string& url)>;

/// The list that follows `used`. It loses an address only after one of `wanted` has answered, because a server may
/// advertise an address that this machine cannot reach. Until then it has the addresses of both.
std::vector<std::string> next_servers(std::vector<std::string> used, const std::vector<std::string>& wanted,
                                      const ServerProbe& answers);

/// The server to which a node's pods must go in place of the endpoints of default/kubernetes (`live`), because none of
/// these answers here: a public address, or a balancer's. Empty if they can use the endpoints, and nothing
/// while no server answers.
std::optional<std::string> substitute_server(const std::vector<std::string>& used, const std::vector<std::string>& live,
                                             const ServerProbe& answers);

/// "https://192.0.2.1:6443" of each endpoint, without those on loopback, which other machines cannot reach.
std::vector<std::string> server_urls(const api::discoveryv1::EndpointSlice& slice);

/// Tells a joined machine when the cluster's API servers change: the endpoints of default/kubernetes say when, they and
/// the cluster's facts say what. A standby has no endpoint, so the facts are also read every five minutes. Thread-safe.
class ServerFollower {
 public:
  using Ask = std::function<Result<ClusterFacts>()>;
  using Use = std::function<void(const std::vector<std::string>& servers)>;
  using Substitute = std::function<void(const std::string& server)>;
  /// `substitute` gets each result of `substitute_server`, and may be null.
  /// `use` is called on the follower's thread, once for each new list. `stored` is the list of the last run.
  ServerFollower(std::string joined_by, std::vector<std::string> stored, Ask ask, ServerProbe answers, Use use,
                 std::shared_ptr<Clock> clock, Substitute substitute = nullptr);
  ~ServerFollower() { stop(); }

  /// Takes note and returns.
  void endpoints_changed(std::vector<std::string> live);
  void stop();

 private:
  void run(const std::stop_token& stop);

  const std::string joined_by_;
  const std::vector<std::string> stored_;
  const Ask ask_;
  const ServerProbe answers_;
  const Use use_;
  const Substitute substitute_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<std::vector<std::string>> live_;  ///< New endpoints that the thread has not taken yet.
  std::jthread thread_;
};

}  // namespace trireme::join
