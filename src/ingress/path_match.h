#pragma once

#include <string>
#include <string_view>
#include <vector>

/// Which requests the path of a rule stands for. That never depends on a secret, so a rule whose secret is missing
/// closes exactly what it would serve. Pure.
namespace trireme::ingress {

/// nginx before 1.23.4 misreads a location that is longer, unless it is a regular expression.
inline constexpr size_t kLongestPlainLocation = 250;

struct PathMatch {
  enum class Match {
    kExact,
    kBelow,      ///< The path itself, and all that begins with path + "/".
    kBeginning,  ///< All that begins with the path.
    kPattern,    ///< The path is a regular expression from api::IngressPattern.
  };
  Match match = Match::kExact;
  std::string path;  ///< With kBelow without a '/' at its end; "" is everything.
  std::string rank;  ///< Of two that match a request, the one with the longer rank gets it.
  bool ignores_case = false;
  bool is_estimate = false;  ///< It covers more than a pattern that cannot be used, so it may only close.
};

/// What decides the meaning of a path, besides its type.
struct PathContext {
  bool is_for_nginx = false;  ///< The Ingress has the class nginx or an annotation of ingress-nginx.
  bool ingress_uses_regex = false;
  bool host_uses_regex = false;
  bool restricts_clients = false;
  bool has_unenforced_guard = false;
  bool is_refused = false;  ///< nginx must accept the result, whatever the path is.
};

/// A request belongs to the rule if one of the results matches it. `path` begins with '/'.
std::vector<PathMatch> matches_of(const std::string& path, std::string_view type, const PathContext& context);

/// Whether the path is that of an ACME challenge.
bool is_challenge_path(std::string_view path);

}  // namespace trireme::ingress
