#pragma once

#include <string>
#include <string_view>

namespace trireme {

/// What every component says of itself: the Kubernetes release whose API it speaks, marked as Trireme's.
inline constexpr std::string_view kVersion = "v1.36.3+trireme";

/// Trireme's own version. The build and the packages read it from this line.
inline constexpr std::string_view kRelease = "0.2.0";

/// The hash of the commit that the program was built from, with "-dirty" if files had changed. Empty for a build
/// outside git, and in tests.
std::string_view build_commit();

/// "0.2.0 (commit 1a2b3c4d)"
std::string release_text();

/// "v1.36.3+trireme.0.2.0", for a Node's status. Version checks ignore what follows the plus sign.
std::string node_version();

/// Orders two of Trireme's versions as semantic versions. Each may be followed by more text, as in `release_text` or
/// a tarball's name. A text without a version is the earliest.
bool is_earlier_release(std::string_view release, std::string_view other);

}  // namespace trireme
