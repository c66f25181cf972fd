#include "process/component.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/version.h"
#include "linux/service_manager.h"
#include "process/command_line.h"
#include "process/stop_signals.h"

namespace trireme::process {

void add_log_flags(FlagSet& flags, int& verbosity, std::string& format) {
  flags.add("v", &verbosity, "verbosity of the log; 2 and more show debugging lines");
  flags.add_choice("logging-format", &format, {"text", "json"}, "format of the log: text or json");
}

FlagSet common_flags(std::string usage, CommonOptions& options) {
  FlagSet flags(std::move(usage));
  flags.add("kubeconfig", &options.kubeconfig,
            "kubeconfig file to use (default: as kubectl does; in a pod as its service account)");
  add_log_flags(flags, options.verbosity, options.log_format);
  flags.add_ignored("logtostderr");
  return flags;
}

std::optional<int> parse(FlagSet& flags, const std::vector<std::string>& words, const CommonOptions& options,
                         std::string_view component) {
  if (print_help_if_asked(flags, words)) return 0;
  if (!flags.has("version") && std::ranges::find(words, "--version") != words.end()) {
    fmt::print("Kubernetes {}\n", kVersion);  // which kubeadm reads
    return 0;
  }
  const auto arguments = flags.parse(words);
  Status status = arguments.status();
  if (status.ok() && !arguments->empty()) {
    status = Status::bad_request("unexpected argument \"" + arguments->front() + "\"");
  }
  if (!status.ok()) return fail(component, status);
  begin_log(flags, options.verbosity);
  return std::nullopt;
}

void begin_log(const FlagSet& flags, int verbosity) {
  if (verbosity >= 2) log::set_level(log::Level::kDebug);
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (flag->name == "logging-format") log::set_json(flag->value().front() == "json");
  }
  for (const std::string& note : flags.notes()) log::info(note);
}

int fail(std::string_view component, const Status& status) {
  if (log::is_json()) {
    log::error(status.message(), {{"component", component}});
  } else {
    fmt::print(stderr, "{}: {}\n", component, status.message());
  }
  return 1;
}

Status run_until_signal(const std::function<Status(std::stop_token)>& start) {
  const std::stop_token stop = listen_for_stop();
  const Status started = start(stop);
  if (!stop.stop_requested()) {
    TRY(started);
    log::info("Started", {{"version", release_text()}});
    linux::notify_service_manager("READY=1");
    wait_for_stop(stop);
  }
  linux::notify_service_manager("STOPPING=1");
  return {};
}

}  // namespace trireme::process
