#include "node/dns_redirect.h"

#include <fmt/format.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <utility>

#include "api/dns_service.h"
#include "api/types/discoveryv1.h"
#include "base/ip_address.h"
#include "base/log.h"
#include "client/informer_factory.h"

namespace trireme::node {
namespace {

namespace nft = linux::nft;

constexpr const char* kTableName = "trireme-dns";
/// The kernel stops at the first translation of a connection. The service proxy has -101, the plugin portmap -100.
constexpr int32_t kPriority = -102;
constexpr std::array<uint8_t, 2> kProtocols = {IPPROTO_UDP, IPPROTO_TCP};
constexpr std::array<std::pair<const char*, nft::Hook>, 2> kChains = {
    {{"prerouting", nft::Hook::kPrerouting}, {"output", nft::Hook::kOutput}}};

nft::Table table_of(bool ipv6) { return {ipv6 ? nft::Family::kIp6 : nft::Family::kIp, kTableName}; }

nft::Rule redirect(const IpAddress& address, uint8_t protocol) {
  constexpr int kAddressRegister = 0;
  constexpr int kPortRegister = 4;
  const std::string bytes(address.bytes.begin(), address.bytes.begin() + address.bits() / 8);
  nft::Rule rule;
  rule.match(address.is_ipv6() ? nft::Field::kIp6Daddr : nft::Field::kIpDaddr, bytes)
      .match(nft::Field::kL4Proto, nft::byte_of(protocol))
      .match(nft::Field::kThDport, nft::port_bytes(kDnsPort))
      .immediate(bytes, kAddressRegister)
      .immediate(nft::port_bytes(kDnsListenPort), kPortRegister)
      .dnat(address.is_ipv6(), kAddressRegister, kPortRegister);
  return rule;
}

nft::Batch without_tables() {
  nft::Batch batch;
  for (const bool ipv6 : {false, true}) batch.destroy_table(table_of(ipv6));
  return batch;
}

Status install(nft::Socket& socket, const std::vector<IpAddress>& addresses) {
  nft::Batch batch = without_tables();
  for (const IpAddress& address : addresses) {
    const nft::Table table = table_of(address.is_ipv6());
    batch.add_table(table, "the cluster's DNS, kept by trireme");
    for (const auto& [name, hook] : kChains) {
      batch.add_chain(table, {.name = name, .type = "nat", .hook = hook, .priority = kPriority});
      for (const uint8_t protocol : kProtocols) batch.add_rule(table, name, redirect(address, protocol));
    }
  }
  return socket.commit(batch).with_context("the nftables rules of the cluster's DNS");
}

bool is_installed(nft::Socket& socket, const std::vector<IpAddress>& addresses) {
  size_t rules = 0;
  for (const bool ipv6 : {false, true}) rules += socket.rules(table_of(ipv6)).value_or({}).size();
  return rules == addresses.size() * kChains.size() * kProtocols.size();
}

Result<std::unique_ptr<nft::Watcher>> keep_dns_redirect(const std::vector<std::string>& addresses) {
  std::vector<IpAddress> parsed;
  for (const std::string& text : addresses) {
    const auto address = IpAddress::parse(text);
    if (!address) return Status::bad_request(fmt::format("\"{}\" is not an IP address", text));
    parsed.push_back(*address);
  }
  TRY_ASSIGN(nft::Socket opened, nft::Socket::open());
  const auto socket = std::make_shared<nft::Socket>(std::move(opened));
  TRY(install(*socket, parsed));
  return nft::Watcher::start("dns-nft", socket->port_id(), [socket, parsed](const auto& events, const auto& /*stop*/) {
    // During a handover two servers keep the same rules, and each sees the other replace them.
    if (!nft::has_deletion(events, kTableName) || is_installed(*socket, parsed)) return;
    if (const Status status = install(*socket, parsed); !status.ok()) {
      log::error("The cluster's DNS cannot be reached on port 53", {{"error", status}});
    }
  });
}

}  // namespace

Result<std::shared_ptr<DnsRedirect>> DnsRedirect::start(const std::vector<std::string>& addresses) {
  auto redirect = std::make_shared<DnsRedirect>();
  redirect->addresses_ = addresses;
  TRY_ASSIGN(redirect->watcher_, keep_dns_redirect(addresses));
  return redirect;
}

void DnsRedirect::yield_to_pods(client::InformerFactory& informers) {
  using api::discoveryv1::EndpointSlice;
  informers.informer<EndpointSlice>().add_handler([weak = weak_from_this()](const auto& before, const auto& after) {
    const EndpointSlice& slice = after ? *after : *before;
    if (slice.metadata.namespace_ != api::kDnsServiceNamespace ||
        slice.metadata.labels.get(api::discoveryv1::kLabelServiceName) != api::kDnsServiceName)
      return;
    // Only a service with a selector is proxied, and its slices are the controller's.
    const bool is_selected =
        slice.metadata.labels.get(api::discoveryv1::kLabelManagedBy) == "endpointslice-controller.k8s.io";
    const auto is_ready = [](const auto& endpoint) { return endpoint.conditions.ready.value_or(true); };
    if (const auto self = weak.lock())
      self->note_slice(slice.metadata.name, after && is_selected && std::ranges::any_of(slice.endpoints, is_ready));
  });
}

void DnsRedirect::note_slice(const std::string& name, bool has_ready) {
  const std::lock_guard lock(mutex_);
  if (has_ready) {
    ready_slices_.insert(name);
  } else {
    ready_slices_.erase(name);
  }
  if (ready_slices_.empty() == (watcher_ != nullptr)) return;
  const auto change = [&]() -> Status {
    if (watcher_) {
      log::info("The pods of the service kube-dns answer queries instead of the built-in DNS server");
      watcher_.reset();
      return remove_dns_redirect();
    }
    log::info("The service kube-dns has no ready pods; the built-in DNS server answers again");
    TRY_ASSIGN(watcher_, keep_dns_redirect(addresses_));
    return {};
  };
  if (const Status changed = change(); !changed.ok())
    log::error("Cannot change the rules of the cluster's DNS", {{"error", changed}});
}

Status remove_dns_redirect() {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  return socket.commit(without_tables());
}

}  // namespace trireme::node
