#include "policy/kernel_table.h"

#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "base/log.h"
#include "linux/netlink_client.h"
#include "linux/nft_watcher.h"
#include "policy/compile.h"
#include "policy/recent_drops.h"

namespace trireme::policy {
namespace {

namespace nft = linux::nft;

/// After the translation of service addresses, which is done long before, and before the filters of others.
constexpr int32_t kEgressPriority = -5;
constexpr int32_t kIngressPriority = -4;
constexpr uint8_t kNfProtoIpv4 = 2;
constexpr uint8_t kNfProtoIpv6 = 10;
// Multicast listener and neighbour discovery, and the newer listener reports: without them no IPv6 address is found.
constexpr uint8_t kFirstDiscovery = 130;
constexpr uint8_t kLastDiscovery = 137;
constexpr uint8_t kListenerReport = 143;

constexpr Family kFamilies[] = {Family::kIpv4, Family::kIpv6};

const nft::Table& table() {
  static const nft::Table kTable{nft::Family::kInet, kTableName};
  return kTable;
}

nft::Table offline_table() { return {nft::Family::kInet, kOfflineTableName}; }

/// An absent table costs no transaction.
Status remove_table(nft::Socket& socket, const nft::Table& removed) {
  if (Status there = socket.table(removed).status(); !there.ok()) return there.is(Reason::kNotFound) ? Status() : there;
  nft::Batch batch;
  batch.destroy_table(removed);
  return socket.commit(batch);
}

nft::Type type_of(Family family) { return family == Family::kIpv4 ? nft::Type::kIpv4 : nft::Type::kIpv6; }
nft::Field source(Family family) { return family == Family::kIpv4 ? nft::Field::kIpSaddr : nft::Field::kIp6Saddr; }
nft::Field destination(Family family) { return family == Family::kIpv4 ? nft::Field::kIpDaddr : nft::Field::kIp6Daddr; }

/// The bridges that join this node's pods. Others' bridges pass their packets through the same hook.
const nft::Set& bridges_set() {
  static const nft::Set kSet{.name = "bridges", .key = {nft::Type::kIfName}};
  return kSet;
}

std::string_view bytes_of(const Address& address) {
  return {reinterpret_cast<const char*>(address.bytes.data()), address.size()};
}

nft::Rule of_family(Family family) {
  nft::Rule rule;
  rule.match(nft::Field::kNfProto, nft::byte_of(family == Family::kIpv4 ? kNfProtoIpv4 : kNfProtoIpv6));
  return rule;
}

nft::Set kernel_set(const SetInfo& info) {
  nft::Set set;
  set.name = info.name;
  set.key = {type_of(info.family)};
  switch (info.kind) {
    case SetKind::kAddresses:
      break;
    case SetKind::kRanges:
      set.interval = true;
      break;
    case SetKind::kPorts:
      set.key.push_back(nft::Type::kInetService);
      break;
    case SetKind::kSelf:
      set.key.push_back(type_of(info.family));
      break;
    case SetKind::kChains:
      set.data = {nft::Type::kVerdict};
      break;
  }
  return set;
}

nft::Element kernel_element(const SetInfo& info, const Changes::MappedElement& mapped) {
  const Element& element = mapped.element;
  nft::Element out;
  nft::Key key;
  key.address(bytes_of(element.address));
  switch (info.kind) {
    case SetKind::kAddresses:
      break;
    case SetKind::kRanges:
      out.key_end = nft::Key().address(bytes_of(element.last)).bytes();
      break;
    case SetKind::kPorts:
      key.port(element.port);
      break;
    case SetKind::kSelf:
      key.address(bytes_of(element.address));
      break;
    case SetKind::kChains:
      out.data = nft::jump(mapped.chain);
      break;
  }
  out.key = key.bytes();
  return out;
}

std::vector<nft::Element> kernel_elements(const SetInfo& info, const std::vector<Changes::MappedElement>& elements) {
  std::vector<nft::Element> out;
  out.reserve(elements.size());
  for (const auto& element : elements) out.push_back(kernel_element(info, element));
  return out;
}

nft::Rule kernel_rule(const Rule& rule, Direction direction) {
  nft::Rule out = rule.family ? of_family(*rule.family) : nft::Rule();
  if (!rule.peers.empty()) {
    out.match_set({direction == Direction::kIngress ? source(*rule.family) : destination(*rule.family)}, rule.peers);
  }
  if (rule.protocol != 0) out.match(nft::Field::kL4Proto, nft::byte_of(rule.protocol));
  if (!rule.ports.empty()) out.match_set({destination(*rule.family), nft::Field::kThDport}, rule.ports);
  if (rule.first_port != 0 && rule.first_port == rule.last_port) {
    out.match(nft::Field::kThDport, nft::port_bytes(rule.first_port));
  } else if (rule.first_port != 0) {
    out.match_range(nft::Field::kThDport, nft::port_bytes(rule.first_port), nft::port_bytes(rule.last_port));
  }
  if (!rule.counter.empty()) out.counter(rule.counter);
  switch (rule.verdict) {
    case Rule::Verdict::kContinue:
      break;
    case Rule::Verdict::kAccept:
      out.verdict(nft::accept());
      break;
    case Rule::Verdict::kDrop:
      out.verdict(nft::drop());
      break;
    case Rule::Verdict::kJump:
      out.verdict(nft::jump(rule.target));
      break;
  }
  return out;
}

/// Every host makes itself an IPv6 address for its link, also where the cluster has none of that family. Policies do
/// not know whose it is: by these addresses the pods of one bridge would call each other past them. Nobody else uses
/// them here, because they are not routed. Groups (mDNS has one) are left alone: who listens to them is not told here.
void add_link_local_rules(nft::Batch& batch, const nft::Table& table, const std::string& chain) {
  static const Address kLinkLocal = *Address::parse("fe80::");
  static const Address kGroups = *Address::parse("ff00::");
  const auto between_pods = [] {
    return of_family(Family::kIpv6).match_set({nft::Field::kIifName}, bridges_set().name);
  };
  batch.add_rule(table, chain,
                 between_pods().match_prefix(nft::Field::kIp6Daddr, bytes_of(kLinkLocal), 10).verdict(nft::drop()));
  batch.add_rule(table, chain,
                 between_pods()
                     .match_prefix(nft::Field::kIp6Saddr, bytes_of(kLinkLocal), 10)
                     .match_prefix(nft::Field::kIp6Daddr, bytes_of(kGroups), 8, true)
                     .verdict(nft::drop()));
}

/// The chain of a hook, which leads packets of isolated pods to those pods' chains.
void add_base_chain(nft::Batch& batch, const nft::Table& table, Direction direction) {
  const std::string name = name_of(direction);
  nft::Chain chain;
  chain.name = name;
  chain.hook = nft::Hook::kForward;
  chain.priority = direction == Direction::kEgress ? kEgressPriority : kIngressPriority;
  batch.add_chain(table, chain);
  batch.add_rule(
      table, name,
      nft::Rule().match_bits(nft::Field::kCtState, nft::kCtEstablished | nft::kCtRelated).verdict(nft::accept()));
  auto discovery = [] { return of_family(Family::kIpv6).match(nft::Field::kL4Proto, nft::byte_of(IPPROTO_ICMPV6)); };
  batch.add_rule(table, name,
                 discovery()
                     .match_range(nft::Field::kIcmpType, nft::byte_of(kFirstDiscovery), nft::byte_of(kLastDiscovery))
                     .verdict(nft::accept()));
  batch.add_rule(table, name,
                 discovery().match(nft::Field::kIcmpType, nft::byte_of(kListenerReport)).verdict(nft::accept()));
  if (direction == Direction::kEgress) add_link_local_rules(batch, table, name);  // the first of the two
  for (Family family : kFamilies) {
    batch.add_rule(
        table, name,
        of_family(family).match_set({source(family), destination(family)}, self_set(family)).verdict(nft::accept()));
  }
  for (Family family : kFamilies) {
    const nft::Field own = direction == Direction::kEgress ? source(family) : destination(family);
    batch.add_rule(table, name, of_family(family).verdict_map({own}, pods_map(direction, family)));
  }
}

void add_changes(nft::Batch& batch, const nft::Table& table, const Changes& changes, bool with_base_chains) {
  for (const std::string& counter : changes.new_counters) batch.add_counter(table, counter);
  for (const auto& change : changes.sets) {
    if (change.is_new) batch.add_set(table, kernel_set(change.set));
  }
  for (const auto& change : changes.chains) {
    if (!change.is_new) {
      batch.flush_chain(table, change.chain.name);
      continue;
    }
    nft::Chain chain;
    chain.name = change.chain.name;
    batch.add_chain(table, chain);
  }
  if (with_base_chains) {
    add_base_chain(batch, table, Direction::kEgress);
    add_base_chain(batch, table, Direction::kIngress);
  }
  for (const auto& change : changes.chains) {
    for (const Rule& rule : change.chain.rules) {
      if (rule.verdict == Rule::Verdict::kDrop)
        batch.add_rule(table, change.chain.name, nft::Rule().verdict(nft::jump(kNoteDropChain)));
      batch.add_rule(table, change.chain.name, kernel_rule(rule, change.chain.direction));
    }
  }
  for (const auto& change : changes.sets) {
    const nft::Set set = kernel_set(change.set);
    if (!change.removed.empty()) batch.delete_elements(table, set, kernel_elements(change.set, change.removed));
    if (!change.added.empty()) batch.add_elements(table, set, kernel_elements(change.set, change.added));
  }
  // What is gone refers to one another: first all lose their rules, then they go.
  for (const std::string& chain : changes.gone_chains) batch.flush_chain(table, chain);
  for (const std::string& chain : changes.gone_chains) batch.delete_chain(table, chain);
  for (const SetInfo& set : changes.gone_sets) batch.delete_set(table, set.name);
  for (const std::string& counter : changes.gone_counters) batch.delete_counter(table, counter);
}

/// The offline rules, which the watcher's thread restores, because the enforcer's waits for the API server meanwhile.
struct OfflineTable {
  std::mutex mutex;
  nft::Batch batch;  ///< Empty: there are none.

