#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ip_address.h"
#include "base/status.h"

/// How Go's crypto/x509 matches a certificate's names against a host and against name constraints. The subject's
/// common name never counts. Failures are Unauthorized.
namespace trireme::net {

/// Subject alternative names, or the subtrees of a name constraint.
struct GeneralNames {
  std::vector<std::string> dns;
  std::vector<std::string> emails;
  std::vector<std::string> uris;    ///< A constraint holds domains here.
  std::vector<IpPrefix> addresses;  ///< An alternative name has the full length.

  size_t size() const { return dns.size() + emails.size() + uris.size() + addresses.size(); }
};

struct NameConstraints {
  GeneralNames permitted;  ///< A kind of name without an entry is not restricted.
  GeneralNames excluded;
};

/// Whether `name` is empty or consists of non-empty labels of printable ASCII.
bool is_domain(std::string_view name);

/// Checks that one of `names` is for `host`, a DNS name or an IP address.
Status check_host_name(const GeneralNames& names, std::string_view host);

/// Checks that an authority with `constraints` may certify all of `names`.
Status check_name_constraints(const GeneralNames& names, const NameConstraints& constraints);

}  // namespace trireme::net
