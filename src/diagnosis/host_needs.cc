#include "diagnosis/host_needs.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "base/word_list.h"
#include "diagnosis/doctor.h"
#include "diagnosis/programs.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/range_conflicts.h"

namespace trireme::diagnosis {

std::vector<std::string> what_host_lacks(const settings::Settings& settings, HostUse use) {
  const bool is_takeover = use == HostUse::kTakeover;
  std::vector<std::string> lacks = missing_programs(settings);
  if (const Status fits = check_programs_fit_data(settings); !fits.ok()) lacks.push_back(fits.message());
  // The refresh after an upgrade must not fail for a program that was too old before.
  if (use != HostUse::kEnabled) std::ranges::move(outdated_programs(settings), std::back_inserter(lacks));
  if (use != HostUse::kEnabled && !linux::is_directory("/run/systemd/system"))
    lacks.emplace_back("a running systemd; without it, have your init system run `trireme server`");
  for (const Finding& finding : examine(settings, real_clock()->now(), /*starts_test_pod=*/false)) {
    // A cluster that is unwell must not keep its upgrade from being installed.
    if (finding.subject == "runtime" || finding.subject == "cluster" || finding.subject == "parts" ||
        finding.subject == "user" || finding.subject == "programs" ||
        (is_takeover && is_among("ports ranges", finding.subject)))
      continue;
    const bool stops = finding.level == Finding::Level::kProblem &&
                       host::Host{settings.machine}.running_process() == 0 &&
                       (finding.subject != "ranges" || node::is_about_to_take_ranges(settings.machine));
    if (stops) lacks.push_back(finding.subject + ": " + finding.text);
    if (!stops && finding.level != Finding::Level::kOk)
      fmt::print(is_takeover ? stderr : stdout, "Warning: {}: {}\n", finding.subject, finding.text);
  }
  const std::string program = linux::executable_of(::getpid()).value_or("");
  if (program.find_first_of(" \t\"'\\%$") != std::string::npos || !program.ends_with("/trireme"))
    lacks.push_back(
        fmt::format("a place from which a unit can run {}: move it to /opt/kubernetes/bin/trireme", program));
  return lacks;
}

}  // namespace trireme::diagnosis
