#pragma once

#include <csignal>
#include <cstdlib>
#include <filesystem>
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
  void stop(Duration grace = std::chrono::seconds(30)) {
    while (!processes.empty()) {  // the API server before its etcd
      std::erase(started(), processes.back().pid());
      processes.back().terminate(grace);
      processes.pop_back();
    }
    ids.clear();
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
  while (milliseconds_since(begun) < 300'000) {
    auto answer = server.transport->round_trip(request("GET", "/readyz"));
    if (answer.ok() && answer->status == 200) return;
    for (linux::ChildProcess& process : server.processes) {
      if (!process.running()) fail("a program ended; see the logs in " + dir);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  fail("not ready in five minutes; see the logs in " + dir);
}

/// One of upstream's programs, from where the differential tests take them.
inline std::string upstream_program(const std::string& name) {
  if (const char* folder = std::getenv("TRIREME_UPSTREAM_DIR")) return std::string(folder) + "/" + name;
  // Trireme has links with the same names.
  const auto found = linux::find_program(name);
  if (found && std::filesystem::canonical(*found).filename() != "trireme") return *found;
  // This program is in build/PRESET/bin of the checkout.
  const std::string source = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "../../..";
  const std::string folder =
      must(linux::run_program({source + "/tools/fetch_upstream_programs.sh", source + "/build/upstream-programs"}));
  return folder.substr(0, folder.find('\n')) + "/" + name;
}

/// An etcd of one member, from PATH, on `port` and the next one.
inline std::vector<std::string> etcd_command(const std::string& dir, int port) {
  const std::string client = fmt::format("http://127.0.0.1:{}", port);
  const std::string peer = fmt::format("http://127.0.0.1:{}", port + 1);
  return {"etcd",
          "--data-dir=" + dir + "/etcd",
          "--listen-client-urls=" + client,
          "--advertise-client-urls=" + client,
          "--listen-peer-urls=" + peer,
          "--initial-advertise-peer-urls=" + peer,
          "--initial-cluster=default=" + peer,
          "--quota-backend-bytes=8589934592"};
}

/// Flags of kube-apiserver. `dir` has the file accounts.key.
inline std::vector<std::string> api_server_flags(const std::string& dir, int etcd_port) {
  return {fmt::format("--etcd-servers=http://127.0.0.1:{}", etcd_port),
          "--advertise-address=127.0.0.1",
          "--authorization-mode=Node,RBAC",
          "--service-account-issuer=https://kubernetes.default.svc",
          "--service-account-key-file=" + dir + "/accounts.key",
          "--service-account-signing-key-file=" + dir + "/accounts.key",
          "--service-cluster-ip-range=10.96.0.0/16",
          "--enable-admission-plugins=NodeRestriction",
          "--endpoint-reconciler-type=none"};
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
