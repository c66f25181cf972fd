#pragma once

#include <string>

#include "api/level.h"
#include "base/result.h"

/// The Kubernetes release whose API a cluster serves. A new program does not change it; --emulated-version does.
namespace trireme::config {

struct ClusterOptions;

/// The release of every cluster whose data folder or backup records none.
inline constexpr const char* kUnrecordedApiVersion = "1.34";

std::string api_version_file(const std::string& data_dir);
/// "1.35"; empty if the folder records none.
std::string recorded_api_version(const std::string& data_dir);
Status record_api_version(const std::string& data_dir, const std::string& version);

/// The level to serve at this start. Records the newest for a new cluster, and --emulated-version if that is higher
/// than the record. A lower --emulated-version holds only while it is given.
Result<api::Level> settle_api_level(const ClusterOptions& options);

/// How to raise a cluster from its recorded release to the newest; empty if it is there.
std::string api_upgrade_advice(const std::string& data_dir);

}  // namespace trireme::config
