#include "net/client_connection.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/cut_off.h"
#include "base/poll_timeout.h"
#include "base/wakeup.h"
#include "net/http.h"
#include "net/https_proxy.h"

namespace trireme::net {
namespace {

using Steady = std::chrono::steady_clock;

struct AddressListFree {
  void operator()(addrinfo* list) const { freeaddrinfo(list); }
};

std::string system_error(int code) { return std::strerror(code); }

}  // namespace

Patience Patience::for_duration(Duration duration, std::stop_token stop) {
  Patience patience;
  if (duration > Duration::zero()) patience.deadline = Steady::now() + duration;
  patience.stop = std::move(stop);
  return patience;
}

Status Patience::check() const {
  if (stop.stop_requested()) return Status::timeout("request was cancelled");
  return deadline && Steady::now() >= *deadline ? Status::timeout("deadline exceeded") : Status();
}

Result<Endpoint> parse_base_url(const std::string& url) {
  Endpoint endpoint;
  const std::string_view all(url);
  constexpr std::string_view kUnix = "unix://";
  if (all.starts_with(kUnix)) {
    endpoint.unix_path = all.substr(kUnix.size());
    endpoint.authority = "localhost";
    if (!endpoint.unix_path.starts_with('/') || endpoint.unix_path.size() >= sizeof(sockaddr_un::sun_path)) {
      return Status::bad_request("invalid Unix socket URL " + url);
    }
    return endpoint;
  }
  size_t start;
  if (all.starts_with("https://")) {
    endpoint.tls = true;
    start = 8;
  } else if (all.starts_with("http://")) {
    start = 7;
  } else {
    return Status::bad_request("unsupported URL " + url);
  }
  const size_t slash = std::min(all.find('/', start), all.size());
  std::string_view authority = all.substr(start, slash - start);
  std::string_view path = all.substr(slash);
  while (path.ends_with('/')) path.remove_suffix(1);
  endpoint.base_path = path;
  endpoint.authority = authority;
  if (authority.starts_with('[')) {
    const size_t close = authority.find(']');
    if (close == std::string_view::npos) return Status::bad_request("invalid URL " + url);
    endpoint.host = authority.substr(1, close - 1);
    authority.remove_prefix(close + 1);
  } else {
    const size_t colon = std::min(authority.find(':'), authority.size());
    endpoint.host = authority.substr(0, colon);
    authority.remove_prefix(colon);
  }
  endpoint.port = endpoint.tls ? "443" : "80";
  if (authority.starts_with(':') && authority.size() > 1) {
    endpoint.port = authority.substr(1);
  } else if (!authority.empty()) {
    return Status::bad_request("invalid URL " + url);
  }
  const bool clean = !endpoint.host.empty() && endpoint.port.find_first_not_of("0123456789") == std::string::npos &&
                     url.find_first_of(" \r\n\t@?#") == std::string::npos;
  if (!clean) return Status::bad_request("invalid URL " + url);
  return endpoint;
}

Result<std::unique_ptr<ClientConnection>> ClientConnection::open(const Endpoint& endpoint, const TlsClientContext* tls,
                                                                 const Patience& patience, const HttpsProxy* proxy) {
  if (is_cut_off()) return Status::timeout(kCutOffMessage);
  Wakeup wake;
  if (!wake.valid()) return Status::unavailable("cannot create an eventfd: " + system_error(errno));
  std::unique_ptr<ClientConnection> connection(new ClientConnection(std::move(wake)));
  if (!endpoint.unix_path.empty()) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    endpoint.unix_path.copy(address.sun_path, sizeof address.sun_path - 1);
    TRY(connection->connect_to(reinterpret_cast<const sockaddr*>(&address), sizeof address, patience)
            .with_context("connect to " + endpoint.unix_path));
  } else {
    const Endpoint& next_hop = proxy != nullptr ? proxy->endpoint : endpoint;
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    addrinfo* found = nullptr;
    const int code = getaddrinfo(next_hop.host.c_str(), next_hop.port.c_str(), &hints, &found);
    if (code != 0) return Status::unavailable("cannot resolve " + next_hop.host + ": " + gai_strerror(code));
    const std::unique_ptr<addrinfo, AddressListFree> addresses(found);
    Status outcome;
    for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
      outcome = connection->connect_to(address->ai_addr, address->ai_addrlen, patience);
      if (outcome.ok() || outcome.is(Reason::kTimeout)) break;
    }
    TRY(outcome.with_context("connect to " + next_hop.authority));
  }
  if (proxy != nullptr) {
    connection->stream_ = SocketStream(connection->descriptor_.get(), nullptr);
    TRY(open_tunnel(*connection, *proxy, endpoint, patience).with_context("proxy " + proxy->endpoint.authority));
  }
  TRY(connection->shake_hands(endpoint, tls, patience));
  return connection;
}

Result<std::unique_ptr<ClientConnection>> ClientConnection::over(Descriptor socket, const Endpoint& endpoint,
                                                                 const TlsClientContext* tls,
                                                                 const Patience& patience) {
  Wakeup wake;
  if (!wake.valid()) return Status::unavailable("cannot create an eventfd: " + system_error(errno));
  std::unique_ptr<ClientConnection> connection(new ClientConnection(std::move(wake)));
  connection->descriptor_ = std::move(socket);
  TRY(connection->shake_hands(endpoint, tls, patience));
  return connection;
}

