#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ip_address.h"
#include "base/result.h"

/// The types of single settings. Each failure is BadRequest, and its caller names the flag.
namespace trireme::settings {

/// The add-ons that Trireme has built in, each of which --disable switches off.
enum class BuiltIn : uint8_t {
  kConsole,
  kDns,
  kIngress,
  kLoadBalancer,
  kLocalPath,
  kMetrics,
  kNetworkPolicy,
  kOverlay,
  kProxy
};
/// `disabled` has Trireme's names, or k3s's.
bool runs(BuiltIn part, const std::vector<std::string>& disabled);
Status check_built_ins(const std::vector<std::string>& names);

Status check_data_dir(const std::string& path);
Status check_port(int port);
Status check_at_least_one(int number);
Status check_address(const std::string& text);
/// Accepts an address, or a name that the kernel allows for a network interface.
Status check_interface(const std::string& text);
/// An address, or a host's name in any case.
Status check_host(const std::string& text);
/// An address, or a CIDR range.
Status check_network(const std::string& text);
/// One address, or one of each family with a comma between them.
Result<std::vector<std::string>> parse_node_addresses(const std::string& text);
/// One range, or one of each family with a comma between them.
Result<std::vector<IpPrefix>> parse_ranges(const std::string& text, std::string_view example);

/// "8080/TCP" of "8080", and "53/UDP".
Result<std::string> parse_reserved_port(const std::string& text);
/// Image host and URL of "docker.io=http://127.0.0.1:5000".
Result<std::pair<std::string, std::string>> parse_mirror(const std::string& text);
/// Bytes; nothing for an empty text.
Result<std::optional<int64_t>> parse_quota(const std::string& text);

}  // namespace trireme::settings
