#pragma once

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "linux/file.h"
#include "linux/process.h"
#include "net/transport.h"
#include "support/free_port.h"

namespace trireme::test {

/// An etcd of the test's own: one or several members on loopback, with their data in memory. They go with this object.
///
///   if (auto reason = EtcdServer::why_not()) GTEST_SKIP() << *reason;
///   EtcdServer etcd;
///   auto store = store::etcd_store({.servers = etcd.urls()});
class EtcdServer {
 public:
  struct Options {
    int members = 1;
    std::vector<std::string> flags;
    std::string parent = std::filesystem::is_directory("/dev/shm") ? "/dev/shm" : "/tmp";  ///< Of the data's folder.
    std::string scheme = "http";  ///< "https" needs flags that name the certificates, and is not waited for.
  };

  static std::optional<std::string> why_not() {
    if (!linux::find_program("etcd")) return "etcd is not installed (Debian: etcd-server)";
    return std::nullopt;
  }

  EtcdServer() : EtcdServer(Options()) {}
  explicit EtcdServer(Options options) : options_(std::move(options)) {
    std::string folder = options_.parent + "/trireme-etcd-XXXXXX";
    if (::mkdtemp(folder.data()) == nullptr) std::abort();
    folder_ = folder;
    members_.resize(static_cast<size_t>(options_.members));
    for (Member& member : members_) {
      member.port = free_port();
      member.peer_port = free_port();
    }
    start_all();
  }
  ~EtcdServer() {
    for (size_t i = 0; i < members_.size(); ++i) stop(i);
    (void)linux::remove_tree(folder_);
  }
  EtcdServer(const EtcdServer&) = delete;
  EtcdServer& operator=(const EtcdServer&) = delete;

  std::string url(size_t member = 0) const { return address(options_.scheme, members_[member].port); }
  std::vector<std::string> urls() const {
    std::vector<std::string> all;
    for (size_t i = 0; i < members_.size(); ++i) all.push_back(url(i));
    return all;
  }
  const std::string& folder() const { return folder_; }

  /// Starts all members that do not run and waits until the cluster has a leader.
  void start_all() {
    for (size_t i = 0; i < members_.size(); ++i) start(i);
    if (options_.scheme == "http") wait_until_healthy();
  }
  /// Starts a member again, where it was or elsewhere.
  void start(size_t index, std::optional<uint16_t> port = std::nullopt) {
    Member& member = members_[index];
    if (member.process) return;
    const std::string name = fmt::format("m{}", index);
    const std::string client = address(options_.scheme, port.value_or(member.port));
    const std::string peer = address("http", member.peer_port);
    std::string cluster;
    for (size_t i = 0; i < members_.size(); ++i) {
      cluster += fmt::format("{}m{}={}", i > 0 ? "," : "", i, address("http", members_[i].peer_port));
    }
    std::vector<std::string> words = {"etcd", "--name", name, "--data-dir", folder_ + "/" + name,  //
                                      "--log-level", "error",                                      //
                                      "--listen-client-urls", client, "--advertise-client-urls", client,
                                      "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                                      "--initial-cluster", cluster,
                                      // Elections and leases that tests need not wait for.
                                      "--heartbeat-interval", "20", "--election-timeout", "200"};
    words.insert(words.end(), options_.flags.begin(), options_.flags.end());
    auto started = linux::ChildProcess::spawn(
        {.arguments = words, .environment = {}, .log_file = folder_ + "/log", .new_session = false});
    if (!started.ok()) std::abort();
    member.process.emplace(std::move(*started));
  }
  void stop(size_t index = 0) {
    Member& member = members_[index];
    if (!member.process) return;
    ::kill(member.process->pid(), SIGCONT);
    member.process->terminate(std::chrono::seconds(5));
    member.process.reset();
  }
  /// Holds a member up, as a machine without power does: connections stay, nothing answers.
  void pause(size_t index = 0) { ::kill(members_[index].process->pid(), SIGSTOP); }
  void go_on(size_t index = 0) { ::kill(members_[index].process->pid(), SIGCONT); }

  void wait_until_healthy(std::optional<uint16_t> port = std::nullopt) const {
    const std::string base = port ? address("http", *port) : url();
    const auto transport = net::http_transport({.base_url = base, .timeout = std::chrono::seconds(1)});
    for (int i = 0; i < 2000; ++i) {
      const auto answer = (*transport)->round_trip({.target = "/health"});
      if (answer.ok() && answer->body.contains("true")) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    std::abort();
  }

 private:
  struct Member {
    uint16_t port = 0;
    uint16_t peer_port = 0;
    std::optional<linux::ChildProcess> process;
  };

  static std::string address(std::string_view scheme, uint16_t port) {
    return fmt::format("{}://127.0.0.1:{}", scheme, port);
  }

  const Options options_;
  std::string folder_;
  std::vector<Member> members_;
};

}  // namespace trireme::test
