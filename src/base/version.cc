#include "base/version.h"

#include <fmt/format.h>

#include "base/semver.h"

namespace trireme {

// Only the program is linked with the generated definition, so that a commit does not rebuild the tests.
[[gnu::weak]] std::string_view build_commit() { return {}; }

std::string release_text() {
  const std::string_view commit = build_commit();
  if (commit.empty()) return std::string(kRelease);
  return fmt::format("{} (commit {:.8}{})", kRelease, commit, commit.ends_with("-dirty") ? "-dirty" : "");
}

std::string node_version() { return fmt::format("{}.{}", kVersion, kRelease); }

bool is_earlier_release(std::string_view release, std::string_view other) {
  const auto parse = [](std::string_view text) { return Semver::parse(text.substr(0, text.find_first_of(" _~"))); };
  return parse(release) < parse(other);
}

}  // namespace trireme
