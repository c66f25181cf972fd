#include "diagnosis/doctor.h"

#include <fmt/format.h>

#include <algorithm>

#include "cmd/commands.h"
#include "cmd/help.h"
#include "diagnosis/running_machines.h"
#include "process/command_line.h"
#include "process/table.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

/// A command line without settings is about the cluster that runs here, whichever folder that has.
std::vector<std::string> with_running_cluster(std::vector<std::string> args) {
  std::string output;
  FlagSet without_settings("");
  process::add_output_flag(without_settings, output);
  if (without_settings.parse(args).ok())
    std::ranges::move(diagnosis::flags_of_running_cluster(), std::back_inserter(args));
  return args;
}

}  // namespace

int doctor(const std::vector<std::string>& words) {
  settings::Input input(settings::Role::kInspect,
                        "trireme doctor [flags of trireme server]\n\nChecks that this machine can run Trireme, and "
                        "tries a test pod if it does. The "
                        "flags below decide what it must provide. Other flags "
                        "of `trireme server` are validated as at a start. The exit code is 1 if there is a problem.");
  FlagSet& flags = input.flags();
  std::string output;
  process::add_output_flag(flags, output);
  const FlagSet shown =
      with_only_settings(flags,
                         "config data-dir no-node https-port kubelet-port ingress ingress-http-port ingress-https-port "
                         "container-runtime-endpoint cni-bin-dir cluster-cidr kubelet-config");
  if (process::print_help_if_asked(shown, words)) return 0;
  if (const auto read = input.read(with_running_cluster(words)); !read.ok()) return exit_code(read.status());
  process::Table table({"LEVEL", "SUBJECT", "TEXT"});
  constexpr const char* kLevelNames[] = {"ok", "warning", "problem"};
  const settings::Resolved resolved = settings::resolve_here(input);
  std::vector<diagnosis::Finding> findings;
  findings.reserve(resolved.errors.size());
  for (const Status& error : resolved.errors)
    findings.push_back({"settings", diagnosis::Finding::Level::kProblem, error.message()});
  std::ranges::move(diagnosis::examine(resolved.settings, real_clock()->now()), std::back_inserter(findings));
  for (const diagnosis::Finding& finding : findings) {
    const char* level = kLevelNames[static_cast<size_t>(finding.level)];
    table.add({level, finding.subject, finding.text});
    if (output != "json") fmt::print("{:<9}{:<14}{}\n", level, finding.subject, finding.text);
  }
  if (output == "json") fmt::print("{}", table.in_format(output));
  return std::ranges::count(findings, diagnosis::Finding::Level::kProblem, &diagnosis::Finding::level) > 0 ? 1 : 0;
}

}  // namespace trireme::cmd
