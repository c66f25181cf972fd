#include "linux/survivors.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <map>

#include "base/cut_off.h"
#include "base/descriptor.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "base/word_list.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::linux {
namespace {

using NamedTexts = std::map<std::string, std::string>;

/// Other variables differ from one login to the next, and must not cost a restart.
constexpr std::string_view kInheritedVariables =
    "HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy SSL_CERT_FILE SSL_CERT_DIR LD_LIBRARY_PATH "
    "LD_PRELOAD GLIBC_TUNABLES GODEBUG GOGC GOMAXPROCS GOMEMLIMIT GOTRACEBACK TMPDIR TZ";

/// These two lists are those of Go's crypto/x509.
constexpr std::string_view kCaBundles =
    "/etc/ssl/certs/ca-certificates.crt:/etc/pki/tls/certs/ca-bundle.crt:/etc/ssl/ca-bundle.pem:"
    "/etc/pki/tls/cacert.pem:/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem:/etc/ssl/cert.pem";
constexpr std::string_view kCaFolders = "/etc/ssl/certs:/etc/pki/tls/certs";

std::string proc_file(pid_t pid, std::string_view name) {
  return read_file(fmt::format("/proc/{}/{}", pid, name)).value_or("");
}

NamedTexts parse_assignments(std::string_view text, char separator) {
  NamedTexts values;
  for (const std::string_view entry : split(text, separator)) {
    if (const size_t at = entry.find('='); at != std::string_view::npos)
      values.emplace(entry.substr(0, at), entry.substr(at + 1));
  }
  return values;
}

NamedTexts variables_of(pid_t pid) {
  if (pid != ::getpid()) return parse_assignments(proc_file(pid, "environ"), '\0');
  NamedTexts own;  // That file lacks what setenv has changed.
  for (char** entry = environ; *entry != nullptr; ++entry) own.merge(parse_assignments(*entry, '\0'));
  return own;
}

std::vector<std::string_view> paths_in(const NamedTexts& variables, const char* name, std::string_view otherwise) {
  const auto found = variables.find(name);
  return split_list(found == variables.end() || found->second.empty() ? otherwise : std::string_view(found->second),
                    ':');
}

std::string short_digest(std::string_view text) { return fmt::format("{:016x}", fnv1a_64(text)); }

std::string digest_of_cas(const NamedTexts& variables) {
  std::string digests;
  const auto add = [&](const std::string& file) {
    if (std::error_code error; std::filesystem::is_regular_file(file, error))
      digests += short_digest(read_file(file).value_or(""));
  };
  for (const std::string_view file : paths_in(variables, "SSL_CERT_FILE", kCaBundles)) add(std::string(file));
  for (const std::string_view folder : paths_in(variables, "SSL_CERT_DIR", kCaFolders)) {
    for (const std::string& name : list_dir(std::string(folder))) add(fmt::format("{}/{}", folder, name));
  }
  return short_digest(digests);
}

/// Empty if the program is not installed.
std::string installed_version_of(std::string_view program, const NamedTexts& variables) {
  auto folders = paths_in(variables, "PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin");
  folders.insert(folders.end(), {"/usr/sbin", "/usr/local/sbin"});
  for (const std::string_view folder : folders) {
    const std::string path = fmt::format("{}/{}", folder, program);
    if (struct stat file = {}; ::access(path.c_str(), X_OK) == 0 && ::stat(path.c_str(), &file) == 0)
      return fmt::format("{} {} {}.{}", file.st_ino, file.st_size, file.st_mtim.tv_sec, file.st_mtim.tv_nsec);
  }
  return {};
}

/// What a launch by the process `parent` would give. The launched process itself does not show that, because Go raises
/// its limit of open files and nginx overwrites its environment.
/// `search_path` replaces the PATH of `parent`, whose changes by setenv another process cannot see.
NamedTexts launch_conditions(const Survivor& survivor, pid_t parent, const std::string& search_path = {}) {
  NamedTexts variables = variables_of(parent);
  if (variables.empty() && parent != ::getpid()) return {};  // The process has ended, or is another user's.
  if (!search_path.empty()) variables["PATH"] = search_path;
  std::string inherited;
  for (const auto& [name, value] : variables) {
    if (is_among(kInheritedVariables, name) || name.starts_with(survivor.variable_prefix))
      inherited += fmt::format("{}={}\n", name, value);
  }
  return {{"program", installed_version_of(survivor.name, variables)},
          {"resource limits", short_digest(proc_file(parent, "limits"))},
          {"environment", short_digest(inherited)},
          {"CAs", survivor.caches_system_cas ? digest_of_cas(variables) : ""}};
}

/// "PID START_TIME", because process ids are reused. Empty if the process has ended.
std::string process_identity(pid_t pid) {
  constexpr size_t kStartTime = 19;  // Counted from the state, which follows the name.
  const std::string stat = proc_file(pid, "stat");
  const auto fields = split_list(std::string_view(stat).substr(stat.rfind(')') + 1), ' ');
  return fields.size() > kStartTime && fields[0] != "Z" ? fmt::format("{} {}", pid, fields[kStartTime]) : "";
}

/// What is empty or missing on either side is unknown, and so no change.
std::vector<std::string> changes_since_launch(pid_t pid, const NamedTexts& recorded, const NamedTexts& present) {
  std::vector<std::string> changes;
  for (const auto& [name, value] : present) {
    const auto before = recorded.find(name);
    if (!value.empty() && before != recorded.end() && before->second != value) changes.push_back(name);
  }
  const std::string maps = proc_file(pid, "maps");
  const std::string program = executable_of(pid).value_or("") + " (deleted)";
  for (const std::string_view line : split(maps, '\n')) {
    if (!line.ends_with(" (deleted)") || !line.contains(" r-xp ") || line.contains(" /memfd:")) continue;
    const std::string replaced = line.ends_with(program) ? "program" : "libraries";
    // An upgrade gives an unchanged program a second name, and a later one removes the first.
    if (struct stat file = {}; replaced == "program" && recorded.contains("program") &&
                               ::stat(fmt::format("/proc/{}/exe", pid).c_str(), &file) == 0 && file.st_nlink > 0)
      continue;
    if (std::ranges::count(changes, replaced) == 0) changes.push_back(replaced);
  }
  return changes;
}

}  // namespace

