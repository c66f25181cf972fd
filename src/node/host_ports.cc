#include "node/host_ports.h"

#include <fmt/format.h>
#include <netinet/in.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "kubelet/cri/labels.h"
#include "linux/conntrack.h"
#include "linux/file.h"

namespace trireme::node {
namespace {

namespace cri = kubelet::cri;
namespace nft = linux::nft;

std::string localnet_switch(const std::string& bridge) {
  return fmt::format("/proc/sys/net/ipv4/conf/{}/route_localnet", bridge);
}

/// A UDP client that keeps sending would otherwise keep its first destination.
Status forget_changed_flows(const std::vector<HostPort>& before, const std::vector<HostPort>& after) {
  std::set<HostPort> changed(before.begin(), before.end());
  for (const HostPort& port : after) {
    if (changed.erase(port) == 0) changed.insert(port);
  }
  for (const HostPort& port : changed) {
    if (port.protocol != IPPROTO_UDP) continue;
    const bool is_new = std::ranges::count(after, port) > 0;
    const auto is_stale = [&](const linux::Flow& flow) {
      if (flow.destination_port != port.port) return false;
      if (is_new) return flow.reply_source == flow.destination && flow.reply_source_port == port.port;
      return IpAddress::from_bytes(flow.reply_source.data(), flow.reply_source.size()) == port.pod;
    };
    TRY(linux::delete_flows(port.pod.is_ipv6(), IPPROTO_UDP, is_stale).status());
  }
  return {};
}

}  // namespace

HostPorts::HostPorts(std::shared_ptr<cri::Runtime> runtime, std::string bridge, std::shared_ptr<nft::Journal> journal,
                     nft::Socket socket)
    : runtime_(std::move(runtime)),
      bridge_(std::move(bridge)),
      journal_(std::move(journal)),
      socket_(std::move(socket)) {}

Result<std::unique_ptr<HostPorts>> HostPorts::start(std::shared_ptr<cri::Runtime> runtime, std::string bridge,
                                                    std::shared_ptr<nft::Journal> journal) {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  const uint32_t port_id = socket.port_id();
  std::unique_ptr<HostPorts> ports(
      new HostPorts(std::move(runtime), std::move(bridge), std::move(journal), std::move(socket)));
  const auto on_change = [self = ports.get()](const auto& events, const std::stop_token& /*stop*/) {
    if (nft::has_deletion(events, kHostPortTable)) self->restore();
  };
  TRY_ASSIGN(ports->watcher_, nft::Watcher::start("host-ports", port_id, on_change, nft::Watcher::First::kOverrun));
  return ports;
}

void HostPorts::restore() {
  Status status;
  {
    const std::lock_guard lock(mutex_);
    if (installed_) status = install(*installed_);
    if (!status.ok()) installed_.reset();
    is_current_ = is_current_ && status.ok();
  }
  if (status = retry(); !status.ok()) log::warning("The rules of host ports may be out of date", {{"error", status}});
}

Status HostPorts::retry() {
  if (const std::lock_guard lock(mutex_); is_current_) return {};
  return sync();
}

Status HostPorts::sync() {
  const std::lock_guard lock(mutex_);
  is_current_ = false;
  TRY_ASSIGN(std::vector<HostPort> ports, list_ports());
  if (ports != installed_) {
    TRY(install(ports).with_context("the rules of host ports"));
    if (const Status forgotten = forget_changed_flows(installed_.value_or(ports), ports); !forgotten.ok())
      log::warning("UDP clients of a host port may keep their earlier destination", {{"error", forgotten}});
    installed_ = std::move(ports);
  }
  is_current_ = true;
  return {};
}

Result<std::vector<HostPort>> HostPorts::list_ports() {
  TRY_ASSIGN(std::vector<cri::Sandbox> sandboxes, runtime_->list_sandboxes({}));
  std::ranges::sort(sandboxes, std::greater(), &cri::Sandbox::created_at);
  std::map<std::string, std::vector<HostPort>> known = std::exchange(by_sandbox_, {});
  std::vector<HostPort> ports;
  for (const cri::Sandbox& sandbox : sandboxes) {
    const std::string annotation = kubelet::labels::value(sandbox.annotations, kubelet::labels::kHostPorts);
    if (annotation.empty() || sandbox.state != cri::SandboxState::kReady) continue;
    if (!known.contains(sandbox.id)) {
      const auto status = runtime_->sandbox_status(sandbox.id);
      if (status.status().is(Reason::kNotFound)) continue;
      TRY(status.status());
      known[sandbox.id] = host_ports_of(annotation, status->ips);
    }
    const std::vector<HostPort>& own = by_sandbox_[sandbox.id] = std::move(known[sandbox.id]);
    ports.insert(ports.end(), own.begin(), own.end());
  }
  return ports;
}

Status HostPorts::install(const std::vector<HostPort>& ports) {
  for (const bool ipv6 : {false, true}) {
    const nft::Table table = host_port_table(ipv6);
    journal_->take_over(table);
    const bool has_ports = std::ranges::any_of(ports, [&](const HostPort& port) { return port.pod.is_ipv6() == ipv6; });
    const bool guards_loopback = !ipv6 && linux::read_file(localnet_switch(bridge_)).value_or("").starts_with('1');
    if (!has_ports && !guards_loopback && !socket_.table(table).ok()) continue;
    const nft::Batch rules = host_port_rules(ipv6, ports, bridge_);
    TRY(socket_.commit(rules));
    journal_->save_snapshot(table, rules);
    // The machine's own connections to 127.0.0.1 must be routable to a pod.
    if (has_ports && !ipv6 && !guards_loopback) TRY(linux::write_existing(localnet_switch(bridge_), "1\n"));
  }
  return {};
}

Status remove_host_port_rules() {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  nft::Batch batch;
  for (const bool ipv6 : {false, true}) batch.destroy_table(host_port_table(ipv6));
  return socket.commit(batch);
}

}  // namespace trireme::node
