#pragma once

#include <string>

#include "base/result.h"
#include "upgrade/release.h"

/// The folders of shipped programs beside Trireme's program (host/programs.h), as an upgrade adds and removes them.
namespace trireme::upgrade {

/// Writes the release's shipped programs for `build` beside `program`. The folder appears whole and synced, or not at
/// all. A file that equals that in the folder `present` becomes a hard link to it, so that its process is not renewed.
/// False if the release has no such programs, or the folder exists already.
Result<bool> unpack_shipped_programs(const Release& release, const std::string& program, std::string_view build,
                                     const std::string& present);

/// Removes the folders of builds of which no copy is beside `program`. Nothing is removed while a copy does not tell
/// its build.
Status remove_unused_shipped_programs(const std::string& program);

}  // namespace trireme::upgrade
