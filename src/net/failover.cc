#include "net/failover.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "net/either_stop.h"
#include "net/http_client.h"

namespace trireme::net {
namespace {

using SteadyClock = std::chrono::steady_clock;

/// Streams are silent for long, and a server without requests under way can be found out later.
constexpr int kStreamPatience = 3;

bool changes_nothing(const std::string& method) { return method == "GET" || method == "HEAD" || method == "OPTIONS"; }

Status no_answer(const std::string& url) {
  return Status::unavailable(fmt::format("the connection to {} was given up, as another API server is used", url));
}

}  // namespace

/// One server, until it is given up: then another object takes its place, with connections of its own.
struct FailoverTransport::Server {
  std::string url;
  std::unique_ptr<HttpClient> client;
  std::stop_source given_up;
  std::atomic<int> requests = 0;
  std::atomic<int> streams = 0;
  std::atomic<bool> suspected = false;
  std::atomic<SteadyClock::time_point> heard = SteadyClock::now();

  void hear() { heard = SteadyClock::now(); }
  bool is_due(Duration interval) const {
    const auto silence = SteadyClock::now() - heard.load();
    return suspected || (requests > 0 && silence >= interval) || (streams > 0 && silence >= interval * kStreamPatience);
  }
};

/// A stream that ends when its server is given up.
class FailoverTransport::Stream final : public ResponseStream {
 public:
  Stream(ServerPointer server, std::unique_ptr<ResponseStream> stream)
      : server_(std::move(server)), stream_(std::move(stream)) {
    ++server_->streams;
  }
  ~Stream() override { --server_->streams; }

  int status() const override { return stream_->status(); }
  const Headers& headers() const override { return stream_->headers(); }
  Result<std::string> read(std::stop_token stop, Duration idle_timeout) override {
    const EitherStop either(std::move(stop), server_->given_up.get_token());
    auto bytes = stream_->read(either.token(), idle_timeout);
    if (bytes.ok()) server_->hear();
    return !bytes.ok() && either.given_up() ? no_answer(server_->url) : std::move(bytes);
  }
  Status join(const std::shared_ptr<Exchange>& exchange, std::stop_token stop) override {
    const EitherStop either(std::move(stop), server_->given_up.get_token());
    return stream_->join(exchange, either.token());
  }
  Status bridge(ClientConnection& other, std::stop_token stop) override {
    const EitherStop either(std::move(stop), server_->given_up.get_token());
    return stream_->bridge(other, either.token());
  }

