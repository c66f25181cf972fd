#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/data_folder.h"

/// What an upgrade keeps on the disk, and what the machines of a cluster tell each other of it.
namespace trireme::upgrade {

enum class Phase : uint8_t {
  kNone,
  kPreparing,  ///< Nothing has changed yet.
  kTrial,      ///< The new program is in place, or is about to be.
  kGoingBack,
  kDone,
  kFailed,
  kLeftAlone,  ///< A package manager owns the program.
};
inline bool is_under_way(Phase phase) {
  return phase == Phase::kPreparing || phase == Phase::kTrial || phase == Phase::kGoingBack;
}

/// The state of a machine's last upgrade.
struct Progress {
  std::string order;  ///< The id of the last Order that the machine has taken.
  Phase phase = Phase::kNone;
  std::string message;
  std::string sha256;  ///< Of the release's file.
};

/// All that is needed to finish an upgrade after a power cut.
struct Record : Progress {
  std::string build;            ///< Of the new program.
  std::string program;          ///< Its path.
  std::string restart_command;  ///< Empty: by systemd.
  std::string snapshot;
  Duration timeout{};
  std::vector<std::string> unhealthy_before;  ///< Parts that the new program is not blamed for.
  std::string fallback;                       ///< The copy of the running program to which a failed trial returns.
  bool is_back = false;                       ///< Of `upgrade --back`, so the "new" program is the earlier one.
  bool has_tried_cluster = false;  ///< A test pod has reached DNS and the API before the upgrade, so one must again.
};
/// Whether the machine has changed, so that the upgrade must be finished.
inline bool is_in_trial(Phase phase) { return phase == Phase::kTrial || phase == Phase::kGoingBack; }
/// The program from before the last upgrade that was kept.
inline std::string previous_program(const std::string& program) { return program + ".previous"; }

/// An empty record if the machine has none.
Record read_record(const config::DataFolder& folder);
Status write_record(const config::DataFolder& folder, const Record& record);

/// Notes the upgrade-key-file of this process, so that no flag of `trireme upgrade` can drop it. It may be empty.
Status record_service_key(const config::DataFolder& folder, const std::string& key_file);
/// The key that must have signed a release: that of the running service, else `given`. Conflict if the two differ.
Result<std::string> required_key(const config::DataFolder& folder, const std::string& given);

/// Tells a machine to upgrade itself from a file that its server has, or to return to its previous program.
struct Order {
  std::string id;
  std::string file;  ///< Empty: back.
  Duration timeout{};
};
std::string order_json(const Order& order);
Result<Order> read_order(std::string_view json);

/// A machine's answer. `sha256` is empty unless the machine runs the program of that file.
struct Report : Progress {
  std::string machine;
  std::string architecture;
  std::string release;
  bool is_allowed = false;
  std::string build;  ///< Of the running program. Empty from a release that takes no order to go back.
  bool has_previous = false;
};
std::string report_json(const Report& report);
Result<Report> read_report(std::string_view json);

/// Annotations of a joined node's Node.
inline constexpr const char* kOrderKey = "trireme.io/upgrade-order";
inline constexpr const char* kReportKey = "trireme.io/upgrade-report";

}  // namespace trireme::upgrade
