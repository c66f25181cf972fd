#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ip_address.h"

/// Addresses in the forms that older fields of the API accept, and upstream's messages about these forms (KEP-4858).
namespace trireme::api {

/// Accepts leading zeros, and reads an IPv4-mapped IPv6 address as the IPv4 address.
std::optional<IpAddress> parse_legacy_ip(std::string_view text);
/// The same for "ADDRESS/LENGTH". Bits behind the prefix are kept.
std::optional<IpPrefix> parse_legacy_cidr(std::string_view text);

/// Warnings for an accepted address that is not in its standard form; none for a text that is no address.
std::vector<std::string> ip_warnings(std::string_view text);
std::vector<std::string> cidr_warnings(std::string_view text);

/// Errors for forms that programs read in different ways. From 1.36 on the older fields refuse these.
std::vector<std::string> ambiguous_ip_problems(std::string_view text);
std::vector<std::string> ambiguous_cidr_problems(std::string_view text);

/// Errors for the fields of newer kinds, which accept the standard form only.
std::vector<std::string> strict_ip_problems(std::string_view text);
std::vector<std::string> strict_cidr_problems(std::string_view text);

}  // namespace trireme::api
