#include "node/firewall.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"
#include "linux/nft.h"

namespace trireme::node {
namespace {

namespace nft = linux::nft;

/// Other programs' chains for packets of one family that are addressed to this machine.
struct InputFilters {
  bool has_firewalld = false;
  bool has_ufw = false;
  bool has_iptables = false;
  std::vector<std::string> chains;  ///< "inet filter input"
};

InputFilters find_input_filters(bool ipv6) {
  InputFilters found;
  const auto legacy = linux::read_file(ipv6 ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names");
  found.has_iptables = legacy.ok() && legacy->find("filter") != std::string::npos;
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
      if (chain.hook != nft::Hook::kInput || chain.type != "filter") continue;
      if (!chain.drop_by_default && socket->rules(table, chain.name).value_or({}).empty()) continue;
      if (!is_inet && table.name == "filter" && chain.name == "INPUT") {
        found.has_iptables = true;
      } else {
        found.chains.push_back(fmt::format("{} {} {}", is_inet ? "inet" : ipv6 ? "ip6" : "ip", table.name, chain.name));
      }
    }
  }
  return found;
}

}  // namespace

std::string command_to_admit_pods(const std::vector<IpPrefix>& pod_ranges) {
  std::vector<std::string> commands;
  bool reloads = false;
  for (const IpPrefix& range : pod_ranges) {
    const bool ipv6 = range.address.is_ipv6();
    const std::string pods = range.to_string();
    const InputFilters filters = find_input_filters(ipv6);
    reloads |= filters.has_firewalld;
    if (filters.has_firewalld) {
      commands.push_back("firewall-cmd --permanent --zone=trusted --add-source=" + pods);
      continue;
    }
    if (filters.has_ufw) {
      commands.push_back("ufw allow from " + pods);
    } else if (filters.has_iptables) {
      commands.push_back(fmt::format("{} -I INPUT -s {} -j ACCEPT", ipv6 ? "ip6tables" : "iptables", pods));
    }
    for (const std::string& chain : filters.chains)
      commands.push_back(fmt::format("nft insert rule {} {} saddr {} accept", chain, ipv6 ? "ip6" : "ip", pods));
  }
  if (reloads) commands.emplace_back("firewall-cmd --reload");
  return join_texts(commands, " && ");
}

}  // namespace trireme::node
