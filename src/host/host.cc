#include "host/host.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>

#include <charconv>
#include <filesystem>

#include "base/descriptor.h"
#include "base/json_string.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::host {

Result<std::string> run_systemctl(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "systemctl");
  return linux::run_program(arguments);
}

Role Host::role() const {
  if (linux::exists(data.membership_file())) return Role::kNode;
  return linux::exists(data.last_start_file()) ? Role::kServer : Role::kNone;
}

pid_t Host::running_process() const {
  const std::string file = data.data_dir + "/lock";  // process/instance_lock.h
  const Descriptor lock(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  if (!lock.valid() || ::flock(lock.get(), LOCK_SH | LOCK_NB) == 0) return 0;
  // The holder may run in a container, whose process ids mean other processes here.
  const pid_t pid = linux::read_pid_file(file);
  const std::string descriptors = fmt::format("/proc/{}/fd/", pid);
  for (const std::string& name : linux::list_dir(descriptors)) {
    std::error_code error;
    // The name is compared first, because another descriptor may lead to a disk that hangs.
    if (std::filesystem::read_symlink(descriptors + name, error).filename() == "lock" &&
        std::filesystem::equivalent(descriptors + name, file, error))
      return pid;
  }
  return 0;
}

pid_t Host::process_of(const std::string& program) const {
  const pid_t pid = linux::read_pid_file(data.data_dir + "/lock");
  std::error_code error;
  return std::filesystem::equivalent(path(fmt::format("/proc/{}/exe", pid)), program, error) ? pid : 0;
}

std::string Host::unit() const { return unit_name(is_node()); }

std::string Host::unit_file(std::string_view name) const { return path(fmt::format("/etc/systemd/system/{}", name)); }

pid_t Host::main_process(const std::string& unit) const {
  const std::string line = service_manager({"show", "--property=MainPID", unit}).value_or("");
  pid_t pid = 0;
  std::from_chars(line.data() + (line.find('=') + 1), line.data() + line.size(), pid);
  return pid;
}

std::string Host::log_tail(const std::string& unit) const {
  if (!root.empty()) return {};
  return linux::run_program({"journalctl", "--unit=" + unit, "--lines=15", "--output=cat"}).value_or("");
}

// systemd knows JSON's escapes, and expands percent signs.
std::string quoted_for_unit(const std::string& word) {
  std::string quoted;
  append_json_string(word, quoted);
  return replace_all(quoted, "%", "%%");
}

}  // namespace trireme::host
