#include "api/legacy_ip.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/status_convert.h"
#include "base/text.h"

namespace trireme::api {
namespace {

constexpr int kMappedPrefix = 96;

std::string_view without_leading_zeros(std::string_view digits) {
  while (digits.size() > 1 && digits.front() == '0') digits.remove_prefix(1);
  return digits;
}

/// The text with each group of digits in its shortest form.
std::string shortest_groups(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of(".:/"), text.size());
    out += without_leading_zeros(text.substr(0, end));
    out += text.substr(end, 1);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out;
}

bool is_mapped(const IpAddress& address) {
  static const IpPrefix kMapped = *IpPrefix::parse("::ffff:0:0/96");
  return kMapped.contains(address);
}

IpAddress unmapped(const IpAddress& address) {
  return is_mapped(address) ? IpAddress::from_bytes(address.bytes.data() + kMappedPrefix / 8, 4) : address;
}

/// Whether only the legacy parser accepts the CIDR range.
bool has_leading_zeros(std::string_view cidr) {
  const size_t slash = cidr.find('/');
  const std::string_view length = cidr.substr(slash + 1);
  return !IpAddress::parse(cidr.substr(0, slash)) || without_leading_zeros(length) != length;
}

bool is_mapped_text(std::string_view text) {
  const auto address = IpAddress::parse(text.substr(0, text.find('/')));
  return address && is_mapped(*address);
}

std::string non_standard(std::string_view what, std::string_view text, const std::string& standard) {
  return fmt::format("non-standard {} {} will be considered invalid in a future Kubernetes release: use {}", what,
                     go_quote(text), go_quote(standard));
}

std::string non_canonical(std::string_view what, std::string_view text, const std::string& canonical) {
  return fmt::format("IPv6 {} {} should be in RFC 5952 canonical format ({})", what, go_quote(text),
                     go_quote(canonical));
}

std::vector<std::string> canonical_form_problems(std::string_view text, const std::string& canonical) {
  if (text == canonical) return {};
  return {fmt::format("must be in canonical form ({})", go_quote(canonical))};
}

}  // namespace

std::optional<IpAddress> parse_legacy_ip(std::string_view text) {
  if (!is_ip(text)) return std::nullopt;
  const auto address = IpAddress::parse(shortest_groups(text));
  return address ? std::optional(unmapped(*address)) : std::nullopt;
}

std::optional<IpPrefix> parse_legacy_cidr(std::string_view text) {
  if (!check_cidr(text).empty()) return std::nullopt;
  auto prefix = IpPrefix::parse(shortest_groups(text));
  if (!prefix || !is_mapped(prefix->address) || prefix->length < kMappedPrefix) return prefix;
  return IpPrefix{unmapped(prefix->address), static_cast<uint8_t>(prefix->length - kMappedPrefix)};
}

std::vector<std::string> ip_warnings(std::string_view text) {
  const auto address = parse_legacy_ip(text);
  if (!address || address->to_string() == text) return {};
  if (!IpAddress::parse(text) || is_mapped_text(text)) return {non_standard("IP address", text, address->to_string())};
  return {non_canonical("address", text, address->to_string())};
}

std::vector<std::string> cidr_warnings(std::string_view text) {
  const auto prefix = parse_legacy_cidr(text);
  if (!prefix) return {};
  std::vector<std::string> warnings;
  const std::string network = prefix->masked().to_string();
  if (prefix->masked() != *prefix) {
    warnings.push_back(fmt::format("CIDR value {} is ambiguous in this context (should be {} or {}?)", go_quote(text),
                                   go_quote(network), go_quote(IpPrefix::host(prefix->address).to_string())));
  }
  if (has_leading_zeros(text) || is_mapped_text(text)) warnings.push_back(non_standard("CIDR value", text, network));
  if (warnings.empty() && network != text) warnings.push_back(non_canonical("CIDR value", text, network));
  return warnings;
}

std::vector<std::string> ambiguous_ip_problems(std::string_view text) {
  if (!parse_legacy_ip(text)) return {"must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"};
  if (!IpAddress::parse(text)) return {"must not have leading 0s"};
  if (is_mapped_text(text)) return {"must not be an IPv4-mapped IPv6 address"};
  return {};
}

std::vector<std::string> ambiguous_cidr_problems(std::string_view text) {
  const auto prefix = parse_legacy_cidr(text);
  if (!prefix) return {"must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"};
  if (has_leading_zeros(text)) return {"must not have leading 0s in IP or prefix length"};
  if (is_mapped_text(text)) return {"must not have an IPv4-mapped IPv6 address"};
  if (prefix->masked() != *prefix) return {"must not have bits set beyond the prefix length"};
  return {};
}

std::vector<std::string> strict_ip_problems(std::string_view text) {
  if (auto problems = ambiguous_ip_problems(text); !problems.empty()) return problems;
  return canonical_form_problems(text, parse_legacy_ip(text)->to_string());
}

std::vector<std::string> strict_cidr_problems(std::string_view text) {
  if (auto problems = ambiguous_cidr_problems(text); !problems.empty()) return problems;
  return canonical_form_problems(text, parse_legacy_cidr(text)->to_string());
}

}  // namespace trireme::api