void KeptProcess::record(pid_t pid, std::string_view flags) const {
  std::string text = fmt::format("{}\nprocess={}\nflags={}\npath={}\n", pid, process_identity(pid), short_digest(flags),
                                 variables_of(::getpid())["PATH"]);
  for (const auto& [name, value] : launch_conditions(survivor_, ::getpid()))
    text += fmt::format("{}={}\n", name, value);
  static_cast<void>(write_file(file_, text));
}

bool KeptProcess::needs_renewal(pid_t pid, std::string_view flags) const {
  ::kill(pid, SIGCONT);
  NamedTexts recorded = parse_assignments(read_file(file_).value_or(""), '\n');
  NamedTexts present = launch_conditions(survivor_, ::getpid());
  present["flags"] = short_digest(flags);
  const bool is_unrecorded = recorded.empty() ? !exists(file_) : recorded["process"] != process_identity(pid);
  const std::string changes =
      is_unrecorded ? "Trireme's release" : join_texts(changes_since_launch(pid, recorded, present), ", ");
  if (!changes.empty()) log::info(fmt::format("The running {} is outdated", survivor_.name), {{"changed", changes}});
  return !changes.empty();
}

std::vector<std::string> KeptProcess::outdated(pid_t service) const {
  const pid_t pid = read_pid_file(file_);
  NamedTexts recorded = parse_assignments(read_file(file_).value_or(""), '\n');
  if (recorded["process"].empty() || recorded["process"] != process_identity(pid)) return {};
  return changes_since_launch(pid, recorded, launch_conditions(survivor_, service, recorded["path"]));
}

Status end_for_renewal(std::string_view name, pid_t pid, Duration timeout) {
  const Descriptor process(pidfd_open(pid));
  if (!process.valid()) return errno == ESRCH ? Status() : errno_status("watch", name, errno);
  for (const int number : {SIGTERM, SIGCONT}) ::kill(pid, number);
  pollfd ended{process.get(), POLLIN, 0};
  wait_until([&] { return ::poll(&ended, 1, 0) > 0 || is_cut_off(); }, timeout);
  if (ended.revents == 0) {
    return Status::timeout(
        fmt::format("{} must restart, but has not ended yet; if it hangs for good, run `kill -KILL {}`", name, pid));
  }
  ::waitpid(pid, nullptr, WNOHANG);  // It may be a child.
  return {};
}

}  // namespace trireme::linux
