#include "process/progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>

#include "base/log.h"
#include "linux/file.h"
#include "linux/loader_pages.h"
#include "linux/service_manager.h"
#include "process/stop_signals.h"

namespace trireme::process {

Status step(std::string_view what, const std::function<Status()>& work) {
  auto started = std::chrono::steady_clock::now();
  Status status = work();
  auto taken = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - started);
  if (log::is_json()) {
    log::info(status.ok() ? "Step done" : "Step failed", {{"step", what}, {"milliseconds", taken.count()}});
  } else {
    log::print(fmt::format("  {:<42}{:>7} ms{}\n", what, taken.count(), status.ok() ? "" : "  failed"));
  }
  return status;
}

Status run_command_until_signal(const std::stop_token& signal, const std::string& ready_file,
                                const LongCommand& command) {
  const Status started = command.start();
  linux::release_loader_pages();
  if (!signal.stop_requested()) TRY(started);
  linux::notify_service_manager("READY=1");
  if (started.ok() && !ready_file.empty() && command.wait_until_ready()) TRY(linux::write_file(ready_file, "", 0644));
  wait_for_stop(signal);
  linux::notify_service_manager("STOPPING=1");
  if (!ready_file.empty()) ::unlink(ready_file.c_str());
  log::print("Stopping\n");
  return step("everything stopped", [&] {
    command.stop();
    return Status();
  });
}

}  // namespace trireme::process
