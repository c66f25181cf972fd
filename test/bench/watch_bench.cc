// Many watchers, and informers that start at once, on `trireme apiserver` over TLS on loopback.
//
//   watch_bench TRIREME DIR
//
// The watchers are streams of HTTP/2 connections, as client-go's are. Client and server share the machine.
#include <arpa/inet.h>
#include <fcntl.h>
#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <list>

#include "bench/api_server.h"

namespace trireme::bench {
namespace {

using Steady = std::chrono::steady_clock;
constexpr int kPort = 22650;
constexpr int kWatchers = 10'000;
constexpr int kStreamsOfConnection = 100;
constexpr int kChanges = 1000;
constexpr size_t kWriters = 20;  // One writer would wait for each answer, and send fewer changes than are due.
constexpr auto kBetweenChanges = std::chrono::milliseconds(10);

/// When each change was sent, and how long its events took.
struct Timeline {
  std::array<Steady::time_point, kChanges> sent;
  std::vector<float> delays_ms;
  int answered = 0;  ///< Watches.
};

/// A watch that sees every `stride`th change.
struct Watch {
  size_t next_change;
  size_t stride;
};

class Connection {
 public:
  Connection(SSL_CTX* context, Timeline& timeline)
      : descriptor_(::socket(AF_INET, SOCK_STREAM, 0)), tls_(SSL_new(context)) {
    const sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(kPort), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    if (::connect(descriptor_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        SSL_set_fd(tls_, descriptor_) != 1 || SSL_connect(tls_) != 1) {
      fail("cannot connect");
    }
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks,
                                                            [](nghttp2_session*, const nghttp2_frame*, void* user) {
                                                              ++static_cast<Timeline*>(user)->answered;
                                                              return 0;
                                                            });
    nghttp2_session_client_new(&session_, callbacks, &timeline);
    nghttp2_session_callbacks_del(callbacks);
    // client-go's windows.
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 4 << 20};
    nghttp2_submit_settings(session_, 0, &window, 1);
    nghttp2_session_set_local_window_size(session_, 0, 0, 1 << 30);
    ::fcntl(descriptor_, F_SETFL, O_NONBLOCK);
  }
  ~Connection() {
    nghttp2_session_del(session_);
    SSL_free(tls_);
    ::close(descriptor_);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  int descriptor() const { return descriptor_; }

  void watch(std::string path, Watch watch) {
    std::array<std::pair<std::string, std::string>, 5> fields = {{{":method", "GET"},
                                                                  {":scheme", "https"},
                                                                  {":authority", "a"},
                                                                  {":path", std::move(path)},
                                                                  {"authorization", fmt::format("Bearer {}", kToken)}}};
    std::vector<nghttp2_nv> headers;
    headers.reserve(fields.size());
    for (auto& [name, value] : fields) {
      headers.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                         value.size(), 0});
    }
    nghttp2_submit_request(session_, nullptr, headers.data(), headers.size(), nullptr, &watches_.emplace_back(watch));
    exchange();
  }

  /// Reads what has come, and sends what is due.
  void exchange() {
    std::array<uint8_t, 16'384> buffer;
    for (int size = 0; (size = SSL_read(tls_, buffer.data(), buffer.size())) > 0;) {
      nghttp2_session_mem_recv(session_, buffer.data(), static_cast<size_t>(size));
    }
    const uint8_t* data = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;) {
      if (SSL_write(tls_, data, static_cast<int>(size)) != size) fail("the server does not read");
    }
  }

 private:
  /// Each event is one line.
  static int on_data(nghttp2_session* session, uint8_t, int32_t stream, const uint8_t* data, size_t size, void* user) {
    Timeline& timeline = *static_cast<Timeline*>(user);
    Watch& watch = *static_cast<Watch*>(nghttp2_session_get_stream_user_data(session, stream));
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    for (size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n', end + 1)) {
      timeline.delays_ms.push_back(static_cast<float>(milliseconds_since(timeline.sent.at(watch.next_change))));
      watch.next_change += watch.stride;
    }
    return 0;
  }

  const int descriptor_;
  SSL* const tls_;
  nghttp2_session* session_ = nullptr;
  std::list<Watch> watches_;
};

Server start(const std::string& program, const std::string& dir) {
  std::filesystem::remove_all(dir);
  std::filesystem::create_directories(dir);
  write_token_file(dir);
  Server server;
  server.start(
      {program, "apiserver", "--data-dir=" + dir + "/data", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
       fmt::format("--https-port={}", kPort), "--token-auth-file=" + dir + "/tokens.csv"},
      dir + "/trireme.log");
  server.transport = connect(kPort);
  await_ready(server, dir);
  return server;
}

