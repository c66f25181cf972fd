#pragma once

#include <fmt/format.h>
#include <sys/types.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <span>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "base/flags.h"
#include "linux/file.h"
#include "net/transport.h"

/// What benchmarks share that measure a server in a process of its own: its figures as the kernel keeps them, the
/// requests, and a load of them.
namespace trireme::bench {

[[noreturn]] inline void fail(const std::string& message) {
  fmt::print(stderr, "{}\n", message);
  std::exit(1);
}

template <typename T>
T must(Result<T> result) {
  if (!result.ok()) fail(result.status().message());
  return std::move(*result);
}

/// The `count` words of the command line that are no flags.
inline std::vector<std::string> parse_arguments(FlagSet& flags, int argc, char** argv, size_t count) {
  std::vector<std::string> words = must(flags.parse({argv + 1, argv + argc}));
  if (words.size() != count) fail(flags.help());
  return words;
}

/// Ends the program if `holds` does not become true within `limit`.
inline void await(const std::function<bool()>& holds, std::string_view what,
                  std::chrono::seconds limit = std::chrono::minutes(5)) {
  const auto end = std::chrono::steady_clock::now() + limit;
  while (!holds()) {
    if (std::chrono::steady_clock::now() > end) fail(fmt::format("waited {} s for {}", limit.count(), what));
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

inline double milliseconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count();
}

inline double median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

/// The figures of one process, or of several together.
struct Usage {
  double cpu_seconds = 0;
  double resident_mb = 0;
  double peak_mb = 0;  ///< The sum of each process's highest resident memory.
  long written_bytes = 0;
};

inline Usage usage_of(std::span<const pid_t> processes) {
  const auto number_after = [](const std::string& file, std::string_view label) {
    std::istringstream lines(linux::read_file(file).value_or(""));
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with(label)) return std::stol(line.substr(label.size()));
    }
    return 0L;
  };
  Usage usage;
  for (const pid_t pid : processes) {
    clockid_t clock{};
    timespec time{};
    if (::clock_getcpuclockid(pid, &clock) == 0 && ::clock_gettime(clock, &time) == 0) {
      usage.cpu_seconds += static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
    }
    usage.resident_mb += static_cast<double>(number_after(fmt::format("/proc/{}/status", pid), "VmRSS:")) / 1024;
    usage.peak_mb += static_cast<double>(number_after(fmt::format("/proc/{}/status", pid), "VmHWM:")) / 1024;
    usage.written_bytes += number_after(fmt::format("/proc/{}/io", pid), "write_bytes:");
  }
  return usage;
}

inline net::Request request(std::string method, std::string target, std::string body = {}) {
  net::Request result;
  result.method = std::move(method);
  result.target = std::move(target);
  if (!body.empty()) result.headers.set("Content-Type", "application/json");
  result.body = std::move(body);
  return result;
}

/// A pod of about 1.3 KB, as upstream's load tests shape theirs. One of fifty has a given `shard`.
inline std::string pod_json(int number) {
  return fmt::format(
      R"({{"apiVersion":"v1","kind":"Pod","metadata":{{"name":"load-{}","labels":{{"app":"bench","tier":"backend","shard":"{}"}},)"
      R"("annotations":{{"note":"{}"}}}},"spec":{{"schedulerName":"none","containers":[{{"name":"main","image":"registry.example/team/app:1.0",)"
      R"("ports":[{{"containerPort":8080}}],"env":[{{"name":"A","value":"1"}},{{"name":"B","value":"2"}}],)"
      R"("resources":{{"requests":{{"cpu":"10m","memory":"16Mi"}},"limits":{{"cpu":"100m","memory":"64Mi"}}}}}}]}}}})",
      number, number % 50, std::string(300, 'x'));
}

/// What a number of calls took.
struct Load {
  double per_second = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  double cpu_ms = 0;  ///< Of the server, for each call.
};

/// Ends the program when the request is not answered with `expected`.
inline void expect(net::Transport& transport, const net::Request& request, int expected) {
  const auto response = transport.round_trip(request);
  if (!response.ok()) fail("a request failed: " + response.status().message());
  if (response->status != expected) fail(fmt::format("answered {}: {}", response->status, response->body));
}

inline void create(net::Transport& transport, std::string path, std::string body) {
  expect(transport, request("POST", std::move(path), std::move(body)), 201);
}

/// Makes `total` calls on `clients` threads.
inline Load load(std::span<const pid_t> server, int clients, int total, const std::function<void(int)>& make_call) {
  std::atomic<int> next = 0;
  std::vector<std::vector<double>> latencies(static_cast<size_t>(clients));
  const Usage before = usage_of(server);
  const auto begun = std::chrono::steady_clock::now();
  {
    std::vector<std::jthread> threads;
    for (std::vector<double>& mine : latencies) {
      threads.emplace_back([&] {
        for (int number; (number = next++) < total;) {
          const auto call = std::chrono::steady_clock::now();
          make_call(number);
          mine.push_back(milliseconds_since(call));
        }
      });
    }
  }
  const double seconds = milliseconds_since(begun) / 1000;
  const Usage after = usage_of(server);
  std::vector<double> all;
  for (const auto& each : latencies) all.insert(all.end(), each.begin(), each.end());
  std::sort(all.begin(), all.end());
  return {total / seconds, all[all.size() / 2], all[all.size() * 99 / 100],
          (after.cpu_seconds - before.cpu_seconds) * 1000 / total};
}

inline Load load(std::span<const pid_t> server, net::Transport& transport, int clients, int total, int expected,
                 const std::function<net::Request(int)>& request) {
  return load(server, clients, total, [&](int number) { expect(transport, request(number), expected); });
}

}  // namespace trireme::bench
