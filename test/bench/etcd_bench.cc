// Durable writes through one and two API servers on an etcd of three members, beside puts of the same size straight
// into that etcd: the most that any API server could reach. All traffic stays on loopback.
//
//   etcd_bench TRIREME DIR
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <string>
#include <vector>

#include "bench/api_server.h"
#include "net/x509.h"
#include "store/etcd/client.h"
#include "support/etcd_server.h"
#include "support/free_port.h"

namespace trireme::bench {
namespace {

constexpr int kWrites = 3000;

Server start_api_server(const std::string& trireme, const std::string& dir, const test::EtcdServer& etcd) {
  const int port = test::free_port();
  Server server;
  server.start(
      {trireme, "kube-apiserver", fmt::format("--etcd-servers={}", fmt::join(etcd.urls(), ",")),
       "--bind-address=127.0.0.1", fmt::format("--secure-port={}", port), "--cert-dir=" + dir + "/certificates",
       "--token-auth-file=" + dir + "/tokens.csv", "--service-account-signing-key-file=" + dir + "/accounts.key"},
      fmt::format("{}/{}.log", dir, port));
  server.transport = connect(port);
  await_ready(server, dir);
  return server;
}

void print(std::string_view through, int clients, const Load& load) {
  fmt::print("{:<18}{:>8}{:>10.0f}{:>9.2f}{:>9.2f}{:>14.3f}\n", through, clients, load.per_second, load.p50_ms,
             load.p99_ms, load.cpu_ms);
}

int run(const std::string& trireme, const std::string& dir) {
  if (const auto reason = test::EtcdServer::why_not()) fail(*reason);
  std::filesystem::create_directories(dir);
  write_token_file(dir);
  const auto key = net::generate_rsa_key();
  if (!key.ok()) fail(key.status().message());
  write(dir + "/accounts.key", *key);
  const test::EtcdServer etcd(
      {.members = 3, .flags = {"--heartbeat-interval=100", "--election-timeout=1000"}, .parent = dir});
  const auto client = store::etcd::connect({.endpoints = etcd.urls()});
  if (!client.ok()) fail(client.status().message());
  fmt::print("{:<18}{:>8}{:>10}{:>9}{:>9}{:>14}\n", "through", "clients", "writes/s", "p50 ms", "p99 ms", "API CPU ms");

  const SharedBytes value = share(pod_json(0));
  int written = 0;
  std::vector<Server> servers;
  std::vector<pid_t> ids;
  for (const char* through : {"etcd alone", "one API server", "two API servers"}) {
    if (written > 0) {
      servers.push_back(start_api_server(trireme, dir, etcd));
      ids.push_back(servers.back().ids.front());
      create_default_account(*servers.back().transport);
    }
    const auto write_one = [&](int number) {
      if (!servers.empty()) {
        return expect(*servers[static_cast<size_t>(number) % servers.size()].transport,
                      request("POST", std::string(kPodsPath), pod_json(written + number)), 201);
      }
      const auto put = (*client)->put(fmt::format("/plain/{}", written + number), value, std::nullopt);
      if (!put.ok()) fail(put.status().message());
    };
    for (const int clients : {1, 8, 64}) {
      print(through, clients, load(ids, clients, kWrites, write_one));
      written += kWrites;
    }
  }
  for (Server& server : servers) server.stop();
  return 0;
}

}  // namespace
}  // namespace trireme::bench

int main(int argc, char** argv) {
  if (argc != 3) trireme::bench::fail("usage: etcd_bench TRIREME DIR");
  return trireme::bench::run(argv[1], argv[2]);
}
