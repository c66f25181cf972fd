#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::net {

/// An absolute http or https URL, without a fragment (RFC 3986). Path and query stay percent-encoded.
struct Url {
  std::string scheme;     ///< In lower case.
  std::string authority;  ///< "host", "host:port" or "[::1]:port".
  std::string path = "/";
  std::string query = {};  ///< With its '?', or empty.

  /// Escapes spaces, control characters and non-ASCII bytes in path and query. BadRequest for anything but an http or
  /// https URL with a host, and for one with a user name.
  static Result<Url> parse(std::string_view text);
  /// The URL that a reference, such as a Location header, means in an answer from this one.
  Result<Url> resolve(std::string_view reference) const;
  /// The same URL without empty, "." and ".." segments and a last slash, as Kubernetes' REST clients request it.
  Url cleaned() const;

  std::string origin() const { return scheme + "://" + authority; }
  std::string target() const { return path + query; }
  std::string to_string() const { return origin() + target(); }
  /// In lower case, without the port; an IPv6 address keeps its brackets.
  std::string host() const;
  /// The scheme's own port counts as given.
  bool has_origin_of(const Url& other) const;
};

}  // namespace trireme::net
