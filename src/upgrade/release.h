#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"

/// A release on this machine's disk: a tarball or a bare program, and beside it the checksums and their signature.
namespace trireme::upgrade {

inline constexpr const char* kSumsFile = "SHA256SUMS";
inline constexpr const char* kSignatureFile = "SHA256SUMS.sig";
inline constexpr size_t kLargestRelease = size_t{1} << 30;

struct Release {
  std::string content;
  std::string sha256;
  std::string_view proof;  ///< What was checked, for the operator.
};

/// The path of `name` in the folder of `file`.
std::string beside(const std::string& file, std::string_view name);

/// Reads `file`, and compares it with the checksums, if there are any. With a `key_file` they must be there, and be
/// signed by that key.
Result<Release> read_release(const std::string& file, const std::string& key_file);

/// Calls `take` for each file of the release's tarball whose name is wanted. A bare program has no files.
Status for_each_file(const Release& release, const std::function<bool(const std::string& name)>& is_wanted,
                     const std::function<Status(const std::string& name, const std::string& content)>& take);

/// Writes the release's program to `target`, executable and synced.
Status unpack_program(const Release& release, const std::string& target);

struct Version {
  std::string release;  ///< "0.1.0"
  std::string build;    ///< The linker's hash.
  std::string text() const;
};
/// Runs the program, which also shows that it fits this machine.
Result<Version> version_of(const std::string& program);

/// Of this program, as in the names of tarballs: "amd64".
std::string_view own_architecture();

}  // namespace trireme::upgrade
