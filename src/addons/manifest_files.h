#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/value.h"
#include "base/result.h"

/// Reads a folder of manifests by k3s's rules.
namespace trireme::addons {

struct ManifestFolder {
  std::vector<std::string> folders;  ///< The folder itself and those below it.
  std::vector<std::string> files;    ///< Relative to the folder, in the order of their names.
  Status incomplete;                 ///< Why a folder could not be listed.
};
/// Files that end in .yaml, .yml or .json. Hidden ones are left out, and so is NAME if NAME.skip exists.
ManifestFolder list_manifests(const std::string& folder);

/// The objects of YAML documents, of JSON, and of lists among them. BadRequest names the line or the document.
Result<std::vector<api::Value>> parse_manifest(std::string_view text);

/// Whether the object is a HelmChart or a HelmChartConfig.
bool is_helm_object(const api::Value& object);

}  // namespace trireme::addons
