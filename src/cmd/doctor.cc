#include "diagnosis/doctor.h"

#include <fmt/format.h>

#include <algorithm>

#include "cmd/commands.h"
#include "config/settings_file.h"
#include "process/command_line.h"

namespace trireme::cmd {

int doctor(const std::vector<std::string>& words) {
  config::ClusterOptions options;
  FlagSet flags = config::cluster_flags("trireme doctor [flags of trireme up]", options);
  if (process::print_help_if_asked(flags, words)) return 0;
  options.config_files = config::default_settings_files(words);
  const auto arguments = process::parse_with_files(flags, words, options.config_files);
  Status status = arguments.status();
  if (status.ok() && !arguments->empty())
    status = Status::bad_request("unexpected argument \"" + arguments->front() + "\"");
  if (status.ok()) status = config::complete(options);
  if (!status.ok()) return exit_code(status);
  constexpr const char* kLevelNames[] = {"ok", "warning", "problem"};
  const std::vector<diagnosis::Finding> findings = diagnosis::examine(options, real_clock()->now());
  for (const diagnosis::Finding& finding : findings) {
    fmt::print("{:<9}{:<14}{}\n", kLevelNames[static_cast<size_t>(finding.level)], finding.subject, finding.text);
  }
  return std::ranges::count(findings, diagnosis::Finding::Level::kProblem, &diagnosis::Finding::level) > 0 ? 1 : 0;
}

}  // namespace trireme::cmd
