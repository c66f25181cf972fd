#pragma once

#include <string>
#include <vector>

#include "api/level.h"
#include "base/result.h"

/// The Kubernetes release whose API a cluster serves. A new program does not change it; --emulated-version does.
namespace trireme::config {

/// The release of every cluster whose data folder or backup records none.
inline constexpr const char* kUnrecordedApiVersion = "1.34";

std::string api_version_file(const std::string& data_dir);
/// "1.35"; empty if the folder records none.
std::string recorded_api_version(const std::string& data_dir);
Status record_api_version(const std::string& data_dir, const std::string& version);

struct ChosenLevel {
  api::Level level;
  std::string highest;  ///< What the start records. A lower --emulated-version holds only while it is given.
};
/// The level to serve at this start. `recorded` is the cluster's release, or empty for a new cluster.
Result<ChosenLevel> choose_api_level(const std::string& emulated, const std::vector<std::string>& gates,
                                     const std::string& recorded, const std::string& data_dir);

/// How to raise a cluster from its recorded release to the newest; empty if it is there.
std::string api_upgrade_advice(const std::string& data_dir);

}  // namespace trireme::config
