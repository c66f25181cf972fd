#include "ingress/path_match.h"

#include <algorithm>

#include "api/ingress_pattern.h"

namespace trireme::ingress {
namespace {

using Match = PathMatch::Match;

/// The dot is left out, because most paths mean it literally.
constexpr std::string_view kPatternOperators = "*+?{([|^$\\";

PathMatch below(std::string path, bool ignores_case) {
  while (path.ends_with('/')) path.pop_back();
  return {Match::kBelow, path, path, ignores_case && !path.empty()};
}

PathMatch beginning(const std::string& path, bool ignores_case) {
  return {Match::kBeginning, path, path, ignores_case};
}

PathMatch estimate_from(const std::string& start, bool ignores_case) {
  PathMatch estimate = start.ends_with('/') ? below(start, ignores_case) : beginning(start, ignores_case);
  estimate.is_estimate = true;
  return estimate;
}

bool is_repetition_at(const std::string& path, size_t at) {
  return at < path.size() && path.find_first_of("*+?{", at) == at;
}

/// Whether a '|' may be outside all groups of a pattern that cannot be parsed.
bool seems_to_have_alternatives(std::string_view path) {
  const size_t doubtful = path.find_first_of("[\\");  // A parenthesis after it may be a literal.
  int depth = 0;
  for (size_t i = 0; i < path.size(); ++i) {
    if (path[i] == '|' && depth <= 0) return true;
    if (path[i] == '(' && i < doubtful) ++depth;
    if (path[i] == ')') --depth;
  }
  return false;
}

/// Covers all that a regular expression could match, at that expression's rank.
PathMatch estimate_of(const std::string& path, bool may_have_alternatives) {
  const size_t end = std::min(path.find_first_of(kPatternOperators), path.find('.'));
  const size_t certain = may_have_alternatives ? 1 : std::max<size_t>(1, is_repetition_at(path, end) ? end - 1 : end);
  PathMatch estimate = estimate_from(path.substr(0, certain), true);
  estimate.rank = path;
  return estimate;
}

std::vector<PathMatch> literal_matches(const std::string& path, std::string_view type, const PathContext& context) {
  if (type == "Exact") return {{Match::kExact, path, path}};
  if (context.ingress_uses_regex) return {};
  // The path may be a pattern in the syntax of the controller that the guard was written for, such as "/admin/*".
  if (const size_t end = path.find_first_of(kPatternOperators);
      context.has_unenforced_guard && end != std::string::npos) {
    const bool repeats_letter = is_repetition_at(path, end) && path[end - 1] != '/';
    return {estimate_from(path.substr(0, repeats_letter ? end - 1 : end), context.host_uses_regex)};
  }
  const bool by_letters = type != "Prefix" && (context.is_for_nginx || context.has_unenforced_guard);
  const bool ignores_case = context.host_uses_regex;
  std::vector<PathMatch> matches;
  if (by_letters || (context.host_uses_regex && path.ends_with('/'))) matches.push_back(beginning(path, ignores_case));
  if (!by_letters || path.ends_with('/')) matches.push_back(below(path, ignores_case));
  return matches;
}

/// ingress-nginx takes all paths of a host for patterns once one Ingress does. A guard must cover as much here.
bool is_pattern(const std::string& path, std::string_view type, const PathContext& context) {
  if (context.host_uses_regex && (context.restricts_clients || context.has_unenforced_guard)) return true;
  if (type == "Exact") return false;
  const bool has_operators = path.find_first_of(kPatternOperators) != std::string::npos;
  return context.ingress_uses_regex || (has_operators && (context.host_uses_regex || context.restricts_clients));
}

}  // namespace

bool is_challenge_path(std::string_view path) {
  constexpr std::string_view kPrefix = "/.well-known/acme-challenge/";
  return path.starts_with(kPrefix) && path.find_first_of("*+?{([|^$\\./", kPrefix.size()) == std::string_view::npos;
}

std::vector<PathMatch> matches_of(const std::string& path, std::string_view type, const PathContext& context) {
  const bool is_plain = path == "/" || is_challenge_path(path);
  std::vector<PathMatch> matches = literal_matches(path, type, is_plain ? PathContext() : context);
  if (!is_plain && is_pattern(path, type, context)) {
    const auto pattern = api::IngressPattern::parse(path);
    if (pattern.ok() && !context.is_refused) {
      matches.push_back({Match::kPattern, pattern->at_start(), path, true});
    } else if (pattern.ok()) {
      matches.push_back(estimate_of(path, pattern->has_alternatives));
    } else if (context.host_uses_regex && (context.restricts_clients || context.has_unenforced_guard)) {
      matches.push_back(estimate_of(path, seems_to_have_alternatives(path)));
    }
  }
  for (PathMatch& each : matches) {
    if (!context.is_refused || each.path.size() <= kLongestPlainLocation) continue;
    each.match = Match::kBeginning;
    each.path.resize(kLongestPlainLocation);
  }
  return matches;
}

}  // namespace trireme::ingress