  void restore() {
    const std::lock_guard lock(mutex);
    auto socket = nft::Socket::open();
    if (!socket.ok() || socket->table(offline_table()).ok()) return;
    if (const Status restored = socket->commit(batch); !restored.ok())
      log::error("Could not restore the network policies of static pods", {{"error", restored}});
  }
};

class KernelTableImpl final : public KernelTable {
 public:
  KernelTableImpl(nft::Socket socket, linux::Netlink netlink, std::shared_ptr<nft::Journal> journal,
                  std::shared_ptr<OfflineTable> offline, std::unique_ptr<nft::Watcher> watcher)
      : socket_(std::move(socket)),
        netlink_(std::move(netlink)),
        journal_(std::move(journal)),
        offline_(std::move(offline)),
        watcher_(std::move(watcher)) {
    // What an earlier run knew holds until it is told of the pods again.
    if (const auto known = socket_.elements(table(), bridges_set().name); known.ok()) {
      for (const nft::Element& element : *known) bridges_.insert(element.key);
    }
  }

  Status replace(const Changes& everything) override {
    journal_->take_over(table());
    const nft::Batch batch = snapshot_of(table(), everything);
    TRY(socket_.commit(batch));
    journal_->save_snapshot(table(), batch);
    stands_ = true;
    return {};
  }

