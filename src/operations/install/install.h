#pragma once

#include <string>
#include <utility>
#include <vector>

#include "operations/runner.h"

/// `trireme install`: makes a program a service of the machine.
namespace trireme::operations {

struct Installation {
  /// With kQueued, systemd starts the service, and the command does not wait for that.
  enum class Service : uint8_t { kUntouched, kEnabled, kQueued, kStarted };

  std::string program;
  bool is_node = false;
  bool is_standby = false;
  Service service = Service::kStarted;
  std::string more_settings;   ///< Lines of YAML to add to the settings file.
  std::string join_arguments;  ///< Of a node: address, token and hash.
  /// Man pages and completions, by their paths below "share".
  std::vector<std::pair<std::string, std::string>> manuals;
  std::vector<std::string> commands;  ///< Further names under which the program is put on the PATH.
};

/// BadRequest if the host is a server and a node is to be installed, or the other way round.
Status check_role(const host::Host& host, bool is_node);

/// Writes the settings and the unit, and starts the service. A service that ran before and does not start with the new
/// settings gets the earlier ones back. It may be run again, as after an upgrade.
Status install(const Runner& runner, const Installation& installation);

}  // namespace trireme::operations
