#pragma once

#include <csignal>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "bench/server_process.h"
#include "client/kubeconfig.h"
#include "linux/process.h"

/// API servers on loopback that a benchmark starts, and reaches with an administrator's static token.
namespace trireme::bench {

inline constexpr std::string_view kPodsPath = "/api/v1/namespaces/default/pods";
inline constexpr std::string_view kToken = "of-this-benchmark";

/// Processes that `fail` would leave running.
inline std::vector<pid_t>& started() {
  static std::vector<pid_t> ids;
  // Registered after `ids` was made, so that it runs while `ids` lives.
  [[maybe_unused]] static const int registered = std::atexit([] {
    for (const pid_t pid : ids) ::kill(pid, SIGTERM);
  });
  return ids;
}

/// A server under measurement: its processes, and the way to it.
struct Server {
  std::vector<linux::ChildProcess> processes;
  std::vector<pid_t> ids;
  std::shared_ptr<net::Transport> transport;

  void start(std::vector<std::string> arguments, const std::string& log) {
    auto process = linux::ChildProcess::spawn({std::move(arguments), {}, log});
    if (!process.ok()) fail(process.status().message());
    ids.push_back(process->pid());
    started().push_back(process->pid());
    processes.push_back(std::move(*process));
  }
  void stop() {
    while (!processes.empty()) {  // the API server before its etcd
      std::erase(started(), processes.back().pid());
      processes.back().terminate(std::chrono::seconds(30));
      processes.pop_back();
    }
  }
};

inline std::shared_ptr<net::Transport> connect(int port) {
  client::ClientConfig config;
  config.transport.base_url = fmt::format("https://127.0.0.1:{}", port);
  config.transport.tls.insecure_skip_verify = true;
  config.transport.max_idle_connections = 32;
  config.headers.set("Authorization", fmt::format("Bearer {}", kToken));
  auto transport = client::connect(std::move(config));
  if (!transport.ok()) fail(transport.status().message());
  return *transport;
}

inline void write(const std::string& path, std::string_view text) {
  if (Status status = linux::write_file(path, text); !status.ok()) fail(status.message());
}

inline void await_ready(Server& server, const std::string& dir) {
  const auto begun = std::chrono::steady_clock::now();
  while (milliseconds_since(begun) < 60'000) {
    auto answer = server.transport->round_trip(request("GET", "/readyz"));
    if (answer.ok() && answer->status == 200) return;
    for (linux::ChildProcess& process : server.processes) {
      if (!process.running()) fail("a program ended; see the logs in " + dir);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  fail("not ready in a minute; see the logs in " + dir);
}

inline void write_token_file(const std::string& dir) {
  write(dir + "/tokens.csv", fmt::format("{},admin,1,\"system:masters\"\n", kToken));
}

/// Pods need the namespace's account, which a controller makes in a whole cluster.
inline void create_default_account(net::Transport& transport) {
  (void)transport.round_trip(request("POST", "/api/v1/namespaces/default/serviceaccounts",
                                     R"({"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"default"}})"));
}

}  // namespace trireme::bench
