#pragma once

#include <memory>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/wakeup.h"
#include "dns/failed_lookups.h"
#include "dns/responder.h"

namespace trireme::dns {

/// A datagram or listening socket on `endpoint`, which need not be an address of this machine yet. `port` 0 picks one.
Result<Descriptor> bind_socket(const Endpoint& endpoint, int kind);
/// Where it is bound.
Endpoint bound_endpoint(int fd, const Endpoint& endpoint);

/// One thread with a socket of its own for each address; the kernel spreads clients over the workers. Takes and sends
/// datagrams in batches, and allocates nothing for a cluster name.
class UdpWorker {
 public:
  UdpWorker(std::vector<Descriptor> sockets, std::vector<bool> v6, Responder& responder, const FailedLookups& failed,
            std::shared_ptr<Clock> clock);
  ~UdpWorker();

  void start();
  /// Leaves new queries to the port's other sockets, serves the queued ones, and stops the thread. The sockets stay
  /// open until destruction, for replies that are on their way.
  void stop();
  const Metrics& metrics() const { return metrics_; }

 private:
  struct Batch;
  void run();
  /// False when nothing had come.
  bool serve(int fd, bool v6, Batch& batch);

  const std::vector<Descriptor> sockets_;
  const std::vector<bool> v6_;
  Responder& responder_;
  const FailedLookups& failed_;
  const std::shared_ptr<Clock> clock_;
  const Wakeup wake_;
  Metrics metrics_;
  uint32_t rotation_ = 0;
  std::thread thread_;
};

}  // namespace trireme::dns
