// Many watchers, and informers that start at once, on `trireme apiserver` over TLS on loopback.
//
//   watch_bench TRIREME DIR
//
// The watchers are streams of HTTP/2 connections, as client-go's are. Client and server share the machine.
#include <poll.h>

#include <array>
#include <filesystem>
#include <list>

#include "bench/api_server.h"
#include "bench/http2_connection.h"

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

/// A watch of `path` that sees the change `first`, and every `stride`th after it.
Http2Connection::Call watch(std::string path, Timeline& timeline, size_t first, size_t stride) {
  const auto on_data = [&timeline, next = first, stride](std::string_view text) mutable {
    // Each event is one line.
    for (size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n', end + 1)) {
      timeline.delays_ms.push_back(static_cast<float>(milliseconds_since(timeline.sent.at(next))));
      next += stride;
    }
  };
  return {.path = std::move(path),
          .headers = {{"authorization", fmt::format("Bearer {}", kToken)}},
          .on_status = [&timeline](int) { ++timeline.answered; },
          .on_data = on_data};
}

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
  Timeline timeline;
  const size_t events = size_t{kWatchers} / groups * kChanges;
  timeline.delays_ms.reserve(events);
  const double idle_mb = usage_of(server.ids).resident_mb;
  std::list<Http2Connection> connections;
  std::vector<pollfd> descriptors;
  const auto receive_until = [&](const auto& done) {
    while (!done()) {
      if (::poll(descriptors.data(), descriptors.size(), 30'000) <= 0) fail("events are missing");
      auto descriptor = descriptors.begin();
      for (Http2Connection& connection : connections) {
        if ((descriptor++)->revents != 0 && !connection.exchange()) fail("a connection broke");
      }
    }
  };
  for (size_t opened = 0; opened < kWatchers;) {
    Http2Connection& connection = connections.emplace_back(SSL_new(context.get()), kPort);
    descriptors.push_back({connection.descriptor(), POLLIN, 0});
    for (int i = 0; i < kStreamsOfConnection; ++i) {
      const size_t group = opened++ % groups;
      connection.start(
          watch(fmt::format("{}?watch=1&labelSelector=group%3D{}", kLeases, group), timeline, group, groups));
    }
    if (!connection.exchange()) fail("cannot connect");
    receive_until([&] { return std::cmp_equal(timeline.answered, opened); });
  }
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
