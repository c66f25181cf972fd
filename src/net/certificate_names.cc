#include "net/certificate_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text.h"

namespace trireme::net {
namespace {

constexpr size_t kMostNamesInMessage = 20;
constexpr size_t kMostNameComparisons = 250'000;

/// ".b.c" of "a.b.c"; empty for a single label.
std::string_view parent_domain(std::string_view name) { return name.substr(std::min(name.find('.'), name.size())); }

/// Both arguments are in lower case. Only a well-formed host may end with a dot or match a wildcard.
bool matches_host(std::string_view pattern, std::string_view host) {
  const std::string_view relative = host.substr(0, host.size() - (host.ends_with('.') ? 1 : 0));
  if (relative.empty()) return false;
  if (pattern == host) return true;
  const bool is_well_formed = std::ranges::all_of(split(relative, '.'), [](std::string_view label) {
    return !label.empty() && label.front() != '-' &&
           label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string_view::npos;
  });
  if (!is_well_formed) return false;
  return pattern.starts_with("*.") ? parent_domain(pattern) == parent_domain(relative) : pattern == relative;
}

/// 10.0.0.1 for ::ffff:10.0.0.1, and any other address as it is.
IpAddress unmapped(const IpAddress& address) {
  static const IpPrefix kMapped = *IpPrefix::parse("::ffff:0:0/96");
  return kMapped.contains(address) ? IpAddress::from_bytes(&address.bytes[12], 4) : address;
}

/// A subtree with a leading dot holds only the names below it.
bool in_domain(std::string_view name, std::string_view subtree) {
  if (subtree.empty()) return true;
  if (name.size() < subtree.size()) return false;
  const size_t start = name.size() - subtree.size();
  return same_ignoring_case(name.substr(start), subtree) && (start == 0 || subtree[0] == '.' || name[start - 1] == '.');
}

/// Also true for a wildcard that stands for some name of the subtree.
bool overlaps_domain(std::string_view name, std::string_view subtree) {
  return in_domain(name, subtree) ||
         (name.starts_with("*.") && same_ignoring_case(parent_domain(name), parent_domain(subtree)));
}

/// A subtree is one mailbox or a domain.
bool in_mail_subtree(std::string_view mailbox, std::string_view subtree) {
  const size_t domain = mailbox.find('@') + 1;
  if (!subtree.contains('@')) return in_domain(mailbox.substr(domain), subtree);
  return subtree.starts_with(mailbox.substr(0, domain)) && same_ignoring_case(mailbox, subtree);
}

/// Quoted and escaped mailboxes do not count, because each has several spellings.
bool is_plain_mailbox(std::string_view mailbox) {
  const std::vector<std::string_view> parts = split(mailbox, '@');
  return parts.size() == 2 && !parts[0].empty() && is_domain(parts[0]) && is_domain(parts[1]) &&
         parts[0].find_first_of("\"\\(),:;<>[]") == std::string_view::npos;
}

/// Nothing if the URI has no host, or if its host is an address.
std::optional<std::string_view> domain_of_uri(std::string_view uri) {
  const size_t scheme_end = uri.find_first_of(":/?#");
  if (scheme_end == std::string_view::npos || !uri.substr(scheme_end).starts_with("://")) return std::nullopt;
  std::string_view host = uri.substr(scheme_end + 3);
  host = host.substr(0, host.find_first_of("/?#"));
  if (const size_t at = host.rfind('@'); at != std::string_view::npos) host.remove_prefix(at + 1);
  host = host.substr(0, host.rfind(':'));
  if (host.empty() || host.find_first_of("[:%") != std::string_view::npos || IpAddress::parse(host) || !is_domain(host))
    return std::nullopt;
  return host;
}

}  // namespace

bool is_domain(std::string_view name) {
  return !name.starts_with('.') && !name.ends_with('.') && !name.contains("..") &&
         std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
}

Status check_host_name(const GeneralNames& names, std::string_view host) {
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  const auto address = IpAddress::parse(has_brackets ? host.substr(1, host.size() - 2) : host);
  std::vector<std::string> others;
  if (address) {
    for (const IpPrefix& each : names.addresses) {
      if (unmapped(each.address) == unmapped(*address)) return {};
      others.push_back(each.address.to_string());
    }
  } else {
    for (const std::string& each : names.dns) {
      if (matches_host(lowered(each), lowered(host))) return {};
      others.push_back(each);
    }
  }
  if (others.empty()) {
    return Status::unauthorized(
        fmt::format("x509: certificate is not valid for {}, because it has no {} SANs", host, address ? "IP" : "DNS"));
  }
  if (others.size() > kMostNamesInMessage) others = {fmt::format("{} other names", others.size())};
  return Status::unauthorized(fmt::format("x509: certificate is valid for {}, not {}", join_texts(others, ", "), host));
}

Status check_name_constraints(const GeneralNames& names, const NameConstraints& constraints) {
  if (names.size() * (constraints.permitted.size() + constraints.excluded.size()) > kMostNameComparisons)
    return Status::unauthorized("x509: too many names and name constraints");
  const auto allows = [&](auto kind, const auto& name, auto is_inside, auto overlaps) {
    const auto& permitted = constraints.permitted.*kind;
    return (permitted.empty() ||
            std::ranges::any_of(permitted, [&](const auto& tree) { return is_inside(name, tree); })) &&
           std::ranges::none_of(constraints.excluded.*kind, [&](const auto& tree) { return overlaps(name, tree); });
  };
  const auto refused = [](const std::string& name) {
    return Status::unauthorized("x509: the name constraints of a CA do not allow " + name);
  };
  for (const std::string& name : names.dns) {
    if (!is_domain(name) || !allows(&GeneralNames::dns, name, in_domain, overlaps_domain)) return refused(name);
  }
  for (const std::string& name : names.emails) {
    if (!is_plain_mailbox(name) || !allows(&GeneralNames::emails, name, in_mail_subtree, in_mail_subtree))
      return refused(name);
  }
  for (const std::string& name : names.uris) {
    if (constraints.permitted.uris.empty() && constraints.excluded.uris.empty()) break;
    const auto domain = domain_of_uri(name);
    if (!domain || !allows(&GeneralNames::uris, *domain, in_domain, overlaps_domain)) return refused(name);
  }
  const auto in_range = [](const IpAddress& address, const IpPrefix& range) { return range.contains(address); };
  for (const IpPrefix& name : names.addresses) {
    // A mapped address is valid for the IPv4 host, so the constraints of IPv4 apply.
    if (!allows(&GeneralNames::addresses, unmapped(name.address), in_range, in_range))
      return refused(name.address.to_string());
  }
  return {};
}

}  // namespace trireme::net
