#include "dns/dns_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

#include "base/cut_off.h"
#include "base/log.h"
#include "base/resolv_conf.h"
#include "base/thread_name.h"
#include "dns/forwarder.h"
#include "dns/record_feed.h"
#include "dns/responder.h"
#include "dns/tcp_server.h"
#include "dns/udp_worker.h"
#include "linux/file.h"
#include "net/event_loop.h"
#include "net/server.h"

namespace trireme::dns {
namespace {

constexpr auto kStopGrace = std::chrono::seconds(1);
constexpr auto kStopPoll = std::chrono::milliseconds(5);

Result<Zones> zones_of(const DnsOptions& options) {
  TRY_ASSIGN(Zones zones, make_zones(options.domain, options.reverse_ranges, options.addresses));
  TRY(add_hosts(options.hosts, zones));
  if (options.addresses.empty()) return Status::bad_request("the DNS server has no address to listen on");
  return zones;
}

Result<ForwardOptions> forwarding_of(const DnsOptions& options) {
  ForwardOptions forward;
  forward.resolv_conf = options.resolv_conf;
  forward.max_concurrent = options.max_concurrent;
  forward.cache_bytes = options.cache_bytes;
  for (const std::string& text : options.upstreams) {
    TRY_ASSIGN(forward.servers.emplace_back(), parse_endpoint(text));
  }
  TRY_ASSIGN(forward.stub_domains, parse_stub_domains(options.stub_domains));
  return forward;
}

class DnsServerImpl final : public DnsServer, net::Handler {
 public:
  DnsServerImpl(DnsOptions options, DnsDeps deps) : options_(std::move(options)), deps_(std::move(deps)) {}

  ~DnsServerImpl() override {
    http_.reset();
    for (const auto& worker : workers_) worker->stop();
    if (thread_.joinable()) wait_for_forwarded_queries();
    if (loop_) loop_->stop();
    if (thread_.joinable()) thread_.join();
    // Replies that wait in the loop name the workers' sockets; the loop's thread is gone now.
  }

  Status begin() {
    TRY_ASSIGN(zones_, zones_of(options_));
    TRY_ASSIGN(ForwardOptions forward, forwarding_of(options_));
    TRY_ASSIGN(loop_, net::EventLoop::create(deps_.clock));
    // The serial number must not go back when the process restarts.
    const auto now = std::chrono::duration_cast<std::chrono::seconds>(deps_.clock->now().time_since_epoch()).count();
    feed_ = std::make_unique<RecordFeed>(deps_.informers, std::exchange(deps_.saved_state, {}), deps_.save,
                                         static_cast<uint32_t>(now));

    int count = options_.workers;
    if (count <= 0) count = std::clamp(static_cast<int>(std::thread::hardware_concurrency()), 1, 4);
    std::vector<std::vector<Descriptor>> datagrams(static_cast<size_t>(count));
    std::vector<Descriptor> listeners;
    std::vector<bool> v6;
    for (const Address& address : zones_.name_servers) {
      Endpoint endpoint{address, options_.port};
      for (auto& sockets : datagrams) {
        TRY_ASSIGN(Descriptor socket, bind_socket(endpoint, SOCK_DGRAM));
        endpoint = bound_endpoint(socket.get(), endpoint);
        sockets.push_back(std::move(socket));
      }
      TRY_ASSIGN(Descriptor listener, bind_socket(endpoint, SOCK_STREAM));
      listeners.push_back(std::move(listener));
      v6.push_back(address.v6);
      forward.own.push_back(endpoint);
      if (options_.public_port != 0) forward.own.push_back({address, options_.public_port});
      options_.port = endpoint.port;
    }
    forwarder_ = std::make_unique<Forwarder>(*loop_, std::move(forward));
    responder_ =
        std::make_unique<Responder>(feed_->records(), zones_, *forwarder_, [this] { return feed_->complete(); });
    const std::string resolv_conf = linux::read_file(options_.resolv_conf).value_or("");
    failed_ = std::make_unique<FailedLookups>(deps_.failures, zones_.domain, ResolvConf::parse(resolv_conf).searches,
                                              deps_.clock);
    TcpOptions tcp;
    tcp.max_connections = options_.max_tcp_connections;
    tcp_ = std::make_unique<TcpServer>(*loop_, *responder_, *failed_, tcp);
    for (size_t i = 0; i < listeners.size(); ++i) {
      if (!tcp_->listen(std::move(listeners[i]), v6[i])) return Status::internal("listen: epoll refused");
    }
    for (auto& sockets : datagrams) {
      workers_.push_back(std::make_unique<UdpWorker>(std::move(sockets), v6, *responder_, *failed_, deps_.clock));
    }
    thread_ = std::thread([this] {
      name_thread("dns");
      loop_->run();
    });
    for (const auto& worker : workers_) worker->start();
    if (options_.metrics_port >= 0) serve_metrics();
    return {};
  }

  uint16_t port() const override { return options_.port; }
  uint16_t metrics_port() const override { return http_ ? http_->port() : 0; }
  bool synced() const override { return feed_->synced(); }
  void save_now() override { feed_->save_now(); }

  std::string metrics() const override {
    Metrics sum;
    for (const auto& worker : workers_) sum.add(worker->metrics());
    sum.add(tcp_->metrics());
    sum.add(forwarder_->metrics());
    std::string text;
    sum.print(text, forwarder_->cache().entries());
    return text;
  }

 private:
  /// A client whose query is dropped waits for its own time-out, which is five seconds with glibc.
  void wait_for_forwarded_queries() const {
    const auto deadline = std::chrono::steady_clock::now() + kStopGrace;
    while (!forwarder_->is_idle() && !is_cut_off() && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(kStopPoll);
  }

  /// Metrics are worth having, not worth failing for: another program may have the port.
  void serve_metrics() {
    net::ServerOptions server;
    server.address = options_.addresses.front();
    server.port = static_cast<uint16_t>(options_.metrics_port);
    server.workers = 1;
    server.max_anonymous_connections = 64;
    auto started = net::Server::start(server, *this);
    if (started.ok()) {
      http_ = std::move(*started);
    } else {
      log::warning("The DNS server's metrics are not served", {{"error", started.status()}});
    }
  }

  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const std::string_view path = exchange->request().path();
    const net::Headers text{{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}};
    if (path == "/metrics") return exchange->respond(200, text, metrics());
    if (path == "/health") return exchange->respond(200, text, std::string("OK"));
    if (path == "/ready") {
      return synced() ? exchange->respond(200, text, std::string("OK"))
                      : exchange->respond(503, text, std::string("kubernetes"));
    }
    exchange->respond(404, text, std::string("404 page not found\n"));
  }

  DnsOptions options_;
  DnsDeps deps_;
  Zones zones_;
  std::unique_ptr<FailedLookups> failed_;
  std::unique_ptr<RecordFeed> feed_;
  std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<Forwarder> forwarder_;
  std::unique_ptr<Responder> responder_;
  std::unique_ptr<TcpServer> tcp_;
  std::vector<std::unique_ptr<UdpWorker>> workers_;
  std::thread thread_;
  std::unique_ptr<net::Server> http_;
};

}  // namespace

Status check_options(const DnsOptions& options) {
  TRY(zones_of(options).status());
  return forwarding_of(options).status();
}

Result<std::unique_ptr<DnsServer>> DnsServer::start(DnsOptions options, DnsDeps deps) {
  auto server = std::make_unique<DnsServerImpl>(std::move(options), std::move(deps));
  TRY(server->begin());
  return std::unique_ptr<DnsServer>(std::move(server));
}

}  // namespace trireme::dns
