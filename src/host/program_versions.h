#pragma once

#include <compare>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

/// Whether the programs that Trireme starts are recent enough, and can read their data. A version that is unknown, such
/// as that of a program which does not run, passes every check.
namespace trireme::host {

struct ProgramVersion {
  int major = 0;
  int minor = 0;
  int patch = 0;

  /// The first word of `text` that has the form "1.2", "v1.2.3" or "name/1.2.3".
  static std::optional<ProgramVersion> find_in(std::string_view text);
  std::string text() const;
  auto operator<=>(const ProgramVersion&) const = default;
};

/// Runs containerd, runc, etcd, nginx or helm, wherever it is found.
std::optional<ProgramVersion> version_of_program(std::string_view name);
/// BadRequest, with the remedy, if the program is older than Trireme needs.
Status check_recent_enough(std::string_view name);

/// etcd reads the data of a cluster of its own minor version, and of the one before.
Status check_etcd_reads(ProgramVersion program, ProgramVersion data);
/// containerd reads the data of its own major version, and of earlier ones.
Status check_containerd_reads(ProgramVersion program, ProgramVersion data, const std::string& folder);

/// Notes the version of the data in a program's folder. On a full disk the earlier note stays.
void record_data_version(const std::string& folder, ProgramVersion version);
void forget_data_version(const std::string& folder);
std::optional<ProgramVersion> recorded_data_version(const std::string& folder);

/// These two compare the program on the PATH with the data in its folder.
Status check_etcd_fits(const std::string& folder);
Status check_containerd_fits(const std::string& folder);

}  // namespace trireme::host
