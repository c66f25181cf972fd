#include "cluster/machine.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "cluster/node_root.h"
#include "linux/cgroup.h"
#include "linux/file.h"
#include "linux/first_process.h"
#include "linux/net_namespace.h"
#include "linux/netlink_client.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

constexpr uint32_t kNoDuplicateAddressDetection = 0x02;  // IFA_F_NODAD

Status bring_up(linux::Netlink& netlink, const std::string& name, const std::vector<IpPrefix>& addresses) {
  TRY_ASSIGN(const linux::Link link, netlink.link(name));
  for (const IpPrefix& address : addresses) {
    TRY(netlink.add_address({.link = link.index,
                             .prefix = address,
                             .flags = address.address.is_ipv6() ? kNoDuplicateAddressDetection : 0}));
  }
  return netlink.set_up(link.index, true);
}

Status set_up_network(const MachineOptions& options) {
  // A new namespace inherits the first setting from the host. The second is missing without IPv6.
  TRY(linux::write_existing("/proc/sys/net/ipv4/ip_forward", "0"));
  static_cast<void>(linux::write_existing("/proc/sys/net/ipv6/conf/default/accept_dad", "0"));
  TRY(bring_up_loopback());
  if (options.switch_namespace.empty()) return make_switch(options.addresses, options.mtu);
  const Descriptor at_switch(::open(options.switch_namespace.c_str(), O_RDONLY | O_CLOEXEC));
  if (!at_switch.valid()) return linux::errno_status("open", options.switch_namespace, errno);
  TRY(connect_to_switch(at_switch.get(), options.port, "eth0", options.addresses, options.mtu));
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  constexpr uint8_t kSetAtBoot = 3;  // RTPROT_BOOT. The node removes routes that have its own protocol number.
  for (const IpAddress& gateway : options.gateways)
    TRY(netlink.add_route({.destination = {IpAddress{gateway.family}, 0}, .gateway = gateway, .protocol = kSetAtBoot}));
  return {};
}

Status enter_namespaces(const MachineOptions& options) {
  if (!options.cgroup.empty()) {
    TRY_ASSIGN(const linux::Cgroups groups, linux::Cgroups::detect());
    TRY(groups.enter(options.cgroup));
    if (::unshare(CLONE_NEWCGROUP) != 0) return linux::errno_status("create", "a control group namespace", errno);
    // With version 2, the machine's root group can delegate controllers only when it has no process.
    if (groups.v2()) TRY(groups.enter(options.cgroup + "/init"));
  }
  if (::unshare(CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWPID) != 0)
    return linux::errno_status("create", "namespaces", errno);
  if (::mount(nullptr, "/", nullptr, MS_PRIVATE | MS_REC, nullptr) != 0)
    return linux::errno_status("make private", "/", errno);
  if (::sethostname(options.hostname.data(), options.hostname.size()) != 0)
    return linux::errno_status("set the host name", options.hostname, errno);
  return {};
}

/// Returns only after a failure.
Status run_first_process(const MachineOptions& options) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  TRY(set_up_network(options));  // Here, because the keeper takes the parent's network namespace for the machine's.
  std::vector<std::string> words = options.command;
  if (!words.empty()) words[0] = options.root.empty() ? "/proc/self/exe" : kNodeProgram;
  TRY(options.root.empty() ? mount_own_proc_and_sys() : enter_node_root(options.root, options.cgroup, options.mounts));
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  if (words.empty()) {
    std::signal(SIGCHLD, SIG_IGN);  // The kernel reaps the orphans.
    fmt::print("ready\n");
    std::fflush(stdout);
    while (true) ::pause();
  }
  return linux::replace_process(std::move(words));
}

}  // namespace

Status bring_up_loopback() {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  return bring_up(netlink, "lo", {});
}

Status make_switch(const std::vector<IpPrefix>& addresses, uint32_t mtu) {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  // Without an address of its own a bridge takes the lowest of its ports, which neighbours would have to learn again.
  TRY(netlink.add_link({.name = kSwitchBridge, .kind = "bridge", .mtu = mtu, .mac = linux::MacAddress::random()}));
  return bring_up(netlink, kSwitchBridge, addresses);
}

Status connect_to_switch(int switch_namespace, const std::string& port, const std::string& name,
                         const std::vector<IpPrefix>& addresses, uint32_t mtu) {
  TRY_ASSIGN(const Descriptor here, linux::own_net_namespace());
  TRY(linux::in_net_namespace(switch_namespace, [&]() -> Status {
    TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
    // The kernel removes the links of a machine that has ended only later.
    if (const auto old = netlink.link(port); old.ok()) static_cast<void>(netlink.delete_link(old->index));
    TRY(netlink.add_link({.name = port, .kind = "veth", .mtu = mtu, .peer = name, .peer_namespace = here.get()}));
    TRY_ASSIGN(const linux::Link link, netlink.link(port));
    TRY_ASSIGN(const linux::Link bridge, netlink.link(kSwitchBridge));
    TRY(netlink.set_master(link.index, bridge.index));
    return netlink.set_up(link.index, true);
  }));
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  TRY_ASSIGN(const linux::Link link, netlink.link(name));
  if (mtu != 0) TRY(netlink.set_mtu(link.index, mtu));
  // Other machines still have the link address that this one had before a restart.
  linux::MacAddress mac{{0x02, 0x74}};
  std::ranges::copy_n(addresses.at(0).address.bytes.begin(), 4, mac.bytes.begin() + 2);
  TRY(netlink.set_mac(link.index, mac));
  return bring_up(netlink, name, addresses);
}

Result<int> run_machine(const MachineOptions& options) {
  sigset_t handled;
  sigemptyset(&handled);
  for (const int number : {SIGTERM, SIGCHLD}) sigaddset(&handled, number);
  ::sigprocmask(SIG_BLOCK, &handled, nullptr);
  const Descriptor signals(::signalfd(-1, &handled, SFD_CLOEXEC));
  const Descriptor parent(linux::pidfd_open(::getppid()));
  TRY(enter_namespaces(options));
  const pid_t first = ::fork();
  if (first < 0) return linux::errno_status("start", "the machine's first process", errno);
  if (first == 0) {
    fmt::print(stderr, "trireme: {}\n", run_first_process(options).message());
    ::_exit(1);
  }
  pollfd entries[] = {{signals.get(), POLLIN, 0}, {parent.get(), POLLIN, 0}};
  int status = 0;
  while (::waitpid(first, &status, WNOHANG) == 0) {
    if (::poll(entries, std::size(entries), -1) <= 0) continue;
    signalfd_siginfo signal{};
    if (entries[0].revents != 0 && ::read(signals.get(), &signal, sizeof signal) > 0 && signal.ssi_signo == SIGTERM)
      ::kill(first, options.command.empty() ? SIGKILL : SIGTERM);
    if (entries[1].revents == 0) continue;
    ::kill(first, SIGKILL);
    entries[1].fd = -1;
  }
  return linux::exit_code_of(status);
}

}  // namespace trireme::cluster
