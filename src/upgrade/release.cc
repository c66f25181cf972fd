#include "upgrade/release.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <vector>

#include "api/value.h"
#include "base/text.h"
#include "host/archive.h"
#include "linux/file.h"
#include "linux/process.h"
#include "net/digest.h"

namespace trireme::upgrade {
namespace {

/// A line of sha256sum is the digest, a blank, a blank or a star, and the name.
bool lists(std::string_view sums, const std::string& digest, const std::string& name) {
  return std::ranges::any_of(split_list(sums, '\n'), [&](std::string_view line) {
    const size_t name_at = digest.size() + 2;
    return line.size() > name_at && same_ignoring_case(line.substr(0, digest.size()), digest) &&
           (line.substr(name_at) == name || line.substr(name_at) == "./" + name);
  });
}

bool is_bare_program(const Release& release) { return release.content.starts_with("\177ELF"); }

}  // namespace

std::string beside(const std::string& file, std::string_view name) {
  return std::filesystem::path(file).replace_filename(name);
}

Result<Release> read_release(const std::string& file, const std::string& key_file) {
  Release release{.proof = "no SHA256SUMS is beside it, so its origin is not checked"};
  TRY_ASSIGN(release.content, linux::read_file(file, kLargestRelease));
  release.sha256 = net::sha256_hex(release.content);
  const auto sums = linux::read_file(beside(file, kSumsFile));
  if (key_file.empty() && sums.status().is(Reason::kNotFound)) return release;
  TRY(sums.status().with_context("the release's checksums"));
  release.proof = "its checksum is right";
  if (!key_file.empty()) {
    TRY_ASSIGN(const std::string key, linux::read_file(key_file));
    const auto signature = linux::read_file(beside(file, kSignatureFile));
    TRY(signature.status().with_context("upgrade-key-file is set, so the release needs a signature"));
    TRY(net::verify_signature(*sums, *signature, key).with_context(fmt::format("{} and {}", kSignatureFile, key_file)));
    release.proof = "its checksum is right, and signed";
  }
  if (lists(*sums, release.sha256, std::filesystem::path(file).filename())) return release;
  return Status::bad_request(fmt::format("{} is not the file that {} lists: download it again", file, kSumsFile));
}

Status for_each_file(const Release& release, const std::function<bool(const std::string&)>& is_wanted,
                     const std::function<Status(const std::string&, const std::string&)>& take) {
  if (is_bare_program(release)) return {};
  // From memory, because the file could change after its check.
  std::string_view tarball = release.content;
  host::TarReader tar(host::TarReader::Format::kCompressedTar, [&]() -> Result<std::string> {
    std::string piece(tarball.substr(0, size_t{1} << 20));
    tarball.remove_prefix(piece.size());
    return piece;
  });
  for (;;) {
    TRY_ASSIGN(const auto member, tar.next());
    if (!member) return {};
    if (!member->is_file || !is_wanted(member->name) || static_cast<size_t>(member->size) > kLargestRelease) continue;
    TRY_ASSIGN(const std::string content, tar.read_all(*member));
    TRY(take(member->name, content));
  }
}

Status unpack_program(const Release& release, const std::string& target) {
  constexpr mode_t kExecutable = 0755;
  if (is_bare_program(release)) return linux::replace_file(target, release.content, kExecutable);
  std::optional<Status> written;
  const Status read = for_each_file(
      release, [&](const std::string& name) { return name == "trireme" && !written; },
      [&](const std::string& /*name*/, const std::string& content) {
        return written.emplace(linux::replace_file(target, content, kExecutable));
      });
  if (written && (read.ok() || !written->ok())) return *written;
  return Status::bad_request("the file is neither a program nor a tarball of Trireme: " +
                             (read.ok() ? "it has no file named trireme" : read.message()));
}

std::string Version::text() const { return fmt::format("{} (build {:.12})", release, build); }

Result<Version> version_of(const std::string& program) {
  TRY_ASSIGN(const std::string json,
             linux::run_program({program, "version", "-o", "json"}, {.timeout = std::chrono::minutes(1)}));
  const api::Value value = api::parse_value(json).value_or({});
  Version version{std::string(value.text_at({"version"})), std::string(value.text_at({"build"}))};
  if (version.release.empty() || version.build.empty()) return Status::bad_request("it does not print its version");
  return version;
}

std::string_view own_architecture() {
#if defined(__aarch64__)
  return "arm64";
#elif defined(__x86_64__)
  return "amd64";
#else
  return "unknown";
#endif
}

}  // namespace trireme::upgrade
