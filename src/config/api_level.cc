#include "config/api_level.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"

namespace trireme::config {

std::string api_version_file(const std::string& data_dir) { return data_dir + "/api-version"; }

std::string recorded_api_version(const std::string& data_dir) {
  return std::string(trimmed(linux::read_file(api_version_file(data_dir)).value_or("")));
}

Status record_api_version(const std::string& data_dir, const std::string& version) {
  return linux::update_file(api_version_file(data_dir), version + "\n");
}

Result<ChosenLevel> choose_api_level(const std::string& emulated, const std::vector<std::string>& gates,
                                     const std::string& recorded, const std::string& data_dir) {
  TRY_ASSIGN(api::Level level, api::Level::parse(emulated, gates));
  const auto before = api::Level::parse(recorded);
  if (emulated.empty()) {
    if (!before.ok()) {
      return Status::bad_request(
          fmt::format("{} names the API of Kubernetes \"{}\", which this program does not serve; choose one with "
                      "--emulated-version",
                      api_version_file(data_dir), recorded));
    }
    level.minor = before->minor;
  }
  const int highest = before.ok() ? std::max(before->minor, level.minor) : level.minor;
  return ChosenLevel{level, fmt::format("1.{}", highest)};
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