 private:
  const ServerPointer server_;
  const std::unique_ptr<ResponseStream> stream_;
};

Result<std::shared_ptr<FailoverTransport>> FailoverTransport::create(FailoverOptions options) {
  std::vector<std::string> urls = options.servers;
  std::shared_ptr<FailoverTransport> transport(new FailoverTransport(std::move(options)));
  TRY(transport->set_servers(urls));
  return transport;
}

FailoverTransport::~FailoverTransport() = default;

Result<FailoverTransport::ServerPointer> FailoverTransport::connect(const std::string& url) const {
  auto server = std::make_shared<Server>();
  server->url = url;
  HttpTransportOptions http = options_.http;
  http.base_url = url;
  TRY_ASSIGN(server->client, HttpClient::create(std::move(http), HttpClient::Streams::kShared));
  return server;
}

Status FailoverTransport::set_servers(const std::vector<std::string>& urls) {
  if (urls.empty()) return Status::bad_request("no server is named");
  std::vector<ServerPointer> gone;
  std::unique_lock lock(mutex_);
  std::vector<ServerPointer> next;
  for (const std::string& url : urls) {
    const auto has_url = [&](const ServerPointer& server) { return server->url == url; };
    if (std::ranges::any_of(next, has_url)) continue;
    const auto known = std::ranges::find_if(servers_, has_url);
    if (known != servers_.end()) {
      next.push_back(*known);
    } else {
      TRY_ASSIGN(ServerPointer made, connect(url));
      next.push_back(std::move(made));
    }
  }
  const ServerPointer used = servers_.empty() ? nullptr : servers_[current_];
  for (const ServerPointer& server : servers_) {
    if (std::ranges::find(next, server) == next.end()) gone.push_back(server);
  }
  servers_ = std::move(next);
  const auto place = std::ranges::find(servers_, used);
  current_ = place == servers_.end() ? 0 : static_cast<size_t>(place - servers_.begin());
  if (servers_.size() > 1 && !checker_.joinable()) {
    checker_ = named_thread("server-checks", [this](const std::stop_token& stop) { check_servers(stop); });
  }
  lock.unlock();
  for (const ServerPointer& server : gone) server->given_up.request_stop();
  return {};
}

std::vector<FailoverTransport::ServerPointer> FailoverTransport::in_order() const {
  const std::lock_guard lock(mutex_);
  std::vector<ServerPointer> all = servers_;
  std::rotate(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(current_), all.end());
  return all;
}

std::vector<std::string> FailoverTransport::servers() const {
  std::vector<std::string> urls;
  for (const ServerPointer& server : in_order()) urls.push_back(server->url);
  return urls;
}

void FailoverTransport::prefer(const ServerPointer& server) {
  const std::lock_guard lock(mutex_);
  const auto place = std::ranges::find(servers_, server);
  if (place == servers_.end()) return;
  const auto index = static_cast<size_t>(place - servers_.begin());
  if (std::exchange(current_, index) != index) log::info("Using another API server", {{"server", server->url}});
}

void FailoverTransport::suspect(Server& server) {
  server.suspected = true;
  const std::lock_guard lock(mutex_);
  suspected_ = true;
  changed_.notify_all();
}

template <typename T, typename Call>
Result<T> FailoverTransport::send(const Request& request, const std::stop_token& stop, const Call& call) {
  const std::vector<ServerPointer> servers = in_order();
  const Patience whole = Patience::for_duration(options_.http.timeout, stop);
  std::string failures;
  for (const ServerPointer& server : servers) {
    const EitherStop either(stop, server->given_up.get_token());
    bool reached = false;
    ++server->requests;
    Result<T> answer = call(server, Patience{whole.deadline, either.token()}, reached);
    --server->requests;
    if (answer.ok()) {
      if (server != servers.front()) prefer(server);
      return answer;
    }
    const Status& failure = answer.status();
    if (servers.size() == 1 || stop.stop_requested() || failure.is(Reason::kBadRequest)) return answer;
    suspect(*server);
    if (reached && !changes_nothing(request.method)) {
      return either.given_up() ? no_answer(server->url).with_context("whether the request was carried out is unknown")
                               : failure;
    }
    if (whole.deadline && SteadyClock::now() >= *whole.deadline) return failure;
    failures += fmt::format("{}{}: {}", failures.empty() ? "" : "; ", server->url,
                            either.given_up() ? "does not answer" : failure.message());
  }
  return Status::unavailable("no API server answers: " + failures);
}

Result<Response> FailoverTransport::round_trip(const Request& request, std::stop_token stop) {
  return send<Response>(request, stop, [&](const ServerPointer& server, const Patience& patience, bool& reached) {
    Result<Response> response = server->client->round_trip(request, patience, reached);
    if (response.ok() && response->status < 500) server->hear();
    // One that fails by itself may have lost its store, which another server still reaches.
    if (response.ok() && response->status >= 500) suspect(*server);
    return response;
  });
}

Result<std::unique_ptr<ResponseStream>> FailoverTransport::open(const Request& request, std::stop_token stop) {
  using Opened = std::unique_ptr<ResponseStream>;
  return send<Opened>(request, stop,
                      [&](const ServerPointer& server, const Patience& patience, bool& reached) -> Result<Opened> {
                        TRY_ASSIGN(Opened stream, server->client->open(request, patience, reached));
                        if (stream->status() >= 500) suspect(*server);
                        return Opened(std::make_unique<Stream>(server, std::move(stream)));
                      });
}

bool FailoverTransport::is_ready(Server& server, const std::stop_token& stop) const {
  Request request;
  request.target = options_.check_target;
  request.headers.add("User-Agent", "trireme-server-check");
  bool reached = false;
  const auto answer = server.client->round_trip(request, Patience::for_duration(options_.check_timeout, stop), reached);
  if (!answer.ok() || answer->status >= 500) return false;
  server.hear();
  return true;
}

void FailoverTransport::check(const ServerPointer& server, const std::stop_token& stop) {
  server->suspected = false;
  if (is_ready(*server, stop)) return;
  for (const ServerPointer& other : in_order()) {
    if (other == server || !is_ready(*other, stop)) continue;
    auto fresh = connect(server->url);
    if (!fresh.ok()) return;  // it could be made before
    {
      const std::lock_guard lock(mutex_);
      const auto place = std::ranges::find(servers_, server);
      if (place != servers_.end()) {
        const bool used = place - servers_.begin() == static_cast<std::ptrdiff_t>(current_);
        *place = std::move(*fresh);
        const auto next = std::ranges::find(servers_, other);
        if (used && next != servers_.end()) current_ = static_cast<size_t>(next - servers_.begin());
      }
    }
    log::warning("An API server is not ready; using another one", {{"server", server->url}, {"now", other->url}});
    server->given_up.request_stop();
    return;
  }
}

void FailoverTransport::check_servers(const std::stop_token& stop) {
  // Failures of many requests must not become as many checks.
  const Duration pause = options_.check_interval / 3;
  bool busy = false;
  while (!stop.stop_requested()) {
    std::vector<ServerPointer> all;
    {
      std::unique_lock lock(mutex_);
      changed_.wait_for(lock, stop, busy ? pause : options_.check_interval, [this] { return suspected_; });
      suspected_ = false;
      all = servers_;
    }
    busy = false;
    bool checked = false;
    for (const ServerPointer& server : all) {
      busy = busy || server->requests > 0;
      if (!server->is_due(options_.check_interval)) continue;
      check(server, stop);
      checked = true;
    }
    if (!checked) continue;
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, stop, pause, [] { return false; });
  }
}

}  // namespace trireme::net
