#include "settings/parsers.h"

#include <fmt/format.h>
#include <net/if.h>

#include <algorithm>

#include "api/names.h"
#include "base/quantity.h"
#include "base/text.h"
#include "config/data_folder.h"

namespace trireme::settings {
namespace {

/// By BuiltIn: the name, and k3s's.
constexpr std::pair<std::string_view, std::string_view> kBuiltInNames[] = {{"console", "console"},
                                                                           {"dns", "coredns"},
                                                                           {"ingress", "traefik"},
                                                                           {"load-balancer", "servicelb"},
                                                                           {"local-path", "local-storage"},
                                                                           {"metrics", "metrics-server"},
                                                                           {"network-policy", "network-policy"},
                                                                           {"overlay", "flannel"},
                                                                           {"proxy", "kube-proxy"}};

bool is_one_of_each_family(const std::vector<IpAddress>& addresses) {
  return addresses.size() == 1 || (addresses.size() == 2 && addresses[0].is_ipv6() != addresses[1].is_ipv6());
}

}  // namespace

bool runs(BuiltIn part, const std::vector<std::string>& disabled) {
  const auto& [name, alias] = kBuiltInNames[static_cast<size_t>(part)];
  return std::ranges::count(disabled, name) + std::ranges::count(disabled, alias) == 0;
}

Status check_built_ins(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (std::ranges::any_of(kBuiltInNames, [&](const auto& each) { return name == each.first || name == each.second; }))
      continue;
    std::vector<std::string_view> known;
    for (const auto& each : kBuiltInNames) known.push_back(each.first);
    return Status::bad_request(fmt::format("\"{}\" is not one of {}", name, join_texts(known, ", ")));
  }
  return {};
}

Status check_data_dir(const std::string& path) {
  return config::DataFolder::at(path).data_dir == "/" ? Status::bad_request("/ cannot be the data folder") : Status();
}

Status check_port(int port) {
  return port >= 0 && port <= 65535 ? Status() : Status::bad_request(fmt::format("{} is not a port number", port));
}

Status check_at_least_one(int number) { return number >= 1 ? Status() : Status::bad_request("at least 1"); }

Status check_address(const std::string& text) {
  return IpAddress::parse(text) ? Status() : Status::bad_request(fmt::format("\"{}\" is not an IP address", text));
}

Status check_interface(const std::string& text) {
  if (IpAddress::parse(text) || (text.size() < IFNAMSIZ && text.find_first_of("/ \t\n") == std::string::npos))
    return {};
  return Status::bad_request(fmt::format("\"{}\" is neither an IP address nor the name of an interface", text));
}

Status check_host(const std::string& text) {
  // Names with underscores are not valid for hosts, but resolvers accept them.
  if (IpAddress::parse(text) || api::is_dns1123_subdomain(replace_all(lowered(text), "_", "a"))) return {};
  return Status::bad_request(fmt::format("\"{}\" is neither an IP address nor a host name", text));
}

Status check_network(const std::string& text) {
  if (IpPrefix::parse(text) || IpAddress::parse(text)) return {};
  return Status::bad_request(fmt::format("\"{}\" is not a CIDR range (example: 10.0.0.0/8)", text));
}

Result<std::vector<std::string>> parse_node_addresses(const std::string& text) {
  std::vector<std::string> texts;
  std::vector<IpAddress> addresses;
  for (const std::string_view part : split_list(text)) {
    TRY(check_address(texts.emplace_back(part)));
    addresses.push_back(IpAddress::parse(part).value_or(IpAddress()));
  }
  if (!is_one_of_each_family(addresses)) return Status::bad_request("one address, or one of each family");
  return texts;
}

Result<std::vector<IpPrefix>> parse_ranges(const std::string& text, std::string_view example) {
  std::vector<IpPrefix> ranges;
  std::vector<IpAddress> addresses;
  for (const std::string_view part : split_list(text)) {
    const auto range = IpPrefix::parse(part);
    if (!range || range->masked() != *range || range->length < 8 || range->length > range->address.bits() - 2)
      return Status::bad_request(fmt::format("\"{}\" is not a CIDR range (example: {})", part, example));
    ranges.push_back(*range);
    addresses.push_back(range->address);
  }
  if (is_one_of_each_family(addresses)) return ranges;
  return Status::bad_request(fmt::format("\"{}\" is not one range, or one of each family", text));
}

Result<std::string> parse_reserved_port(const std::string& text) {
  const auto parts = split(text, '/');
  const std::string_view protocol = parts.size() == 2 ? parts[1] : "TCP";
  const bool is_number = !parts[0].empty() && parts[0].size() <= 5 && std::ranges::all_of(parts[0], is_digit);
  if (!is_number || parts.size() > 2 || (protocol != "TCP" && protocol != "UDP" && protocol != "SCTP"))
    return Status::bad_request(fmt::format("\"{}\" is not a port such as 8080 or 53/UDP", text));
  return fmt::format("{}/{}", parts[0], protocol);
}

Result<std::pair<std::string, std::string>> parse_mirror(const std::string& text) {
  const size_t equals = text.find('=');
  const bool valid = equals != std::string::npos && equals > 0 && text.find("://", equals) != std::string::npos &&
                     text.find('/') > equals;
  if (!valid) return Status::bad_request(fmt::format("\"{}\" is not HOST=URL", text));
  return std::pair(text.substr(0, equals), text.substr(equals + 1));
}

Result<std::optional<int64_t>> parse_quota(const std::string& text) {
  if (text.empty()) return std::optional<int64_t>();
  constexpr int64_t kSmallest = 1'000'000;
  constexpr int64_t kLargest = int64_t{1} << 60;
  const auto size = Quantity::parse(text);
  if (size.ok() && (size->is_zero() || size->value() >= kSmallest))
    return std::optional(std::min<int64_t>(size->value(), kLargest));
  return Status::bad_request(fmt::format("\"{}\" is not 0 or a size of at least 1M (example: 4Gi)", text));
}

}  // namespace trireme::settings
