#include "diagnosis/doctor.h"

#include <fmt/format.h>

#include <algorithm>

#include "cmd/commands.h"
#include "components/command_line.h"
#include "linux/file.h"

namespace trireme::cmd {
namespace {

constexpr const char* kPackageSettings = "/etc/trireme/config.yaml";

}  // namespace

int doctor(const std::vector<std::string>& words) {
  cluster::ClusterOptions options;
  FlagSet flags = cluster::cluster_flags("trireme doctor [flags of trireme up]", options);
  if (components::print_help_if_asked(flags, words)) return 0;
  // Without flags the machine is meant as its service runs it.
  const bool as_service = words.empty() && linux::exists(kPackageSettings);
  const auto arguments = components::parse_with_files(
      flags, as_service ? std::vector<std::string>{"--config", kPackageSettings} : words, options.config_files);
  Status status = arguments.status();
  if (status.ok() && !arguments->empty())
    status = Status::bad_request("unexpected argument \"" + arguments->front() + "\"");
  if (status.ok()) status = cluster::complete(options);
  if (!status.ok()) return exit_code(status);
  constexpr const char* kLevelNames[] = {"ok", "warning", "problem"};
  const std::vector<diagnosis::Finding> findings = diagnosis::examine(options, real_clock()->now());
  for (const diagnosis::Finding& finding : findings) {
    fmt::print("{:<9}{:<14}{}\n", kLevelNames[static_cast<size_t>(finding.level)], finding.subject, finding.text);
  }
  return std::ranges::count(findings, diagnosis::Finding::Level::kProblem, &diagnosis::Finding::level) > 0 ? 1 : 0;
}

}  // namespace trireme::cmd
