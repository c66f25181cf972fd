#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "config/data_folder.h"

/// The shipped programs are containerd, runc, etcd and the others that the full release has beside Trireme's program
/// (docs/adr/0025-the-release-brings-its-programs.md). A process uses them by having their folder first on its PATH.
namespace trireme::host {

/// Has a folder of shipped programs for each build.
inline constexpr std::string_view kShippedFolderName = "trireme-programs";

/// Where the programs of this build of Trireme belong, if its program is at `program`.
std::string shipped_folder_of(const std::string& program, std::string_view build);
/// Those of this process. Nothing if its release has none.
std::optional<std::string> own_shipped_folder();

/// Whether an installation uses shipped programs. `setting` is "shipped", "host", or empty: as at its last start, and
/// at its first if there are any.
bool uses_shipped_programs(const config::DataFolder& data, std::string_view setting);
/// Whether the last start in this folder has used shipped programs.
bool has_used_shipped_programs(const config::DataFolder& data);
/// Puts this build's folder and that of the last start on this process's PATH, or takes them off. Call it before any
/// thread starts.
void set_programs_on_path(bool uses_shipped, const std::optional<config::DataFolder>& data = {});
/// This build's folder, by the name that this process has on its PATH. That is the data folder's link if it leads
/// there.
std::optional<std::string> shipped_folder_in_use();
/// A program on the PATH that is not a shipped one.
std::optional<std::string> find_hosts_program(std::string_view name);
/// Records in the data folder whether this process uses shipped programs, and which. The children of earlier
/// processes find the new programs from then on. The record of shipped programs stays while the host's cannot read
/// their data.
Status record_programs(const config::DataFolder& data);

/// Forbidden, with `remedy` in its message, if a package manager owns the file.
Status check_not_packaged(const std::string& program, std::string_view remedy);

}  // namespace trireme::host
