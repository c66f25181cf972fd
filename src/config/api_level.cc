#include "config/api_level.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "config/cluster_options.h"
#include "linux/file.h"

namespace trireme::config {
namespace {

/// Empty, which means the newest, for a new cluster.
std::string unrecorded_api_version(const ClusterOptions& options) {
  if (!options.api_version_at_join.empty()) return options.api_version_at_join;
  const bool has_run = linux::exists(options.kubeconfig_file()) || linux::exists(options.database_file()) ||
                       linux::exists(options.control_plane_file());
  return has_run ? kUnrecordedApiVersion : "";
}

}  // namespace

std::string api_version_file(const std::string& data_dir) { return data_dir + "/api-version"; }

std::string recorded_api_version(const std::string& data_dir) {
  return std::string(trimmed(linux::read_file(api_version_file(data_dir)).value_or("")));
}

Status record_api_version(const std::string& data_dir, const std::string& version) {
  return linux::update_file(api_version_file(data_dir), version + "\n");
}

Result<api::Level> settle_api_level(const ClusterOptions& options) {
  TRY_ASSIGN(api::Level level, api::Level::parse(options.emulated_version, options.feature_gates));
  std::string version = recorded_api_version(options.data_dir);
  if (version.empty()) version = unrecorded_api_version(options);
  const auto recorded = api::Level::parse(version);
  if (options.emulated_version.empty()) {
    if (!recorded.ok()) {
      return Status::bad_request(
          fmt::format("{} names the API of Kubernetes \"{}\", which this program does not serve; choose one with "
                      "--emulated-version",
                      api_version_file(options.data_dir), version));
    }
    level.minor = recorded->minor;
  }
  const int highest = recorded.ok() ? std::max(recorded->minor, level.minor) : level.minor;
  TRY(record_api_version(options.data_dir, fmt::format("1.{}", highest)));
  return level;
}

std::string api_upgrade_advice(const std::string& data_dir) {
  const int minor = api::Level::parse(recorded_api_version(data_dir)).value_or({}).minor;
  if (minor == api::Level::kNewest) return {};
  return fmt::format(
      "the cluster serves the API of Kubernetes 1.{}; when all its machines run this program, start each server once "
      "with --emulated-version=1.{} to raise it",
      minor, api::Level::kNewest);
}

}  // namespace trireme::config
