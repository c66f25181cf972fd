#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::api {

/// A regular expression of an Ingress, parsed and rewritten for nginx. The original must never reach nginx, because
/// a named group there sets the variable of that name for all hosts. RE2 cannot parse it, because it has no lookahead.
///
/// The syntax is PCRE's without back references, recursion, conditions, verbs and Unicode properties. A named group
/// keeps only its number.
struct IngressPattern {
  /// BadRequest names the part that is invalid or not supported.
  static Result<IngressPattern> parse(std::string_view source);

  /// The expressions for nginx that find the pattern anywhere in a text, and at its start. Both limit backtracking:
  /// beyond the limit nginx answers 500. As in ingress-nginx, only the first alternative is bound to the start.
  std::string anywhere(bool ignores_case = false) const;
  std::string at_start() const;

  std::string text;               ///< Printable ASCII without blanks and quotes.
  bool has_alternatives = false;  ///< Whether a '|' is outside all groups.
};

}  // namespace trireme::api
