#include "apiserver/admission/pod_security/policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>

#include "base/text.h"

namespace trireme::apiserver::admission::pod_security {
namespace {

using api::validation::ErrorList;
using api::validation::Path;

constexpr std::string_view kPrefix = "pod-security.kubernetes.io/";
constexpr std::string_view kLevels[] = {"privileged", "baseline", "restricted"};

bool same(const Standard& a, const Standard& b) {
  return a == b || (a.level == Level::kPrivileged && b.level == Level::kPrivileged);
}

/// Reads one mode's two labels.
struct ModeReader {
  const api::Map<std::string>& labels;
  ErrorList& errors;

  enum class Given { kNo, kValid, kInvalid };

  Given level(std::string_view mode, Level& into) const {
    const std::string label = fmt::format("{}{}", kPrefix, mode);
    const auto found = labels.find(label);
    if (found == labels.end()) return Given::kNo;
    return read_level(found->second, Path("metadata.labels").key(label), into, errors) ? Given::kValid
                                                                                       : Given::kInvalid;
  }
  bool version(std::string_view mode, int& into) const {
    const std::string label = fmt::format("{}{}-version", kPrefix, mode);
    const auto found = labels.find(label);
    if (found == labels.end()) return false;
    read_version(found->second, Path("metadata.labels").key(label), into, errors);
    return true;
  }
};

}  // namespace

std::string Standard::text() const {
  const std::string_view name = kLevels[static_cast<size_t>(level)];
  return minor == kLatest ? fmt::format("{}:latest", name) : fmt::format("{}:v1.{}", name, minor);
}

bool Policy::privileged() const { return equivalent({}); }

bool Policy::equivalent(const Policy& other) const {
  return same(enforce, other.enforce) && same(audit, other.audit) && same(warn, other.warn);
}

bool read_level(std::string_view text, const Path& at, Level& into, ErrorList& errors) {
  const auto* found = std::ranges::find(kLevels, text);
  into = Level::kRestricted;
  if (found == std::end(kLevels)) {
    errors.invalid(at, text, fmt::format("must be one of {}", join_texts(kLevels, ", ")));
    return false;
  }
  into = static_cast<Level>(found - std::begin(kLevels));
  return true;
}

bool read_version(std::string_view text, const Path& at, int& into, ErrorList& errors) {
  into = kLatest;
  if (text == "latest") return true;
  constexpr std::string_view kMajor = "v1.";
  if (text.starts_with(kMajor)) {
    const std::string_view digits = text.substr(kMajor.size());
    int minor = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), minor);
    const bool canonical = !digits.starts_with('-') && (digits == "0" || !digits.starts_with('0'));
    if (error == std::errc() && end == digits.data() + digits.size() && canonical) {
      into = minor;
      return true;
    }
  }
  errors.invalid(at, text, R"(must be "latest" or "v1.x")");
  return false;
}

Policy policy_of(const api::Map<std::string>& labels, const Policy& defaults, ErrorList& errors) {
  // Most namespaces have none of these labels, and every pod asks.
  const auto first = labels.lower_bound(kPrefix);
  if (first == labels.end() || !first->first.starts_with(kPrefix)) return defaults;
  const ModeReader reader{labels, errors};
  using Given = ModeReader::Given;
  Policy policy = defaults;
  const Given enforce = reader.level("enforce", policy.enforce.level);
  reader.version("enforce", policy.enforce.minor);
  if (reader.level("audit", policy.audit.level) == Given::kInvalid) policy.audit.level = Level::kPrivileged;
  reader.version("audit", policy.audit.minor);
  const Given warn = reader.level("warn", policy.warn.level);
  if (warn == Given::kInvalid) policy.warn.level = Level::kPrivileged;
  const bool warn_version = reader.version("warn", policy.warn.minor);
  // Workloads are admitted even if their pods will be refused, so that only a warning shows it.
  if (warn == Given::kNo && enforce == Given::kValid && policy.enforce.level > policy.warn.level) {
    policy.warn.level = policy.enforce.level;
    if (!warn_version) policy.warn.minor = policy.enforce.minor;
  }
  return policy;
}

}  // namespace trireme::apiserver::admission::pod_security