/// The watchers are split into `groups` by a label, and each change concerns one group.
void measure_watchers(Server server, size_t groups) {
  constexpr std::string_view kLeases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX_set_alpn_protos(context.get(), reinterpret_cast<const unsigned char*>("\x02h2"), 3);
  Timeline timeline;
  const size_t events = size_t{kWatchers} / groups * kChanges;
  timeline.delays_ms.reserve(events);
  const double idle_mb = usage_of(server.ids).resident_mb;
  std::list<Connection> connections;
  std::vector<pollfd> descriptors;
  for (size_t i = 0; i < kWatchers; ++i) {
    if (i % kStreamsOfConnection == 0)
      descriptors.push_back({connections.emplace_back(context.get(), timeline).descriptor(), POLLIN, 0});
    connections.back().watch(fmt::format("{}?watch=1&labelSelector=group%3D{}", kLeases, i % groups),
                             {i % groups, groups});
  }
  const auto receive_until = [&](const auto& done) {
    while (!done()) {
      if (::poll(descriptors.data(), descriptors.size(), 30'000) <= 0) fail("events are missing");
      auto descriptor = descriptors.begin();
      for (Connection& connection : connections) {
        if ((descriptor++)->revents != 0) connection.exchange();
      }
    }
  };
  receive_until([&] { return timeline.answered == kWatchers; });
  const Usage before = usage_of(server.ids);
  const auto begun = Steady::now();
  // A change counts from when it is due, also when its writer is late.
  for (size_t i = 0; i < kChanges; ++i) timeline.sent.at(i) = begun + kBetweenChanges * static_cast<int>(i);
  const auto write_from = [&](size_t first) {
    for (size_t i = first; i < kChanges; i += kWriters) {
      std::this_thread::sleep_until(timeline.sent.at(i));
      expect(*server.transport,
             request("POST", std::string(kLeases),
                     fmt::format(R"({{"metadata":{{"name":"a{}","labels":{{"group":"{}"}}}}}})", i, i % groups)),
             201);
    }
  };
  std::list<std::jthread> writers;
  for (size_t i = 0; i < kWriters; ++i) writers.emplace_back(write_from, i);
  receive_until([&] { return timeline.delays_ms.size() == events; });
  const Usage after = usage_of(server.ids);
  std::ranges::sort(timeline.delays_ms);
  fmt::print(
      "{} watchers, 100 changes a second, each for {} of them: p50 {:.1f} ms, p99 {:.1f} ms, {:.2f} µs of CPU an "
      "event; "
      "{:.1f} KB a watcher, {:.1f} KB afterwards\n",
      kWatchers, kWatchers / groups, timeline.delays_ms[events / 2], timeline.delays_ms[events * 99 / 100],
      (after.cpu_seconds - before.cpu_seconds) * 1e6 / static_cast<double>(events),
      (before.resident_mb - idle_mb) * 1024 / kWatchers, (after.resident_mb - idle_mb) * 1024 / kWatchers);
  connections.clear();
  server.stop();
}

void measure_informers(Server server) {
  constexpr int kSecrets = 400;
  constexpr int kInformers = 16;
  const std::string path = "/api/v1/namespaces/default/secrets";
  load(server.ids, *server.transport, 4, kSecrets, 201, [&](int i) {
    return request(
        "POST", path,
        fmt::format(R"({{"metadata":{{"name":"a{}"}},"stringData":{{"a":"{}"}}}})", i, std::string(1'000'000, 'x')));
  });
  const double stored_mb = usage_of(server.ids).resident_mb;
  for (const char* query :
       {"resourceVersion=0",
        "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"}) {
    double most_mb = 0;
    std::jthread sampler([&](const std::stop_token& stop) {
      while (real_clock()->sleep_for(std::chrono::milliseconds(10), stop))
        most_mb = std::max(most_mb, usage_of(server.ids).resident_mb);
    });
    const Load took = load(server.ids, kInformers, kInformers, [&](int) {
      net::Request list = request("GET", fmt::format("{}?{}", path, query));
      list.headers.set("Accept", "application/vnd.kubernetes.protobuf");
      const auto stream = server.transport->open(list);
      for (size_t size = 0; size < size_t{kSecrets} * 1'000'000;) {
        const std::string part = stream.ok() ? (*stream)->read({}).value_or("") : "";
        if (part.empty()) fail("the answer ends too early");
        size += part.size();
      }
    });
    sampler = {};
    fmt::print(
        "{} informers on {} MB of secrets, by {}: the last one has all after {:.1f} s, {:.2f} s of CPU each; resident "
        "{:.0f} MB before, at most {:.0f} MB\n",
        kInformers, kSecrets, query[0] == 'w' ? "watch" : "list", took.p99_ms / 1000, took.cpu_ms / 1000, stored_mb,
        most_mb);
  }
  server.stop();
}

}  // namespace
}  // namespace trireme::bench

int main(int argc, char** argv) {
  using namespace trireme::bench;  // NOLINT
  if (argc != 3) fail("usage: watch_bench TRIREME DIR");
  const std::string dir = std::string(argv[2]) + "/watch";
  for (const size_t groups : {100, 10, 1}) measure_watchers(start(argv[1], dir), groups);
  measure_informers(start(argv[1], dir));
  std::filesystem::remove_all(dir);
}