  Status apply(const Changes& changes) override {
    nft::Batch batch;
    add_changes(batch, table(), changes, false);
    return commit_change(batch);
  }

  void compact(const std::function<Changes()>& everything) override {
    if (journal_->needs_snapshot(table())) journal_->save_snapshot(table(), snapshot_of(table(), everything()));
  }

  Status guard_link(const std::vector<Address>& pod) override {
    TRY_ASSIGN(const std::string bridge, bridge_to(pod));
    if (bridge.empty() || bridges_.contains(bridge)) return {};
    if (stands_) {
      nft::Batch batch;
      batch.add_element(table(), bridges_set(), {.key = bridge});
      // A table that somebody else has removed is about to be made anew, with this.
      if (Status status = commit_change(batch); !status.ok() && !status.is(Reason::kNotFound)) return status;
    }
    bridges_.insert(bridge);
    return {};
  }

  Status remove() override {
    stands_ = false;
    journal_->forget(kTableName);
    return remove_table(socket_, table());
  }

  Status replace_offline(const Changes& everything) override {
    const std::lock_guard lock(offline_->mutex);
    offline_->batch = snapshot_of(offline_table(), everything);
    return socket_.commit(offline_->batch);
  }

  Status remove_offline() override {
    const std::lock_guard lock(offline_->mutex);
    offline_->batch.clear();
    return remove_table(socket_, offline_table());
  }

