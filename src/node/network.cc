#include "node/network.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <iomanip>
#include <set>
#include <sstream>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "base/word_list.h"
#include "host/programs.h"
#include "linux/bridge_filter.h"
#include "linux/file.h"
#include "linux/nat_tables.h"
#include "linux/netlink_client.h"
#include "linux/process.h"
#include "linux/route.h"

namespace trireme::node {
namespace {

/// A switch of the kernel's, and the file that remembers how it was.
struct Forwarding {
  bool ipv6;
  const char* sysctl;
  const char* remembered;
};
constexpr Forwarding kForwarding[] = {
    {false, "/proc/sys/net/ipv4/ip_forward", "/ip_forward.before"},
    {true, "/proc/sys/net/ipv6/conf/all/forwarding", "/ip6_forward.before"},
};

bool is_needed(const Forwarding& forwarding, const NodeNetworkOptions& options) {
  return std::ranges::any_of(options.networks,
                             [&](const std::string& network) { return (network.contains(':')) == forwarding.ipv6; });
}

/// In the network's folder: a line for each link whose accept_ra the node has raised from 1 to 2.
constexpr const char* kRaisedLinksFile = "/accept_ra.raised";

std::string ipv6_sysctl(std::string_view link, std::string_view name) {
  return fmt::format("/proc/sys/net/ipv6/conf/{}/{}", link, name);
}

bool has_ipv6_setting(std::string_view link, std::string_view name, std::string_view value) {
  return trimmed(linux::read_file(ipv6_sysctl(link, name)).value_or("")) == value;
}

Status set_accept_ra(std::string_view link, std::string_view value) {
  const Status written = linux::write_existing(ipv6_sysctl(link, "accept_ra"), value);
  return written.is(Reason::kNotFound) ? Status() : written;  // The link was deleted meanwhile.
}

/// When forwarding begins, the kernel deletes the routes of router advertisements, except on links with accept_ra=2.
/// The links of pods and the default for new links are skipped, because a pod must not become the host's router.
Status keep_router_advertisements(const NodeNetworkOptions& options) {
  const std::string file = options.folder + kRaisedLinksFile;
  std::string raised = linux::read_file(file).value_or("");
  for (const std::string& link : linux::list_dir("/proc/sys/net/ipv6/conf")) {
    if (is_among("all default lo", link) || link == options.bridge || link.starts_with("veth")) continue;
    if (!has_ipv6_setting(link, "accept_ra", "1") || !has_ipv6_setting(link, "forwarding", "0")) continue;
    if (std::ranges::count(split(raised, '\n'), link) == 0) raised += link + "\n";
    TRY(linux::update_file(file, raised, 0644));
    TRY(set_accept_ra(link, "2\n"));
  }
  return {};
}

Status restore_accept_ra(const NodeNetworkOptions& options) {
  const std::string raised = linux::read_file(options.folder + kRaisedLinksFile).value_or("");
  for (const std::string_view link : split_list(raised, '\n')) {
    if (has_ipv6_setting(link, "accept_ra", "2")) TRY(set_accept_ra(link, "1\n"));
  }
  return {};
}

Status enable_forwarding(const Forwarding& forwarding, const NodeNetworkOptions& options) {
  if (forwarding.ipv6) TRY(keep_router_advertisements(options));
  return linux::write_existing(forwarding.sysctl, "1\n");
}

/// The words of every line of iptables' nat table; none where there is no iptables.
Result<std::vector<std::vector<std::string>>> nat_rules() {
  auto text = linux::run_program({"iptables", "-w", "-t", "nat", "-S"});
  std::vector<std::vector<std::string>> rules;
  if (!text.ok()) return text.status().is(Reason::kNotFound) ? rules : Result<decltype(rules)>(text.status());
  std::istringstream lines(*text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::vector<std::string> rule;
    for (std::string word; words >> std::quoted(word);) rule.push_back(word);
    if (rule.size() >= 2) rules.push_back(std::move(rule));
  }
  return rules;
}

/// Deletes rules, then the chains to which they led.
Status delete_rules(std::vector<std::vector<std::string>> rules, const std::vector<std::string>& chains) {
  const auto change = [](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"iptables", "-w", "-t", "nat"});
    return linux::run_program(arguments).status();
  };
  for (std::vector<std::string>& rule : rules) {
    rule[0] = "-D";
    TRY(change(rule));
  }
  for (const std::string& chain : chains) TRY(change({"-F", chain}));
  for (const std::string& chain : chains) TRY(change({"-X", chain}));
  return {};
}

/// The portmap plugin leaves its chains behind when the last port is gone. Other users of it keep theirs: the chains go
/// only when no pod's port is in them.
Status remove_idle_portmap_chains() {
  constexpr std::string_view kPortChain = "CNI-HOSTPORT-DNAT";
  // An iptables that does not work has written no such chains.
  const auto rules = nat_rules().value_or({});
  std::vector<std::vector<std::string>> jumps;
  std::vector<std::string> chains;
  for (const std::vector<std::string>& rule : rules) {
    if (rule[0] == "-N" && rule[1].starts_with("CNI-HOSTPORT-")) chains.push_back(rule[1]);
    if (rule[0] != "-A") continue;
    if (rule[1] == kPortChain) return {};
    if (!rule[1].starts_with("CNI-") && rule.back().starts_with("CNI-HOSTPORT-")) jumps.push_back(rule);
  }
  return delete_rules(std::move(jumps), chains);
}

