#include "copier/freezer.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "base/wait_until.h"
#include "linux/file.h"

namespace trireme::copier {
namespace {

constexpr int kMaxCgroupDepth = 8;
/// A shell, so that `pkill trireme` spares it.
constexpr const char* kGuard = R"(trap '' TERM INT HUP; sleep "$0"; echo "$1" >"$2")";

void add_groups(const std::string& folder, int depth, std::vector<std::string>& groups) {
  groups.push_back(folder);
  for (const std::string& name : depth > 0 ? linux::list_dir(folder) : std::vector<std::string>()) {
    const std::string path = fmt::format("{}/{}", folder, name);
    if (linux::is_directory(path)) add_groups(path, depth - 1, groups);
  }
}

std::vector<std::string> groups_from(const std::string& folder) {
  std::vector<std::string> groups;
  add_groups(folder, kMaxCgroupDepth, groups);
  return groups;
}

/// `line` is one of /proc/PID/maps. SQLite rebuilds its file -shm.
bool is_file_mapped_for_writing(std::string_view line) {
  const std::string_view path = line.substr(std::min(line.find(" /"), line.size()));
  return line.find(" rw-s ") != line.npos && !path.empty() && !path.starts_with(" /dev/") &&
         !path.ends_with("(deleted)") && !path.ends_with("-shm");
}

}  // namespace

Result<Freezer> Freezer::of_pod(const std::string& uid) {
  const bool is_v2 = linux::exists("/sys/fs/cgroup/cgroup.controllers");
  const std::string slice = fmt::format("-pod{}.slice", replace_all(uid, "-", "_"));
  for (const std::string& group : groups_from(is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/freezer")) {
    if (group.ends_with("/pod" + uid) || group.ends_with(slice)) return Freezer(group, is_v2);
  }
  return Status::not_found("its control group has no freezer");
}

const char* Freezer::word_for(bool is_frozen) const {
  if (is_v2_) return is_frozen ? "1" : "0";
  return is_frozen ? "FROZEN" : "THAWED";
}

Status Freezer::freeze(Duration limit) {
  const std::string seconds = fmt::format("{:.3f}", std::chrono::duration<double>(limit).count());
  TRY_ASSIGN(guard_, linux::ChildProcess::spawn(
                         {.arguments = {"/bin/sh", "-c", kGuard, seconds, word_for(false), control_file()},
                          .log_file = "/dev/null",
                          .new_session = true}));
  TRY(linux::write_existing(control_file(), word_for(true)));
  // A very short limit may have passed before the freeze began.
  if (wait_until([&] { return is_frozen() || !guard_->running(); }, limit) && guard_->running()) return {};
  TRY(thaw());
  return Status::timeout("its processes did not freeze in time");
}

bool Freezer::is_frozen() const {
  const std::string state = linux::read_file(is_v2_ ? folder_ + "/cgroup.events" : control_file()).value_or("");
  return state.contains(is_v2_ ? "frozen 1" : "FROZEN");
}

Status Freezer::thaw() {
  if (const Status thawed = linux::write_existing(control_file(), word_for(false)); linux::exists(folder_)) TRY(thawed);
  if (guard_ && guard_->running()) {
    ::kill(-guard_->pid(), SIGKILL);
    guard_->terminate(std::chrono::seconds(1));
  }
  return {};
}

bool Freezer::maps_files() const {
  for (const std::string& group : groups_from(folder_)) {
    const std::string processes = linux::read_file(group + "/cgroup.procs").value_or("");
    for (const std::string_view pid : split_list(processes, '\n')) {
      const std::string maps = linux::read_file(fmt::format("/proc/{}/maps", pid)).value_or("");
      if (std::ranges::any_of(split(maps, '\n'), is_file_mapped_for_writing)) return true;
    }
  }
  return false;
}

}  // namespace trireme::copier
