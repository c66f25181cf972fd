#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "bench/api_server.h"
#include "net/x509.h"

/// Whole control planes on loopback, reached with client certificates over verified TLS.
namespace trireme::bench {

enum class System {
  kTrireme,        ///< `trireme up --no-node`, on the embedded store.
  kTriremeOnEtcd,  ///< Three of `trireme server --no-node`, on one etcd.
  kUpstream,       ///< etcd, kube-apiserver, kube-controller-manager and kube-scheduler.
};

/// Runs from its construction to its destruction, on the seven ports from `port` on.
class Cluster {
 public:
  /// `controller_flags` go to the controller manager, or to `trireme up`.
  Cluster(System system, std::string trireme, std::string dir, int port, std::vector<std::string> controller_flags = {})
      : system_(system),
        trireme_(std::move(trireme)),
        dir_(std::move(dir)),
        port_(port),
        controller_flags_(std::move(controller_flags)) {
    std::filesystem::remove_all(dir_);
    std::filesystem::create_directories(dir_);
    if (system_ != System::kTrireme) etcd_.start(etcd_command(dir_, etcd_port()), dir_ + "/etcd.log");
    if (system_ == System::kUpstream) write_credentials();
    start_api_servers();
    if (system_ == System::kUpstream) start_controllers();
    await([&] { return status_of("/api/v1/namespaces/default/serviceaccounts/default") == 200; }, "the controllers");
  }
  ~Cluster() {
    for (Server* each : {&controllers_, &api_, &etcd_}) each->stop(std::chrono::seconds(3));
    std::filesystem::remove_all(dir_);
  }
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  net::Transport& admin() const { return *api_.transport; }
  const std::string& authority() const { return authority_.certificate_pem; }
  /// Of the first Trireme server.
  std::string data_dir() const { return data_dir(port_); }
  std::vector<int> ports() const {
    return system_ == System::kTriremeOnEtcd ? std::vector{port_, port_ + 1, port_ + 2} : std::vector{port_};
  }
  std::vector<pid_t> processes() const {
    std::vector<pid_t> ids;
    for (const Server* each : {&api_, &controllers_, &etcd_}) ids.insert(ids.end(), each->ids.begin(), each->ids.end());
    return ids;
  }
  /// The processes to report on, in groups: each of several Trireme servers and their etcd, or else all together.
  std::vector<std::vector<pid_t>> accounts() const {
    if (system_ != System::kTriremeOnEtcd) return {processes()};
    std::vector<std::vector<pid_t>> groups;
    for (const pid_t id : processes()) groups.push_back({id});
    return groups;
  }
  /// A certificate that is good for a client, and for a server on loopback.
  net::CertifiedKey certificate(std::string user, std::string group) const {
    const WallTime now = real_clock()->now();
    return must(net::issue_certificate(authority_, {.common_name = std::move(user),
                                                    .organizations = {std::move(group)},
                                                    .ip_addresses = {"127.0.0.1"},
                                                    .not_before = now - std::chrono::minutes(1),
                                                    .not_after = now + std::chrono::hours(24)}));
  }

  /// A new transport to the first server.
  std::unique_ptr<net::Transport> connect(const net::CertifiedKey& user) const {
    return must(net::http_transport(
        {.base_url = fmt::format("https://127.0.0.1:{}", port_),
         .tls = {.ca_pem = authority(), .certificate_pem = user.certificate_pem, .key_pem = user.key_pem},
         .max_idle_connections = 32}));
  }

  /// Kills the API servers.
  void stop_api_servers() { api_.stop(Duration::zero()); }
  /// Returns when the first one is ready.
  void start_api_servers() {
    if (system_ == System::kUpstream) {
      start_api_server();
    } else {
      start_trireme(port_);
      await([&] { return linux::exists(data_dir(port_) + "/admin.kubeconfig"); }, "the certificates");
      const std::string authority = data_dir(port_) + "/pki/ca";
      authority_ = {must(linux::read_file(authority + ".crt")), must(linux::read_file(authority + ".key"))};
      for (const int port : ports()) {
        if (port != port_) start_trireme(port);
      }
    }
    api_.transport = connect(certificate("admin", "system:masters"));
    await_ready(api_, dir_);
  }

 private:
  int status_of(std::string path) const {
    const auto answer = admin().round_trip(request("GET", std::move(path)));
    return answer.ok() ? answer->status : 0;
  }

  int etcd_port() const { return port_ + 3; }
  std::string data_dir(int port) const { return fmt::format("{}/data-{}", dir_, port); }