Status ClientConnection::shake_hands(const Endpoint& endpoint, const TlsClientContext* tls, const Patience& patience) {
  ssl_st* session = nullptr;
  if (tls != nullptr) {
    TRY_ASSIGN(session, tls->connect(descriptor_.get(), endpoint.host, endpoint.offers_http2));
  }
  stream_ = SocketStream(descriptor_.get(), session);
  for (;;) {
    switch (stream_.handshake()) {
      case Io::kDone:
        return {};
      case Io::kWantRead:
        TRY(wait(POLLIN, patience).with_context("TLS handshake with " + endpoint.authority));
        break;
      case Io::kWantWrite:
        TRY(wait(POLLOUT, patience).with_context("TLS handshake with " + endpoint.authority));
        break;
      case Io::kEnd:
        return Status::unavailable("TLS handshake with " + endpoint.authority + ": connection closed");
      case Io::kFailed:
        return Status::unavailable("TLS handshake with " + endpoint.authority + ": " + stream_.error());
    }
  }
}

Status ClientConnection::connect_to(const sockaddr* address, unsigned length, const Patience& patience) {
  descriptor_ = Descriptor(::socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!descriptor_.valid()) return Status::unavailable(system_error(errno));
  if (address->sa_family != AF_UNIX) {
    const int on = 1;
    const int idle_seconds = 15;
    const int interval_seconds = 5;
    const int probes = 3;
    const unsigned int patience_milliseconds = 15'000;
    ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // A server that vanished ends a silent watch within half a minute, and what was sent to it and never arrived counts
    // as lost sooner than TCP's own growing pauses would tell: a node that was cut off is back when its link is.
    ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_milliseconds,
                 sizeof patience_milliseconds);
    ::setsockopt(descriptor_.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
    ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_KEEPINTVL, &interval_seconds, sizeof interval_seconds);
    ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
  }
  if (::connect(descriptor_.get(), address, length) == 0) return {};
  if (errno != EINPROGRESS) return Status::unavailable(system_error(errno));
  TRY(wait(POLLOUT, patience));
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(descriptor_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? Status() : Status::unavailable(system_error(error));
}

void ClientConnection::allow_pauses() {
  const unsigned int unlimited = 0;
  ::setsockopt(descriptor_.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &unlimited, sizeof unlimited);
}

void ClientConnection::abandon_if_silent(Duration silence) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(descriptor_.get(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
      std::chrono::milliseconds(info.tcpi_last_data_recv) < silence)
    return;
  abandoned_.request_stop();
  wake_.notify();
}

Status ClientConnection::wait(short events, const Patience& patience) {  // NOLINT: poll's type
  wake_.clear();
  const auto wake = [this] { wake_.notify(); };
  const std::stop_callback on_stop(patience.stop, wake);
  const std::stop_callback on_cut_off(cut_off(), wake);
  for (;;) {
    TRY(patience.check());
    if (abandoned_.stop_requested()) return Status::unavailable("the connections to the server have gone silent");
    const int timeout = patience.deadline ? poll_timeout(*patience.deadline - Steady::now()) : -1;
    pollfd descriptors[] = {{descriptor_.get(), events, 0}, {wake_.fd(), POLLIN, 0}};
    const int ready = ::poll(descriptors, 2, timeout);
    if (is_cut_off()) return Status::timeout(kCutOffMessage);
    if (ready < 0 && errno != EINTR) return Status::unavailable("poll: " + system_error(errno));
    if (ready > 0 && descriptors[0].revents != 0 && !patience.stop.stop_requested()) return {};
  }
}

Status ClientConnection::write(OutputQueue& queue, const Patience& patience, size_t& sent) {
  sent = 0;
  if (is_cut_off()) return Status::timeout(kCutOffMessage);
  while (!queue.empty()) {
    size_t count = 0;
    const Io outcome = stream_.write(queue, queue.size(), count);
    sent += count;
    switch (outcome) {
      case Io::kDone:
        break;
      case Io::kWantRead:
        TRY(wait(POLLIN, patience));
        break;
      case Io::kWantWrite:
        TRY(wait(POLLOUT, patience));
        break;
      default:
        return Status::unavailable("cannot send: " + (outcome == Io::kEnd ? "connection closed" : why_refused()));
    }
  }
  return {};
}

std::string ClientConnection::why_refused() {
  std::string error = stream_.error();
  // A TLS server that refuses the client's certificate says so after the handshake, and then resets the connection.
  char byte;
  size_t count = 0;
  const bool told = stream_.encrypted() && stream_.read(&byte, 1, count) == Io::kFailed;
  return told ? stream_.error() : error;
}

Result<size_t> ClientConnection::read(char* buffer, size_t capacity, const Patience& patience) {
  if (patience.stop.stop_requested()) return Status::timeout("request was cancelled");
  for (;;) {
    size_t count = 0;
    switch (stream_.read(buffer, capacity, count)) {
      case Io::kDone:
        return count;
      case Io::kEnd:
        return size_t{0};
      case Io::kFailed:
        return Status::unavailable("cannot receive: " + stream_.error());
      case Io::kWantRead:
        TRY(wait(POLLIN, patience));
        break;
      case Io::kWantWrite:
        TRY(wait(POLLOUT, patience));
        break;
    }
  }
}

bool ClientConnection::reusable() {
  if (abandoned_.stop_requested()) return false;
  pollfd descriptor{descriptor_.get(), POLLIN, 0};
  if (::poll(&descriptor, 1, 0) == 0) return !stream_.has_pending();
  if (!stream_.encrypted()) return false;
  // A TLS server may have sent a session ticket, which is not data.
  char byte;
  size_t count = 0;
  return stream_.read(&byte, 1, count) == Io::kWantRead;
}

}  // namespace trireme::net
