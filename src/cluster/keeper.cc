#include "cluster/keeper.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <csignal>
#include <filesystem>
#include <list>
#include <set>
#include <thread>

#include "api/value.h"
#include "base/environment.h"
#include "base/log.h"
#include "base/resolv_conf.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "cluster/host_network.h"
#include "cluster/image_cache.h"
#include "cluster/keeper_socket.h"
#include "cluster/kind_folders.h"
#include "cluster/leftovers.h"
#include "cluster/node_command.h"
#include "cluster/owner_service.h"
#include "cluster/ports.h"
#include "cluster/proxy_variables.h"
#include "linux/cgroup.h"
#include "linux/loader_pages.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "net/digest.h"
#include "net/server.h"

namespace trireme::cluster {
namespace {

using Time = std::chrono::steady_clock;

/// A node that ends after this time is restarted. One that ends earlier has failed to start.
constexpr auto kHealthyAfter = std::chrono::seconds(10);
/// The keeper polls the nodes' registry settings, because hosts allow few inotify instances.
constexpr int kRegistryPollMilliseconds = 1000;

/// The files that a container engine would give a container.
Status write_node_files(const std::string& root, const Folder& folder, const Spec& spec, const NodeSpec& node) {
  TRY(linux::make_dirs(root + "/etc/trireme"));
  std::string resolver = fmt::format("nameserver {}\n", spec.address(kSwitchNumber).to_string());
  const auto searches = ResolvConf::parse(linux::read_file("/etc/resolv.conf").value_or("")).searches;
  if (!searches.empty()) resolver += fmt::format("search {}\n", join_texts(searches, " "));
  std::string hosts = fmt::format("127.0.0.1 localhost\n::1 localhost\n{} {}\n", spec.address(kHostNumber).to_string(),
                                  join_texts(kHostNames, " "));
  for (const NodeSpec& each : spec.nodes)
    hosts += fmt::format("{} {}\n", spec.address(each.number).to_string(), each.name);
  TRY(linux::write_file(root + "/etc/resolv.conf", resolver, 0644));
  TRY(linux::write_file(root + "/etc/hosts", hosts, 0644));
  TRY(linux::write_file(root + "/etc/hostname", node.name + "\n", 0644));
  TRY(linux::write_file(root + "/etc/machine-id", net::sha256_hex(folder.path + node.name).substr(0, 32) + "\n", 0644));
  if (!spec.registry_config.empty()) TRY(linux::write_file(root + kRegistryConfigFile, spec.registry_config));
  return linux::write_file(root + kKubeletConfigFile, kubelet_config_of(spec));
}

/// The caller's variables may name folders that a node lacks: runc fails on XDG_RUNTIME_DIR, for one.
void drop_callers_environment() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry) names.emplace_back(split(*entry, '=').front());
  for (const std::string& name : names) {
    if (!is_passed_to_nodes(name) || environment_value(name.c_str()).empty()) ::unsetenv(name.c_str());
  }
}

/// An HTTP proxy on the host's loopback has the same URL on the nodes.
Result<Spec> read_spec_with_proxy_ports(const State& state) {
  TRY_ASSIGN(Spec spec, state.read_spec());
  for (const char* name : {"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"}) {
    const uint16_t port = loopback_port_of(environment_value(name));
    if (port != 0 && std::ranges::count(spec.host_ports, port) == 0) spec.host_ports.push_back(port);
  }
  return spec;
}

/// Traffic within the cluster must not go to the host's HTTP proxy.
linux::Environment node_environment(const Spec& spec) {
  const auto variable = [](const char* name) { return std::string(environment_value(name)); };
  std::vector<std::string> direct = {variable("NO_PROXY"), variable("no_proxy"), spec.network.to_string(), ".svc"};
  direct.insert(direct.end(), spec.pod_ranges.begin(), spec.pod_ranges.end());
  direct.insert(direct.end(), std::begin(kHostNames), std::end(kHostNames));
  std::erase(direct, "");
  return {{"PATH", fmt::format("/run/bin:{}:/usr/sbin:/sbin", variable("PATH"))},
          {"HOME", "/root"},
          {"NO_PROXY", join_texts(direct, ",")},
          {"no_proxy", join_texts(direct, ",")}};
}

