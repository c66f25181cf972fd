#include "base/semver.h"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "base/text.h"

namespace trireme {
namespace {

bool is_numeric(std::string_view text) { return !text.empty() && std::ranges::all_of(text, is_digit); }

bool is_identifier(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-';
  });
}

bool has_leading_zero(std::string_view text) { return is_numeric(text) && text.size() > 1 && text.front() == '0'; }

/// Numbers by value and before all other identifiers, which are ordered by their bytes.
std::strong_ordering compare_identifiers(const std::string& a, const std::string& b) {
  const auto rank = [](const std::string& text) {
    return std::tuple(!is_numeric(text), is_numeric(text) ? text.size() : 0, std::string_view(text));
  };
  return rank(a) <=> rank(b);
}

}  // namespace

std::optional<Semver> Semver::parse(std::string_view text) {
  if (const size_t plus = text.find('+'); plus != std::string_view::npos) {
    if (!std::ranges::all_of(split(text.substr(plus + 1), '.'), is_identifier)) return std::nullopt;
    text = text.substr(0, plus);
  }
  Semver version;
  if (const size_t dash = text.find('-'); dash != std::string_view::npos) {
    for (const std::string_view part : split(text.substr(dash + 1), '.')) {
      if (!is_identifier(part) || has_leading_zero(part)) return std::nullopt;
      version.prerelease.emplace_back(part);
    }
    text = text.substr(0, dash);
  }
  const auto read = [](std::string_view digits, uint64_t& number) {
    return is_numeric(digits) && !has_leading_zero(digits) &&
           std::from_chars(digits.data(), digits.data() + digits.size(), number).ec == std::errc();
  };
  const std::vector<std::string_view> parts = split(text, '.');
  if (parts.size() == 3 && read(parts[0], version.major) && read(parts[1], version.minor) &&
      read(parts[2], version.patch)) {
    return version;
  }
  return std::nullopt;
}

std::strong_ordering Semver::operator<=>(const Semver& other) const {
  const auto rank = [](const Semver& each) {
    return std::tuple(each.major, each.minor, each.patch, each.prerelease.empty());
  };
  if (const auto order = rank(*this) <=> rank(other); order != 0) return order;
  return std::lexicographical_compare_three_way(prerelease.begin(), prerelease.end(), other.prerelease.begin(),
                                                other.prerelease.end(), compare_identifiers);
}

}  // namespace trireme
