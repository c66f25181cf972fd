#include "operations/link_step.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "base/log.h"
#include "linux/file.h"

namespace trireme::operations {

Step as_convenience(Step step) {
  step.run = [run = std::move(step.run)] {
    if (const Status done = run(); !done.ok()) log::print(fmt::format("    skipped: {}\n", done.message()));
    return Status();
  };
  step.undo = [undo = std::move(step.undo)] {
    static_cast<void>(undo());
    return Status();
  };
  return step;
}

void add_link_step(const host::Host& host, std::string_view place, const std::string& target,
                   std::vector<Step>& steps) {
  const std::filesystem::path path = host.path(place);
  if (std::error_code error; std::filesystem::exists(std::filesystem::symlink_status(path, error))) return;
  const auto link = [=]() -> Status {
    TRY(linux::make_dirs(path.parent_path()));
    return ::symlink(target.c_str(), path.c_str()) == 0 ? Status() : linux::errno_status("link", path.native(), errno);
  };
  steps.push_back(
      as_convenience({fmt::format("link {} to {}", place, target), link, [=] { return linux::remove_tree(path); }}));
}

void add_kubeconfig_step(const host::Host& host, std::vector<Step>& steps) {
  add_link_step(host, "/root/.kube/config", host.data.kubeconfig_file(), steps);
}

}  // namespace trireme::operations
