#include "dns/failed_lookups.h"

#include <netinet/in.h>

#include "base/ip_address.h"
#include "base/text.h"

namespace trireme::dns {
namespace {

/// "db.shop.svc"; `own` counts the labels before the cluster's domain.
bool names_service(const Name& name, int own, const Records& records) {
  return own == 3 && name.label(2) == "svc" && records.has_namespace(name.label(1));
}

/// "db-0.db.shop.svc". The first try for "example.com" or "web.other" from the namespace shop has that form, too.
bool names_member(const Name& name, int own, const Records& records) {
  if (own != 4 || name.label(3) != "svc" || !records.has_namespace(name.label(2)) ||
      records.find(name.label(1), name.label(0)) != nullptr)
    return false;
  const std::string_view member = name.label(0);
  const size_t ordinal = member.find_last_not_of("0123456789");
  return records.find(name.label(2), name.label(1)) != nullptr ||
         (ordinal != std::string_view::npos && ordinal + 1 < member.size() && member[ordinal] == '-');
}

/// "db.typo.svc.DOMAIN.DOMAIN" is a try for the full name of a Service. "db.typo.svc.DOMAIN" itself does not show that,
/// because it is also a try for any name with two labels.
bool repeats_unknown_namespace(const Name& name, const Name& domain, const Records& records) {
  if (name.labels != 3 + 2 * domain.labels || name.label(2) != "svc") return false;
  for (size_t i = 0; i < domain.labels; ++i) {
    if (name.label(3 + i) != domain.label(i)) return false;
  }
  return !records.has_namespace(name.label(1));
}

}  // namespace

FailedLookups::FailedLookups(std::shared_ptr<api::RecentFailures> failures, const Name& domain,
                             const std::vector<std::string>& searches, std::shared_ptr<Clock> clock)
    : failures_(std::move(failures)), domain_(domain), clock_(std::move(clock)) {
  for (const std::string& text : searches) {
    if (!parse_name(lowered(text), searches_.emplace_back())) searches_.pop_back();
  }
}

void FailedLookups::note(const sockaddr_storage& client, Bytes response, const Records* records) const {
  Name name;
  size_t end = kHeaderSize;
  if (!failures_ || !read_name(response, end, name) || end + 2 > response.size()) return;
  if (const uint16_t asked = get16(response, end); asked != type::kA && asked != type::kAaaa) return;
  name.lower();
  const int code = response[3] & 0xf;
  std::string_view reason = code == rcode::kNxDomain ? "NXDOMAIN" : code == rcode::kRefused ? "REFUSED" : "SERVFAIL";
  size_t repeated_domain = 0;
  if (name.within(domain_)) {
    const int own = name.labels - domain_.labels;
    // "db.shop.svc" may be the first try for "db". Only the next try, "db.svc", tells the reader so.
    if (own == 2 && name.label(1) == "svc") {
      reason = api::kSearchContinued;
    } else if (records == nullptr) {
      return;
    } else if (repeats_unknown_namespace(name, domain_, *records)) {
      repeated_domain = to_text(domain_).size();
    } else if (!names_service(name, own, *records) && !names_member(name, own, *records)) {
      return;
    }
  } else if (std::ranges::any_of(searches_, [&](const Name& search) { return name.within(search); })) {
    return;
  }
  const IpAddress address =
      client.ss_family == AF_INET6
          ? IpAddress::from_bytes(&reinterpret_cast<const sockaddr_in6*>(&client)->sin6_addr, sizeof(in6_addr))
          : IpAddress::from_bytes(&reinterpret_cast<const sockaddr_in*>(&client)->sin_addr, sizeof(in_addr));
  std::string target = to_text(name);
  target.resize(target.size() - repeated_domain);
  failures_->note(address.to_string(), target, reason, api::Time(clock_->now()).unix_seconds());
}

}  // namespace trireme::dns
