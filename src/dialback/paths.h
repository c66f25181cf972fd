#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "net/client_connection.h"

namespace trireme::dialback {

/// Chooses between a direct connection and dial-back for the nodes' kubelets, or for their pods. It remembers only the
/// nodes for which dial-back has won, and forgets them after some minutes without a connection. Thread-safe.
class Paths {
 public:
  using Connection = std::unique_ptr<net::ClientConnection>;
  /// Returns a connection whose handshake has succeeded. It must end soon after a stop request.
  using Attempt = std::function<Result<Connection>(const net::Patience& patience)>;

  explicit Paths(std::shared_ptr<Clock> clock) : clock_(std::move(clock)) {}

  /// Starts `direct`, or for a minute after it has lost, `dial_back`. The other attempt starts on a second thread when
  /// the first fails or is slow. NotFound from `dial_back` ends both: the node itself cannot connect to the target.
  Result<Connection> connect(const std::string& node, const Attempt& direct, const Attempt& dial_back,
                             const net::Patience& patience);
  bool is_dialled_back(const std::string& node);
  std::vector<std::string> dialled_back();

 private:
  bool prefers_dial_back(const std::string& node);
  void note_winner(const std::string& node, bool is_dial_back, bool was_preferred);
  /// Called with `mutex_` locked.
  void forget_old();

  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::map<std::string, Duration> direct_lost_at_;
  Duration next_sweep_{};
};

}  // namespace trireme::dialback
