#include "node/firewall.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"
#include "linux/nft.h"

namespace trireme::node {
namespace {

namespace nft = linux::nft;

/// Other programs' chains that may drop such packets of one family.
struct HostFilters {
  bool has_firewalld = false;
  bool has_ufw = false;
  bool has_iptables = false;
  std::vector<std::string> input_chains;  ///< "inet filter input"
  std::vector<std::string> forward_chains;
};

HostFilters find_host_filters(bool ipv6, Blocked blocked) {
  const nft::Hook suspect = blocked == Blocked::kInput ? nft::Hook::kInput : nft::Hook::kForward;
  HostFilters found;
  const auto legacy = linux::read_file(ipv6 ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names");
  found.has_iptables = legacy.ok() && legacy->contains("filter");
  auto socket = nft::Socket::open();
  if (!socket.ok()) return found;
  for (const nft::ListedTable& listed : socket->tables().value_or({})) {
    const nft::Table& table = listed.table;
    const bool is_inet = table.family == nft::Family::kInet;
    if (table.name.starts_with("trireme") ||
        (!is_inet && table.family != (ipv6 ? nft::Family::kIp6 : nft::Family::kIp)))
      continue;
    found.has_firewalld |= table.name == "firewalld";
    for (const nft::Chain& chain : socket->chains(table).value_or({})) {
      found.has_ufw |= chain.name.starts_with("ufw") && !socket->rules(table, chain.name).value_or({}).empty();
      const bool drops = chain.drop_by_default && chain.hook == nft::Hook::kForward;
      const bool may_drop = chain.hook == suspect && chain.type == "filter" &&
                            (chain.drop_by_default || !socket->rules(table, chain.name).value_or({}).empty());
      if (!is_inet && table.name == "filter" && (chain.name == "INPUT" || chain.name == "FORWARD")) {
        found.has_iptables |= may_drop;
      } else if (drops || may_drop) {
        (chain.hook == nft::Hook::kInput ? found.input_chains : found.forward_chains)
            .push_back(fmt::format("{} {} {}",
                                   is_inet ? "inet"
                                   : ipv6  ? "ip6"
                                           : "ip",
                                   table.name, chain.name));
      }
    }
  }
  return found;
}

}  // namespace

std::string command_to_admit_pods(const std::vector<IpPrefix>& pod_ranges, Blocked blocked) {
  std::vector<std::string> commands;
  bool reloads = false;
  for (const IpPrefix& range : pod_ranges) {
    const bool ipv6 = range.address.is_ipv6();
    const std::string pods = range.to_string();
    const HostFilters filters = find_host_filters(ipv6, blocked);
    reloads |= filters.has_firewalld;
    if (filters.has_firewalld) {
      commands.push_back("firewall-cmd --permanent --zone=trusted --add-source=" + pods);
      continue;
    }
    const char* iptables = ipv6 ? "ip6tables" : "iptables";
    if (filters.has_ufw && blocked == Blocked::kInput) {
      commands.push_back("ufw allow from " + pods);
    } else if (filters.has_ufw) {
      commands.push_back(fmt::format("ufw route allow from {0} && ufw route allow to {0}", pods));
    } else if (filters.has_iptables && blocked == Blocked::kInput) {
      commands.push_back(fmt::format("{} -I INPUT -s {} -j ACCEPT", iptables, pods));
    } else if (filters.has_iptables) {
      commands.push_back(
          fmt::format("{0} -I FORWARD -s {1} -j ACCEPT && {0} -I FORWARD -d {1} -j ACCEPT", iptables, pods));
    }
    const auto accept = [&](const std::string& chain, std::string_view field) {
      commands.push_back(fmt::format("nft insert rule {} {} {} {} accept", chain, ipv6 ? "ip6" : "ip", field, pods));
    };
    for (const std::string& chain : filters.input_chains) accept(chain, "saddr");
    for (const std::string& chain : filters.forward_chains) {
      accept(chain, "saddr");
      accept(chain, "daddr");
    }
  }
  if (reloads) commands.emplace_back("firewall-cmd --reload");
  return join_texts(commands, " && ");
}

}  // namespace trireme::node
