#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "settings/settings.h"

/// `trireme install`: makes this program a service of the machine.
namespace trireme::setup {

struct Installation {
  settings::Settings settings;  ///< As the service will have them.
  bool is_node = false;
  std::string more_settings;   ///< Lines of YAML to add to the settings file.
  std::string join_arguments;  ///< Of a node: address, token and hash.
  std::vector<std::pair<std::string, std::string>>
      manuals;  ///< Man pages and completions, by their paths below "share".
  bool starts = true;
  bool is_takeover = false;  ///< Another distribution still has the ports, so the service is not even enabled.
  bool dry_run = false;
};

/// BadRequest if the folder has a server and a node is to be installed, or the other way round.
Status check_role(const config::DataFolder& folder, bool is_node);

/// A line for each thing that keeps the installation from working. Warnings are printed.
std::vector<std::string> what_host_lacks(const Installation& installation);

/// Checks the host, writes the settings and the unit, and starts the service. Prints each step. If the host lacks
/// something, the failure names all of it and nothing is changed. It may be run again, as after an upgrade.
Status install(const Installation& installation);

/// The text of a settings file with more settings, which override those that it has.
std::string with_more_settings(std::string text, const std::string& settings);

}  // namespace trireme::setup
