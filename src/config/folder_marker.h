#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

/// Tells a data folder from any other folder, so that `trireme reset` deletes only what Trireme has made.
namespace trireme::config {

/// A file in each data folder. It lists the entries that the folder had before Trireme first used it.
inline constexpr std::string_view kFolderMarker = "made-by-trireme";

/// Makes the folder and its marker if they are missing. To be called before anything else is written there.
Status claim_data_folder(const std::string& folder);

/// The entries of a data folder that are not Trireme's. BadRequest when it is no data folder: it has neither the marker
/// nor a file that only an earlier release of Trireme writes.
Result<std::vector<std::string>> foreign_entries(const std::string& folder);

}  // namespace trireme::config
