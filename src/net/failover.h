#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/transport.h"

namespace trireme::net {

struct FailoverOptions {
  HttpTransportOptions http;         ///< For each server; its `base_url` does not count.
  std::vector<std::string> servers;  ///< Base URLs, the preferred one first.
  std::string check_target = "/readyz";
  /// A server that owes an answer for so long is checked; one with nothing but streams after three times as long.
  Duration check_interval = std::chrono::seconds(3);
  Duration check_timeout = std::chrono::seconds(2);
};

/// One transport to several servers that answer the same requests, as the API servers of a cluster do. Thread-safe.
///
/// Requests go to one server until that fails. A request that was not sent (connection refused) goes to the next server
/// at once, as does one without side effects whose answer was lost. A write whose answer was lost fails with
/// ServiceUnavailable: the server may have carried it out, and only the caller can find out.
///
/// A server that accepts connections and answers nothing (stopped, or cut off), or answers 5xx to `check_target`, is
/// given up as soon as another server is found ready: what is under way there fails or is repeated elsewhere, and its
/// streams end with ServiceUnavailable. While no other server is ready, requests stay where they are.
///
/// Watches share one HTTP/2 connection to their server (shared_connection.h). A single server is not checked.
class FailoverTransport final : public Transport {
 public:
  /// BadRequest when a URL is wrong or there is none.
  static Result<std::shared_ptr<FailoverTransport>> create(FailoverOptions options);
  ~FailoverTransport() override;

  Result<Response> round_trip(const Request& request, std::stop_token stop = {}) override;
  Result<std::unique_ptr<ResponseStream>> open(const Request& request, std::stop_token stop = {}) override;

  /// From now on these are the servers. The one in use stays in use if it is among them; those that are not are given
  /// up.
  Status set_servers(const std::vector<std::string>& urls);
  /// The one in use first.
  std::vector<std::string> servers() const;

 private:
  struct Server;
  class Stream;
  using ServerPointer = std::shared_ptr<Server>;

  explicit FailoverTransport(FailoverOptions options) : options_(std::move(options)) {}
  Result<ServerPointer> connect(const std::string& url) const;
  std::vector<ServerPointer> in_order() const;
  template <typename T, typename Call>
  Result<T> send(const Request& request, const std::stop_token& stop, const Call& call);
  void prefer(const ServerPointer& server);
  void suspect(Server& server);
  void check_servers(const std::stop_token& stop);
  void check(const ServerPointer& server, const std::stop_token& stop);
  bool is_ready(Server& server, const std::stop_token& stop) const;

  const FailoverOptions options_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<ServerPointer> servers_;  ///< As they were given.
  size_t current_ = 0;
  bool suspected_ = false;
  std::jthread checker_;  ///< Runs from the time on that there are several servers.
};

}  // namespace trireme::net
