#include "kubelet/kubelet.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <memory>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/stop_delay.h"
#include "client/informer_factory.h"
#include "cmd/commands.h"
#include "host/archive.h"
#include "kubelet/config/config.h"
#include "kubelet/config/validation.h"
#include "kubelet/node/machine.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "node/policy_hooks.h"
#include "process/component.h"
#include "process/component_server.h"
#include "process/connect.h"
#include "process/upstream_flags.h"

namespace trireme::cmd {
namespace {

struct KubeletFlags {
  process::CommonOptions common;
  std::string config_file;
  std::string config_folder;
  std::string lock_file;
  bool network_policy = true;
  trireme::kubelet::KubeletOptions options;
};

FlagSet kubelet_flags(KubeletFlags& given) {
  FlagSet flags = process::common_flags("kubelet --kubeconfig FILE [flags]", given.common);
  flags.add("config", &given.config_file, "a KubeletConfiguration; flags override it");
  flags.add("config-dir", &given.config_folder,
            "a folder of *.conf files that override fields of --config, in the order of their names");
  flags.add("lock-file", &given.lock_file, "wait until no other process has locked this file, then lock it");
  flags.add("network-policy", &given.network_policy, "keep network policies in force for this node's pods");
  trireme::kubelet::add_flags(flags, given.options);
  process::add_upstream_flags(flags, "kubelet");
  flags.set_common(
      "kubeconfig bootstrap-kubeconfig config hostname-override node-ip node-labels container-runtime-endpoint");
  return flags;
}

/// The lock lasts as long as the result.
Result<Descriptor> take_lock_file(const std::string& path, const std::stop_token& stop) {
  Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid()) return linux::errno_status("open --lock-file", path, errno);
  for (bool first = true; ::flock(file.get(), LOCK_EX | LOCK_NB) != 0; first = false) {
    if (errno != EWOULDBLOCK) return linux::errno_status("lock", path, errno);
    if (first) log::info("Waiting for another process to release the lock file", {{"file", path}});
    if (!real_clock()->sleep_for(std::chrono::seconds(1), stop))
      return Status::timeout("stopped while waiting for " + path);
  }
  return file;
}

}  // namespace

int kubelet(const std::vector<std::string>& words) {
  // Twice: the first reading finds the file, whose settings are then the flags' defaults.
  KubeletFlags given;
  FlagSet flags = kubelet_flags(given);
  if (const auto code = process::parse(flags, words, given.common, "kubelet")) return *code;
  auto config = trireme::kubelet::read_configuration(given.config_file, given.config_folder);
  if (!config.ok()) return process::fail("kubelet", config.status());
  trireme::kubelet::apply_to_log(*config);
  given.options = std::move(config->options);
  Status checked = kubelet_flags(given).parse(words).status();
  if (checked.ok()) checked = trireme::kubelet::validate(given.options);
  if (!checked.ok()) return process::fail("kubelet", checked);
  trireme::kubelet::KubeletOptions kubelet_options = given.options;
  trireme::kubelet::protect_from_oom_killer(kubelet_options);

  Descriptor lock;
  std::unique_ptr<client::InformerFactory> informers;
  std::unique_ptr<policy::Enforcer> policies;
  std::unique_ptr<trireme::kubelet::Kubelet> running;
  std::unique_ptr<process::HealthPort> health;
  Status status = process::run_until_signal([&](const std::stop_token& stop) -> Status {
    if (!given.lock_file.empty()) {
      TRY_ASSIGN(lock, take_lock_file(given.lock_file, stop));
    }
    TRY_ASSIGN(auto raw, process::connect_by_kubeconfig(given.common.kubeconfig, "kubelet"));
    trireme::kubelet::NetworkHooks hooks;
    if (given.network_policy) {
      // The name that the kubelet will choose, too.
      if (kubelet_options.node_name.empty()) {
        kubelet_options.node_name = trireme::kubelet::read_machine_info().host_name;
      }
      informers = std::make_unique<client::InformerFactory>(raw, real_clock());
      TRY_ASSIGN(policies, policy::Enforcer::start({.node_name = kubelet_options.node_name},
                                                   {*informers, raw, real_clock(), nullptr}));
      hooks = node::policy_hooks(*policies);
    }
    TRY_ASSIGN(
        running,
        trireme::kubelet::Kubelet::start(
            std::move(kubelet_options),
            {.client = raw, .clock = real_clock(), .network = std::move(hooks), .decompress = host::decompress_file}));
    if (given.options.healthz_port != 0) {
      TRY_ASSIGN(health, process::HealthPort::start(given.options.healthz_bind_address,
                                                    static_cast<uint16_t>(given.options.healthz_port)));
    }
    return {};
  });
  health.reset();
  if (const StopDelay delay; running && linux::machine_is_shutting_down()) running->stop_containers();
  running.reset();
  return status.ok() ? 0 : process::fail("kubelet", status);
}

}  // namespace trireme::cmd
