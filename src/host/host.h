#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::host {

enum class Role : uint8_t { kNone, kServer, kNode };

/// Runs systemctl with these arguments, and returns its output.
Result<std::string> run_systemctl(std::vector<std::string> arguments);

/// The installation of Trireme on this machine. A test replaces the last three members.
///
///   const Host host{data};
///   if (host.running_process() != 0) TRY(host.systemctl({"restart", host.unit()}));
struct Host {
  config::DataFolder data;
  std::string root;  ///< The prefix of all paths that `path` returns.
  std::function<Result<std::string>(std::vector<std::string>)> service_manager = run_systemctl;
  std::shared_ptr<Clock> clock = real_clock();

  /// What has run in the data folder.
  Role role() const;
  bool is_node() const { return role() == Role::kNode; }

  /// The process that works in the data folder; 0 if none does.
  pid_t running_process() const;
  /// The same, but 0 unless the process runs the file that is at `program` now.
  pid_t process_of(const std::string& program) const;

  /// The unit of `role()`.
  std::string unit() const;
  /// The administrator's file of a unit, drop-in or link, which need not exist.
  std::string unit_file(std::string_view name) const;
  Status systemctl(std::vector<std::string> arguments) const { return service_manager(std::move(arguments)).status(); }
  /// The main process of a unit; 0 if it has none, or if there is no systemd.
  pid_t main_process(const std::string& unit) const;
  /// The last lines of a unit's log; empty if they cannot be read.
  std::string log_tail(const std::string& unit) const;

  /// An absolute path of the system, such as "/usr/local/bin".
  std::string path(std::string_view absolute) const { return root + std::string(absolute); }
};

inline const char* unit_name(bool is_node) { return is_node ? "trireme-node.service" : "trireme.service"; }

/// A path as one word of a systemd unit.
std::string quoted_for_unit(const std::string& word);

}  // namespace trireme::host