  void start_trireme(int port) {
    const bool is_alone = system_ == System::kTrireme;
    std::vector<std::string> words = {trireme_,
                                      is_alone ? "up" : "server",
                                      "--no-node",
                                      "--data-dir=" + data_dir(port),
                                      "--bind-address=127.0.0.1",
                                      "--advertise-address=127.0.0.1",
                                      fmt::format("--https-port={}", port),
                                      "--allocate-node-cidrs=false"};
    if (!is_alone) {
      words.insert(words.end(), {fmt::format("--etcd-servers=http://127.0.0.1:{}", etcd_port()),
                                 fmt::format("--node-name=server-{}", port)});
    }
    const bool joins = port != port_ && !linux::exists(data_dir(port));
    if (joins) std::ranges::copy(join_flags(), std::back_inserter(words));
    words.insert(words.end(), controller_flags_.begin(), controller_flags_.end());
    api_.start(std::move(words), fmt::format("{}/trireme-{}.log", dir_, port));
    if (joins) await([&] { return linux::exists(data_dir(port) + "/started"); }, "a server to join");
  }

  std::vector<std::string> join_flags() const {
    await([&] { return linux::exists(data_dir(port_) + "/started"); }, "the first server");
    std::istringstream command(
        must(linux::run_program({trireme_, "token", "create", "--control-plane", "--print-join-command",
                                 "--kubeconfig=" + data_dir(port_) + "/admin.kubeconfig"})));
    std::vector<std::string> flags;
    for (std::string word; command >> word;) {
      if (word != "trireme" && word != "server" && word != "--etcd") flags.push_back(word);
    }
    return flags;
  }

  void write_credentials() {
    const WallTime now = real_clock()->now();
    authority_ = must(net::create_authority("bench", now - std::chrono::minutes(1), now + std::chrono::hours(24)));
    write(dir_ + "/ca.crt", authority_.certificate_pem);
    const net::CertifiedKey own = certificate("control-plane", "system:masters");
    write(dir_ + "/own.crt", own.certificate_pem);
    write(dir_ + "/own.key", own.key_pem);
    write(dir_ + "/accounts.key", must(net::generate_rsa_key()));
    write(dir_ + "/kubeconfig", fmt::format(R"({{"apiVersion":"v1","kind":"Config","current-context":"a",
        "clusters":[{{"name":"a","cluster":{{"server":"https://127.0.0.1:{0}","certificate-authority":"{1}/ca.crt"}}}}],
        "users":[{{"name":"a","user":{{"client-certificate":"{1}/own.crt","client-key":"{1}/own.key"}}}}],
        "contexts":[{{"name":"a","context":{{"cluster":"a","user":"a"}}}}]}})",
                                            port_, dir_));
  }

  void start_component(Server& server, const std::string& name, int port, std::vector<std::string> flags) {
    std::vector<std::string> words = {upstream_program(name)};
    words.insert(words.end(), {"--bind-address=127.0.0.1", fmt::format("--secure-port={}", port),
                               "--tls-cert-file=" + dir_ + "/own.crt", "--tls-private-key-file=" + dir_ + "/own.key"});
    words.insert(words.end(), flags.begin(), flags.end());
    server.start(std::move(words), fmt::format("{}/{}-{}.log", dir_, name, port));
  }

  void start_api_server() {
    std::vector<std::string> flags = api_server_flags(dir_, etcd_port());
    flags.push_back("--client-ca-file=" + dir_ + "/ca.crt");
    start_component(api_, "kube-apiserver", port_, std::move(flags));
  }

  void start_controllers() {
    // Upstream's default of 20 requests a second would only make the run longer.
    std::vector<std::string> flags = {"--kubeconfig=" + dir_ + "/kubeconfig", "--leader-elect=false",
                                      "--kube-api-qps=5000", "--kube-api-burst=5000"};
    start_component(controllers_, "kube-scheduler", port_ + 5, flags);
    flags.insert(flags.end(), {"--root-ca-file=" + dir_ + "/ca.crt",
                               "--service-account-private-key-file=" + dir_ + "/accounts.key"});
    flags.insert(flags.end(), controller_flags_.begin(), controller_flags_.end());
    start_component(controllers_, "kube-controller-manager", port_ + 6, std::move(flags));
  }

  const System system_;
  const std::string trireme_;
  const std::string dir_;
  const int port_;
  const std::vector<std::string> controller_flags_;
  net::CertifiedKey authority_;
  Server etcd_;
  Server api_;
  Server controllers_;
};

}  // namespace trireme::bench