/// Earlier releases had the bridge plugin masquerade each pod, with a rule that would hide its address from pods of
/// other nodes, and that the plugin no longer knows of when the pod goes.
Status remove_bridge_masquerading(const std::string& conflist) {
  const auto text = linux::read_file(conflist);
  if (!text.ok() || !text->contains("\"ipMasq\": true")) return {};
  TRY_ASSIGN(const auto rules, nat_rules());
  std::vector<std::vector<std::string>> jumps;
  std::vector<std::string> chains;
  for (const std::vector<std::string>& rule : rules) {
    const bool ours =
        rule[0] == "-A" && rule[1] == "POSTROUTING" && rule.back().starts_with("CNI-") &&
        std::ranges::any_of(rule, [](const std::string& word) { return word.starts_with("name: \"trireme\" id: "); });
    if (!ours) continue;
    jumps.push_back(rule);
    chains.push_back(rule.back());
  }
  return delete_rules(std::move(jumps), chains);
}

std::vector<std::string> unreachable_networks(const NodeNetworkOptions& options) {
  std::vector<std::string> networks = options.networks;
  for (const std::string& network : options.routed_elsewhere) std::erase(networks, network);
  return networks;
}

}  // namespace

Status set_up_node_network(const NodeNetworkOptions& options) {
  TRY(linux::make_dirs(options.folder + "/conf"));
  TRY(linux::remember_nat_tables(options.folder + "/nat_tables.before"));
  TRY(linux::remember_bridge_filter(options.folder + "/bridge_filter.before"));
  TRY(remove_bridge_masquerading(options.folder + "/conf/10-trireme.conflist"));
  for (const Forwarding& each : kForwarding) {
    if (!is_needed(each, options)) continue;
    const std::string remembered = options.folder + each.remembered;
    if (!linux::exists(remembered)) {
      TRY_ASSIGN(const std::string before, linux::read_file(each.sysctl));
      TRY(linux::replace_file(remembered, before, 0644));
    }
    TRY(enable_forwarding(each, options));
  }
  for (const std::string& network : options.routed_elsewhere) TRY(linux::remove_unreachable_route(network));
  for (const std::string& network : unreachable_networks(options)) TRY(linux::add_unreachable_route(network));
  return {};
}

Status restore_forwarding(const NodeNetworkOptions& options) {
  for (const Forwarding& each : kForwarding) {
    if (!is_needed(each, options) || !linux::read_file(each.sysctl).value_or("").starts_with('0')) continue;
    log::warning("Another program has switched forwarding off; switching it on again", {{"sysctl", each.sysctl}});
    TRY(enable_forwarding(each, options));
  }
  return {};
}

Result<std::unique_ptr<linux::NetlinkMonitor>> keep_unreachable_routes(const NodeNetworkOptions& options) {
  return linux::NetlinkMonitor::start([networks = unreachable_networks(options)](const linux::NetlinkMessage& message) {
    const auto* route = std::get_if<linux::Route>(&message.object);
    const bool removed = route != nullptr && message.removed && route->type == linux::RouteType::kUnreachable;
    if (!removed && !std::holds_alternative<std::monostate>(message.object)) return;
    for (const std::string& network : networks) {
      if (const Status added = linux::add_unreachable_route(network); !added.ok()) {
        log::warning("Could not restore a route", {{"error", added}});
      }
    }
  });
}

Status remove_node_network(const NodeNetworkOptions& options) {
  TRY(linux::delete_link(options.bridge));
  TRY(remove_idle_portmap_chains());
  TRY(linux::remove_new_nat_tables(options.folder + "/nat_tables.before"));
  for (const std::string& network : options.networks) TRY(linux::remove_unreachable_route(network));
  for (const Forwarding& each : kForwarding) {
    const auto before = linux::read_file(options.folder + each.remembered);
    if (before.ok()) TRY(linux::write_existing(each.sysctl, *before));
  }
  TRY(restore_accept_ra(options));
  return linux::restore_bridge_filter(options.folder + "/bridge_filter.before");
}

Result<std::string> cni_program_folder(const std::string& given) {
  if (!given.empty()) return given;
  if (const auto shipped = host::shipped_folder_in_use()) return *shipped + "/cni";
  for (const char* folder : {"/usr/lib/cni", "/opt/cni/bin", "/usr/libexec/cni"}) {
    if (std::filesystem::exists(std::string(folder) + "/bridge")) return std::string(folder);
  }
  return Status::not_found("the CNI plugins are not installed; on Debian: apt-get install containernetworking-plugins");
}

Status check_pods_are_attached(const std::string& leases, Clock& clock, const std::stop_token& stop) {
  if (linux::list_dir(leases).empty()) return {};
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  // The plugin "bridge" names a link "veth" and eight digits. Docker's have seven.
  const auto detached = [&] {
    std::set<std::string> names;
    for (const linux::Link& link : netlink.links().value_or({})) {
      if (link.kind == "veth" && link.master == 0 && link.name.starts_with("veth") && link.name.size() == 12)
        names.insert(link.name);
    }
    return names;
  };
  // A new pod's link is without a bridge for a moment.
  const std::set<std::string> first = detached();
  if (first.empty() || !clock.sleep_for(std::chrono::seconds(2), stop)) return {};
  for (const std::string& name : detached()) {
    if (first.contains(name))
      return Status::unavailable(fmt::format("the link {} of a pod is not attached to the bridge", name));
  }
  return {};
}

}  // namespace trireme::node
