#include "net/bridge.h"

#include <poll.h>

#include <array>
#include <cerrno>

#include "base/wakeup.h"

namespace trireme::net {
namespace {

/// One end of a bridge, with the events that the next step waits for.
struct BridgeEnd {
  ClientConnection& connection;
  int events = 0;

  /// Whether the attempt has only to be repeated.
  bool waits(Io io) {
    if (io == Io::kWantRead) events |= POLLIN;
    if (io == Io::kWantWrite) events |= POLLOUT;
    return io == Io::kWantRead || io == Io::kWantWrite;
  }
};

/// One direction of a bridge. It reads only when it has sent everything.
struct BridgeFlow {
  BridgeEnd& from;
  BridgeEnd& to;
  OutputQueue unsent = {};
  bool has_ended = false;
  bool is_sink_broken = false;  ///< Later bytes are dropped, because the sink may still have something to say.

  /// Whether another step may succeed at once.
  bool step() {
    if (!unsent.empty()) {
      size_t sent = 0;
      const Io io = is_sink_broken ? Io::kFailed : to.connection.stream().write(unsent, unsent.size(), sent);
      if (to.waits(io)) return false;
      is_sink_broken = io != Io::kDone;
      if (is_sink_broken) unsent.clear();
      return true;
    }
    if (has_ended) return false;
    std::array<char, size_t{64} * 1024> buffer;
    size_t count = 0;
    const Io io = from.connection.stream().read(buffer.data(), buffer.size(), count);
    if (from.waits(io)) return false;
    has_ended = io != Io::kDone;
    if (has_ended) to.connection.stream().finish_sending();
    if (count > 0) unsent.append(std::string_view(buffer.data(), count));
    return true;
  }
};

}  // namespace

Status bridge(ClientConnection& remote, const std::string& first, ClientConnection& local,
              const std::stop_token& stop) {
  const Wakeup wake;
  if (!wake.valid()) return Status::unavailable("cannot create an eventfd");
  const std::stop_callback on_stop(stop, [&] { wake.notify(); });
  remote.allow_pauses();
  local.allow_pauses();
  BridgeEnd far{remote};
  BridgeEnd near{local};
  BridgeFlow inward{far, near};
  BridgeFlow outward{near, far};
  if (!first.empty()) inward.unsent.append(first);
  while (!stop.stop_requested() && !inward.has_ended) {
    far.events = near.events = 0;
    const bool has_moved_in = inward.step();
    if (outward.step() || has_moved_in) continue;
    // A socket that nothing is expected of would report its end again and again, so only `remote` is always watched.
    std::array<pollfd, 3> watched = {
        {{remote.descriptor(), static_cast<int16_t>(far.events), 0},
         {near.events == 0 ? -1 : local.descriptor(), static_cast<int16_t>(near.events), 0},
         {wake.fd(), POLLIN, 0}}};
    if (::poll(watched.data(), watched.size(), -1) < 0 && errno != EINTR)
      return Status::unavailable("cannot wait for a connection");
    if (far.events == 0 && watched[0].revents != 0) return Status::unavailable("an upgraded connection broke");
  }
  return {};
}

}  // namespace trireme::net