/// The network namespace of a machine that has just been started.
Result<Descriptor> await_net_namespace(linux::ChildProcess& machine) {
  const std::string file = fmt::format("/proc/{}/ns/net", machine.pid());
  while (machine.running()) {
    std::error_code error;
    if (!std::filesystem::equivalent(file, "/proc/self/ns/net", error) && !error)
      return Descriptor(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return Status::unavailable("the node has ended at its start");
}

class Keeper {
 public:
  explicit Keeper(Folder folder) : folder_(std::move(folder)), state_(folder_.state()) {}
  ~Keeper() {
    stop_nodes([](const Running&) { return true; });
    if (registry_) registry_->terminate(std::chrono::seconds(2));
    downloads_.request_stop();
  }

  Status start() {
    TRY_ASSIGN(spec_, read_spec_with_proxy_ports(state_));
    TRY(linux::remove_tree(folder_.run_folder()));
    TRY(linux::make_dirs(folder_.run_folder(), 0700));
    if (spec_.no_node) return {};
    TRY(kill_and_remove_group(folder_.cgroup()));
    TRY(remove_host_network(folder_));
    // The end of the caller's login session must not end the cluster.
    TRY_ASSIGN(const linux::Cgroups groups, linux::Cgroups::detect());
    TRY(groups.create(folder_.cgroup()));
    TRY(groups.enter(folder_.cgroup() + "/keeper"));
    TRY_ASSIGN(network_, HostNetwork::create(folder_, spec_));
    cache_ = image_cache(
        {.folder = image_cache_folder(), .registries = cached_registries(spec_), .stop = downloads_.get_token()});
    TRY_ASSIGN(cache_server_, net::Server::start({.workers = 32}, *cache_));
    TRY(ports_.emplace().serve_at_switch(network_->switch_namespace(), spec_, cache_server_->port()));
    return {};
  }

  Status apply() {
    TRY_ASSIGN(spec_, read_spec_with_proxy_ports(state_));
    if (ports_) TRY(ports_->publish(spec_));
    if (spec_.registry_port != 0 && !(registry_ && registry_->running())) TRY(start_registry());
    stop_nodes([&](const Running& running) {
      const auto node = spec_.find_node(running.node.name);
      return !node.ok() || (*node)->is_stopped;
    });
    for (const NodeSpec& node : spec_.nodes) {
      const bool may_start =
          !node.is_stopped && (node.number == 1 || linux::exists(state_.node_root(node) + kInvitationFile));
      if (may_start && std::ranges::none_of(running_, [&](const Running& each) { return each.node.name == node.name; }))
        TRY(start_node(node).with_context(node.name));
    }
    return {};
  }

  void restart_ended_nodes() {
    for (auto each = running_.begin(); each != running_.end();) {
      if (each->process.running()) {
        ++each;
        continue;
      }
      const Running ended = *each;
      each = running_.erase(each);
      clean_up(ended.node);
      const bool restarts = Time::now() - ended.since > kHealthyAfter;
      log::warning(restarts ? "Restarting a node that has ended" : "A node has ended at its start",
                   {{"node", ended.node.name}});
      if (const Status started = restarts ? start_node(ended.node) : Status(); !started.ok())
        log::error("Cannot restart a node", {{"node", ended.node.name}, {"error", started}});
    }
    if (registry_) registry_->running();  // Reaps it.
  }

  /// kind's script for a local registry configures the nodes while they run.
  void serve_written_registries() {
    if (!ports_) return;
    for (Running& each : running_) {
      for (const uint16_t port : written_registry_ports(state_.data_folder(each.node))) {
        if (std::ranges::count(spec_.host_ports, port) > 0 || !each.registry_ports.insert(port).second) continue;
        const auto network = await_net_namespace(each.process);
        const Status served =
            network.ok() ? ports_->serve_on_loopback(network->get(), each.node, port) : network.status();
        if (!served.ok()) log::warning("Cannot relay a local registry", {{"node", each.node.name}, {"error", served}});
      }
    }
  }

 private:
  struct Running {
    NodeSpec node;
    linux::ChildProcess process;
    Time::time_point since = Time::now();
    std::set<uint16_t> registry_ports = {};  ///< Each is tried once.
  };

  std::string cgroup_of(const NodeSpec& node) const { return fmt::format("{}/node-{}", folder_.cgroup(), node.number); }

  std::vector<std::string> machine_command(const NodeSpec& node) const {
    std::vector<std::string> words = {program_, "cluster", "machine", node.name};
    const auto set = [&](std::string_view name, const auto& value) {
      words.push_back(fmt::format("--{}={}", name, value));
    };
    set("root", state_.node_root(node));
    set("cgroup", cgroup_of(node));
    set("switch", fmt::format("/proc/{}/fd/{}", ::getpid(), network_->switch_namespace()));
    set("port", fmt::format("port-{}", node.number));
    set("mtu", network_->mtu());
    for (const IpPrefix& address : spec_.link_addresses(node.number)) set("address", address.to_string());
    for (const IpPrefix& host : spec_.link_addresses(kHostNumber)) set("gateway", host.address.to_string());
    for (const auto* mounts : {&spec_.mounts, &node.mounts}) {
      for (const Mount& mount : *mounts) set("mount", mount.to_string());
    }
    words.emplace_back("--");
    return words;
  }

  Status start_node(const NodeSpec& node) {
    const std::string root = state_.node_root(node);
    TRY(linux::make_dirs(root));
    TRY(linux::remove_tree(root + kReadyFile));
    linux::SpawnOptions options{.log_file = folder_.log_file(node.name), .ends_with_thread = spec_.no_node};
    if (!spec_.no_node) {
      TRY(write_node_files(root, folder_, spec_, node));
      options.arguments = machine_command(node);
      options.environment = node_environment(spec_);
    }
    options.arguments.push_back(program_);
    const auto server =
        std::ranges::find_if(spec_.nodes, [](const NodeSpec& each) { return each.is_server && !each.is_stopped; });
    const NodeCommand command = node_command(state_, spec_, node, server == spec_.nodes.end() ? nullptr : &*server);
    TRY(linux::make_dirs(root + "/etc/trireme"));
    TRY(command.settings.empty() ? linux::remove_tree(root + kNodeSettingsFile)
                                 : linux::write_file(root + kNodeSettingsFile, command.settings));
    options.arguments.insert(options.arguments.end(), command.words.begin(), command.words.end());
    TRY_ASSIGN(const linux::ChildProcess process, linux::ChildProcess::spawn(options));
    Running& running = running_.emplace_back(Running{node, process});
    TRY(linux::write_file(folder_.pid_file(node), std::to_string(process.pid())));
    if (!ports_ || spec_.host_ports.empty()) return {};
    TRY_ASSIGN(const Descriptor network, await_net_namespace(running.process));
    return ports_->serve_in_node(network.get(), spec_, node);
  }

  void stop_nodes(const std::function<bool(const Running&)>& is_unwanted) {
    for (Running& each : running_) {
      if (is_unwanted(each) && each.process.running()) ::kill(each.process.pid(), SIGTERM);
    }
    const auto deadline = Time::now() + kNodeGrace;
    running_.remove_if([&](Running& each) {
      if (!is_unwanted(each)) return false;
      wait_until([&] { return !each.process.running(); }, deadline - Time::now());
      each.process.terminate(Duration::zero());
      clean_up(each.node);
      return true;
    });
  }

  void clean_up(const NodeSpec& node) {
    ::unlink(folder_.pid_file(node).c_str());
    if (!ports_) return;
    ports_->forget_node(node.name);
    if (const Status removed = kill_and_remove_group(cgroup_of(node)); !removed.ok())
      log::warning("Cannot remove a node's control groups", {{"node", node.name}, {"error", removed}});
  }

  Status start_registry() {
    TRY_ASSIGN(const std::string program, find_registry_program());
    api::Value settings;  // JSON is YAML, too.
    settings["version"] = "0.1";
    settings["log"]["level"] = "warn";
    settings["storage"]["filesystem"]["rootdirectory"] = state_.registry_folder();
    settings["storage"]["delete"]["enabled"] = true;
    settings["http"]["addr"] = fmt::format("127.0.0.1:{}", spec_.registry_port);
    const std::string file = folder_.run_folder() + "/registry.yaml";
    TRY(linux::write_file(file, api::to_json(settings)));
    TRY_ASSIGN(registry_, linux::ChildProcess::spawn({.arguments = {program, "serve", file},
                                                      .environment = {{"OTEL_TRACES_EXPORTER", "none"}},
                                                      .log_file = folder_.log_file("registry"),
                                                      .ends_with_thread = true}));
    return {};
  }

  const Folder folder_;
  const State state_;
  const std::string program_ = linux::without_links("/proc/self/exe");
  Spec spec_;
  std::unique_ptr<HostNetwork> network_;
  std::stop_source downloads_;
  std::unique_ptr<net::Handler> cache_;
  std::unique_ptr<net::Server> cache_server_;
  std::optional<Ports> ports_;  ///< Absent without nodes.
  std::optional<linux::ChildProcess> registry_;
  std::list<Running> running_;
};

Status serve(const Folder& folder, const Descriptor& signals) {
  const Result<std::jthread> owner_service = ::geteuid() == 0 ? serve_owner(folder) : std::jthread();
  if (!owner_service.ok()) log::warning("The cluster's owner needs sudo", {{"error", owner_service.status()}});
  Keeper keeper(folder);
  TRY(keeper.start());
  TRY_ASSIGN(const Descriptor listener, keeper_socket(folder, SocketRole::kListen));
  pollfd entries[] = {{signals.get(), POLLIN, 0}, {listener.get(), POLLIN, 0}};
  while (true) {
    keeper.serve_written_registries();
    if (::poll(entries, std::size(entries), kRegistryPollMilliseconds) <= 0) continue;
    signalfd_siginfo signal{};
    if (entries[0].revents != 0 && ::read(signals.get(), &signal, sizeof signal) > 0 && signal.ssi_signo != SIGCHLD)
      return {};
    keeper.restart_ended_nodes();
    if (entries[1].revents == 0) continue;
    const Descriptor command(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    const Status applied = keeper.apply();
    const std::string_view answer = applied.ok() ? kKeeperSuccess : applied.message();
    ::send(command.get(), answer.data(), answer.size(), MSG_NOSIGNAL);
    linux::release_loader_pages();
  }
}

}  // namespace

Result<std::string> find_registry_program() {
  for (const char* name : {"docker-registry", "registry"}) {
    if (const auto program = linux::find_program(name)) return *program;
  }
  return Status::not_found(
      "--registry needs the program docker-registry or registry; on Debian: apt-get install docker-registry");
}

Status run_keeper(const Folder& folder) {
  sigset_t handled;
  sigemptyset(&handled);
  for (const int number : {SIGTERM, SIGINT, SIGCHLD}) sigaddset(&handled, number);
  ::pthread_sigmask(SIG_BLOCK, &handled, nullptr);
  const Descriptor signals(::signalfd(-1, &handled, SFD_CLOEXEC));
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  ::umask(0022);
  drop_callers_environment();
  if (::chdir("/") != 0) return linux::errno_status("enter", "/", errno);
  TRY_ASSIGN(const auto lock, process::InstanceLock::take(folder.path));
  return serve(folder, signals);
}

}  // namespace trireme::cluster
