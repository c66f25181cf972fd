#include "node/relay.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <future>
#include <map>
#include <span>

#include "base/host_port.h"
#include "base/thread_name.h"
#include "linux/file.h"
#include "net/event_loop.h"

namespace trireme::node {
namespace {

constexpr size_t kMostUdpClients = 256;  // Of one listener. A further one replaces the one that was silent longest.
constexpr size_t kMostConnections = 4096;
constexpr Duration kUdpPatience =
    std::chrono::seconds(2);  // For a first answer, before the next destination is preferred.

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;

  static SocketAddress of(const Destination& place) {
    SocketAddress address;
    auto& four = reinterpret_cast<sockaddr_in&>(address.storage);
    auto& six = reinterpret_cast<sockaddr_in6&>(address.storage);
    four.sin_family = place.address.family;
    four.sin_port = htons(place.port);
    void* bytes = place.address.is_ipv6() ? static_cast<void*>(&six.sin6_addr) : &four.sin_addr;
    std::memcpy(bytes, place.address.bytes.data(), place.address.size());
    address.size = place.address.is_ipv6() ? sizeof six : sizeof four;
    return address;
  }
  IpAddress address() const {
    const auto& four = reinterpret_cast<const sockaddr_in&>(storage).sin_addr;
    const auto& six = reinterpret_cast<const sockaddr_in6&>(storage).sin6_addr;
    return storage.ss_family == AF_INET ? IpAddress::from_bytes(&four, sizeof four)
                                        : IpAddress::from_bytes(&six, sizeof six);
  }
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
};

Descriptor open_socket(const Destination& place, bool is_udp) {
  return Descriptor(
      ::socket(place.address.family, (is_udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

void switch_on(const Descriptor& socket, int level, int option) {
  constexpr int kOn = 1;
  ::setsockopt(socket.get(), level, option, &kOn, sizeof kOn);
}

bool has_error(const Descriptor& socket) {
  int error = 0;
  socklen_t size = sizeof error;
  return ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0;
}

/// Invalid if it has failed at once.
Descriptor begin_connect(const Destination& destination, bool is_udp) {
  Descriptor socket = open_socket(destination, is_udp);
  // A machine that is down gives way to the next after seven seconds, not two minutes.
  constexpr int kSynRepeats = 2;
  if (!is_udp) ::setsockopt(socket.get(), IPPROTO_TCP, TCP_SYNCNT, &kSynRepeats, sizeof kSynRepeats);
  SocketAddress address = SocketAddress::of(destination);
  return ::connect(socket.get(), address.get(), address.size) == 0 || errno == EINPROGRESS ? std::move(socket)
                                                                                           : Descriptor();
}

/// One direction of a TCP connection.
struct Flow {
  std::string unsent;
  bool has_ended = false;

  bool takes_more() const { return unsent.empty() && !has_ended; }

  enum class Progress : uint8_t { kBlocked, kMore, kFailed };
  Progress pump(int from, int to, std::span<char> buffer) {
    std::string_view bytes = unsent;
    if (bytes.empty()) {
      if (has_ended) return Progress::kBlocked;
      const ssize_t got = ::recv(from, buffer.data(), buffer.size(), 0);
      if (got < 0) return errno == EAGAIN ? Progress::kBlocked : Progress::kFailed;
      has_ended = got == 0;
      if (has_ended) {
        ::shutdown(to, SHUT_WR);
        return Progress::kBlocked;
      }
      bytes = {buffer.data(), static_cast<size_t>(got)};
    }
    const ssize_t sent = ::send(to, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) return Progress::kFailed;
    unsent = std::string(bytes.substr(static_cast<size_t>(std::max<ssize_t>(sent, 0))));
    return sent < 0 ? Progress::kBlocked : Progress::kMore;
  }
};

struct Connection {
  Descriptor client;
  Descriptor server;
  std::vector<Destination> untried;
  Flow up;
  Flow down;
};

struct UdpClient {
  SocketAddress address;
  Descriptor server;
  size_t destination = 0;  ///< The listener's `preferred` when it began.
  Duration last_use{};
  net::EventLoop::TimerId patience = 0;
};

struct Listener {
  Descriptor socket;
  Relay::Destinations destinations;
  std::map<std::string, UdpClient> clients;  ///< By their addresses' bytes.
  size_t preferred = 0;
  Relay::Responder responder;
};

class LoopRelay final : public Relay {
 public:
  LoopRelay(std::unique_ptr<net::EventLoop> loop, std::vector<IpPrefix> clients)
      : clients_(std::move(clients)),
        loop_(std::move(loop)),
        thread_(named_thread("relay", [this] { loop_->run(); })) {}
  ~LoopRelay() override { loop_->stop(); }

  void add(const std::string& key, Descriptor socket, bool is_udp, Destinations destinations) override {
    on_loop([&] {
      Listener& listener = listeners_[key] = {std::move(socket), std::move(destinations)};
      loop_->watch(listener.socket.get(), {.read = true},
                   [this, &listener, is_udp] { is_udp ? receive(listener) : accept(listener); });
    });
  }

  void set_responder(const std::string& key, Responder responder) override {
    on_loop([&] { listeners_.at(key).responder = std::move(responder); });
  }

  void remove(const std::string& key) override {
    on_loop([&] {
      Listener& listener = listeners_[key];
      while (!listener.clients.empty()) drop(listener, listener.clients.begin()->first);
      loop_->forget(listener.socket.get());
      listeners_.erase(key);
    });
  }

 private:
  void on_loop(const std::function<void()>& task) {
    const auto done = std::make_shared<std::promise<void>>();
    const std::future<void> finished = done->get_future();
    loop_->post([&task, done] {
      task();
      done->set_value();
    });
    finished.wait();
  }

  void accept(Listener& listener) {
    SocketAddress from;
    Descriptor client(::accept4(listener.socket.get(), from.get(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!client.valid() || connections_ >= most_connections_) return;
    const auto has_client = [&](const IpPrefix& range) { return range.contains(from.address()); };
    if (!clients_.empty() && std::ranges::none_of(clients_, has_client)) return;
    ++connections_;
    connect_next(
        std::make_shared<Connection>(Connection{.client = std::move(client), .untried = listener.destinations()}));
  }

  void connect_next(const std::shared_ptr<Connection>& connection) {
    loop_->forget(connection->server.get());
    connection->server = {};
    for (auto& untried = connection->untried; !connection->server.valid(); untried.erase(untried.begin())) {
      if (untried.empty()) return close(*connection, /*has_failed=*/true);
      connection->server = begin_connect(untried.front(), /*is_udp=*/false);
    }
    loop_->watch(connection->server.get(), {.write = true}, [this, connection] {
      // The client's data is not passed to a destination before that has accepted it.
      SocketAddress peer;
      if (::getpeername(connection->server.get(), peer.get(), &peer.size) != 0) {
        if (has_error(connection->server)) connect_next(connection);
        return;
      }
      for (const Descriptor* socket : {&connection->client, &connection->server}) {
        switch_on(*socket, IPPROTO_TCP, TCP_NODELAY);
        switch_on(*socket, SOL_SOCKET, SO_KEEPALIVE);
        loop_->watch(socket->get(), {.read = true}, [this, connection] { pump(*connection); });
      }
    });
  }

  void pump(Connection& connection) {
    auto& [client, server, untried, up, down] = connection;
    constexpr int kRounds = 16;  // Then other connections get their turn.
    for (int round = 0; round < kRounds; ++round) {
      const Flow::Progress progress =
          std::max(down.pump(server.get(), client.get(), buffer_), up.pump(client.get(), server.get(), buffer_));
      if (progress == Flow::Progress::kFailed || (up.has_ended && down.has_ended))
        return close(connection, progress == Flow::Progress::kFailed);
      if (progress == Flow::Progress::kBlocked) break;
    }
    loop_->change(client.get(), {.read = up.takes_more(), .write = !down.unsent.empty()});
    loop_->change(server.get(), {.read = down.takes_more(), .write = !up.unsent.empty()});
  }

  /// A failure reaches both ends as a reset, so that neither takes a part of the data for all of it.
  void close(Connection& connection, bool has_failed) {
    constexpr linger kReset{1, 0};
    for (Descriptor* socket : {&connection.client, &connection.server}) {
      if (has_failed) ::setsockopt(socket->get(), SOL_SOCKET, SO_LINGER, &kReset, sizeof kReset);
      loop_->forget(socket->get());
      *socket = {};
    }
    --connections_;
  }

  void receive(Listener& listener) {
    SocketAddress from;
    const ssize_t size = ::recvfrom(listener.socket.get(), buffer_.data(), buffer_.size(), 0, from.get(), &from.size);
    if (size < 0) return;
    const std::string reply = listener.responder ? listener.responder({buffer_.data(), static_cast<size_t>(size)}) : "";
    if (!reply.empty()) {
      ::sendto(listener.socket.get(), reply.data(), reply.size(), 0, from.get(), from.size);
      return;
    }
    const std::string key(reinterpret_cast<const char*>(&from.storage), from.size);
    if (!listener.clients.contains(key) && !add_client(listener, key, from)) return;
    UdpClient& client = listener.clients.at(key);
    client.last_use = loop_->now();
    ::send(client.server.get(), buffer_.data(), static_cast<size_t>(size), 0);
  }

  bool add_client(Listener& listener, const std::string& key, const SocketAddress& from) {
    const std::vector<Destination> destinations = listener.destinations();
    if (destinations.empty()) return false;
    Descriptor server = begin_connect(destinations[listener.preferred % destinations.size()], /*is_udp=*/true);
    if (!server.valid()) {
      ++listener.preferred;
      return false;
    }
    if (listener.clients.size() >= kMostUdpClients)
      drop(listener, std::ranges::min_element(listener.clients, {}, [](const auto& each) {
                       return each.second.last_use;
                     })->first);
    UdpClient& client = listener.clients[key] = {from, std::move(server), listener.preferred};
    const auto prefer_next = [&listener, &client] {
      listener.preferred = std::max(listener.preferred, client.destination + 1);
    };
    client.patience = loop_->after(kUdpPatience, prefer_next);
    loop_->watch(client.server.get(), {.read = true}, [this, &listener, &client, key, prefer_next] {
      const ssize_t size = ::recv(client.server.get(), buffer_.data(), buffer_.size(), 0);
      if (size >= 0) {
        loop_->cancel(client.patience);
        ::sendto(listener.socket.get(), buffer_.data(), static_cast<size_t>(size), 0, client.address.get(),
                 client.address.size);
      } else if (errno != EAGAIN) {
        prefer_next();
        drop(listener, key);
      }
    });
    return true;
  }

  void drop(Listener& listener, const std::string& key) {
    const auto client = listener.clients.find(key);
    loop_->cancel(client->second.patience);
    loop_->forget(client->second.server.get());
    listener.clients.erase(client);
  }

  /// Half of the descriptors are left to the rest of the process.
  static size_t connection_limit() {
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    return std::min<size_t>(kMostConnections, files.rlim_cur / 4);
  }

  const std::vector<IpPrefix> clients_;
  const size_t most_connections_ = connection_limit();
  size_t connections_ = 0;
  std::array<char, 65536> buffer_;
  std::map<std::string, Listener> listeners_;
  const std::unique_ptr<net::EventLoop> loop_;
  std::jthread thread_;
};

}  // namespace

Result<Descriptor> listen_at(const Destination& place, bool is_udp) {
  Descriptor socket = open_socket(place, is_udp);
  if (!is_udp) switch_on(socket, SOL_SOCKET, SO_REUSEADDR);
  if (place.address.is_ipv6()) switch_on(socket, IPPROTO_IPV6, IPV6_V6ONLY);
  SocketAddress address = SocketAddress::of(place);
  if (::bind(socket.get(), address.get(), address.size) == 0 && (is_udp || ::listen(socket.get(), SOMAXCONN) == 0))
    return socket;
  const int error = errno;
  const std::string name = host_port(place.address.to_string(), place.port) + (is_udp ? "/udp" : "");
  if (error == EADDRINUSE) return Status(Reason::kConflict, fmt::format("the port {} is taken; choose another", name));
  return linux::errno_status("listen on", name, error);
}

uint16_t port_of(const Descriptor& socket) {
  SocketAddress address;
  ::getsockname(socket.get(), address.get(), &address.size);
  return ntohs(reinterpret_cast<sockaddr_in&>(address.storage).sin_port);
}

Result<std::unique_ptr<Relay>> Relay::start(std::vector<IpPrefix> clients) {
  TRY_ASSIGN(auto loop, net::EventLoop::create(real_clock()));
  return std::unique_ptr<Relay>(std::make_unique<LoopRelay>(std::move(loop), std::move(clients)));
}

}  // namespace trireme::node