  bool isolates(const std::vector<Address>& pod) override {
    return std::ranges::any_of(pod, [&](const Address& address) {
      return std::ranges::any_of(std::array{Direction::kIngress, Direction::kEgress}, [&](Direction direction) {
        const std::string map = pods_map(direction, address.is_ipv6() ? Family::kIpv6 : Family::kIpv4);
        return std::ranges::count(socket_.elements(table(), map).value_or({}), bytes_of(address), &nft::Element::key) >
               0;
      });
    });
  }

 private:
  nft::Batch snapshot_of(const nft::Table& table, const Changes& everything) const {
    nft::Batch batch;
    batch.destroy_table(table);
    batch.add_table(table);
    batch.add_set(table, bridges_set());
    for (const std::string& bridge : bridges_) batch.add_element(table, bridges_set(), {.key = bridge});
    add_note_drop_chain(batch, table);
    add_changes(batch, table, everything, true);
    return batch;
  }

  Status commit_change(const nft::Batch& batch) {
    TRY(socket_.commit(batch));
    journal_->save_change(table(), batch);
    return {};
  }

  /// Its name as the kernel compares it; empty where pods are not on a bridge.
  Result<std::string> bridge_to(const std::vector<Address>& pod) {
    TRY_ASSIGN(const auto links, netlink_.links());
    for (const Address& address : pod) {
      const auto route = netlink_.route_to(address);
      if (!route.ok() || !route->gateway.empty()) continue;
      for (const linux::Link& link : links) {
        if (link.index == route->link && link.kind == "bridge") return nft::interface_bytes(link.name);
      }
    }
    return std::string();
  }

  nft::Socket socket_;
  linux::Netlink netlink_;
  std::set<std::string> bridges_;
  bool stands_ = false;
  const std::shared_ptr<nft::Journal> journal_;
  const std::shared_ptr<OfflineTable> offline_;
  const std::unique_ptr<nft::Watcher> watcher_;
};

}  // namespace

Result<std::unique_ptr<KernelTable>> KernelTable::open(std::function<void()> on_lost,
                                                       std::shared_ptr<nft::Journal> journal) {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  const auto offline = std::make_shared<OfflineTable>();
  const auto on_change = [journal, offline, on_lost = std::move(on_lost)](const auto& events,
                                                                          const std::stop_token& /*stop*/) {
    journal->restore();
    if (nft::has_deletion(events, table().name)) on_lost();
    if (nft::has_deletion(events, kOfflineTableName)) offline->restore();
  };
  TRY_ASSIGN(auto watcher, nft::Watcher::start("policy-nft", socket.port_id(), on_change));
  return std::unique_ptr<KernelTable>(std::make_unique<KernelTableImpl>(
      std::move(socket), std::move(netlink), std::move(journal), offline, std::move(watcher)));
}

Result<std::vector<PolicyCount>> policy_counts() {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  if (Status there = socket.table(table()).status(); !there.ok()) {
    if (there.is(Reason::kNotFound)) return std::vector<PolicyCount>();
    return there;
  }
  TRY_ASSIGN(const auto counters, socket.counters(table()));
  std::map<std::array<std::string, 3>, PolicyCount> counts;
  for (const auto& counter : counters) {
    const CounterName parts = parse_counter_name(counter.name);
    PolicyCount& count = counts[{parts.ns, parts.policy, name_of(parts.direction)}];
    count.ns = parts.ns;
    count.name = parts.policy;
    count.direction = parts.direction;
    (parts.allowed ? count.allowed : count.denied) = counter.packets;
  }
  std::vector<PolicyCount> out;
  for (auto& [key, count] : counts) out.push_back(std::move(count));
  return out;
}

Status remove_kernel_table() {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  TRY(remove_table(socket, offline_table()));
  return remove_table(socket, table());
}

}  // namespace trireme::policy
