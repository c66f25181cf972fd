#include "linux/process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "base/cut_off.h"
#include "base/descriptor.h"
#include "base/poll_timeout.h"
#include "base/text.h"
#include "base/wakeup.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "linux/socket_handover.h"

extern char** environ;

namespace trireme::linux {
namespace {

Status system_error(std::string_view what) {
  return Status::internal(fmt::format("{}: {}", what, std::strerror(errno)));
}

/// True when the process behind the descriptor has ended within `timeout`. The cut-off leaves it only a moment.
bool wait_for_end(int pidfd, Duration timeout) {
  constexpr int kMillisecondsAfterCutOff = 300;
  const Wakeup cut;
  const std::stop_callback wake(cut_off(), [&] { cut.notify(); });
  pollfd entries[] = {{pidfd, POLLIN, 0}, {cut.fd(), POLLIN, 0}};
  const int milliseconds = poll_timeout(timeout);
  return ::poll(entries, 2, milliseconds) > 0 &&
         ::poll(entries, 1, std::min(milliseconds, kMillisecondsAfterCutOff)) > 0;
}

/// What a started program gets of this process's environment, and `added`.
std::vector<std::string> environment_with(const Environment& added) {
  std::vector<std::string> result;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable(*entry);
    const std::string_view name = variable.substr(0, variable.find('='));
    if (!is_service_variable(name) && std::ranges::count(added, name, &Environment::value_type::first) == 0)
      result.emplace_back(variable);
  }
  for (const auto& [name, value] : added) result.push_back(fmt::format("{}={}", name, value));
  return result;
}

std::vector<char*> pointers(std::vector<std::string>& words) {
  std::vector<char*> result;
  for (std::string& word : words) result.push_back(word.data());
  result.push_back(nullptr);
  return result;
}

/// For the child, between fork and exec: the program gets its three standard streams and nothing else. Libraries open
/// sockets without O_CLOEXEC, and a port that a container's shim holds, too, stays taken when this process has gone.
/// Async-signal-safe.
void keep_only_standard_streams() {
  constexpr unsigned kCloseOnExec = 4;  // CLOSE_RANGE_CLOEXEC, Linux 5.11
  if (::syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, kCloseOnExec) == 0) return;
  constexpr int kMost = 4096;
  for (int descriptor = STDERR_FILENO + 1; descriptor < kMost; ++descriptor) {
    ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  }
}

/// What a program writes to two descriptors until it closes both.
Result<std::array<std::string, 2>> read_to_end(std::array<int, 2> descriptors, std::optional<Duration> timeout,
                                               const std::stop_token& stop, const std::stop_token& cut) {
  constexpr size_t kMostBytes = size_t{16} << 20;
  const auto began = std::chrono::steady_clock::now();
  std::array<std::string, 2> texts;
  const Wakeup stopped;
  const std::stop_callback wake(stop, [&] { stopped.notify(); });
  const std::stop_callback wake_at_cut(cut, [&] { stopped.notify(); });
  pollfd entries[] = {{descriptors[0], POLLIN, 0}, {descriptors[1], POLLIN, 0}, {stopped.fd(), POLLIN, 0}};
  while (entries[0].fd >= 0 || entries[1].fd >= 0) {
    const int milliseconds = timeout ? poll_timeout(*timeout - (std::chrono::steady_clock::now() - began)) : -1;
    if (milliseconds == 0) return Status::timeout("the program did not end in time");
    if (::poll(entries, std::size(entries), milliseconds) < 0) {
      if (errno == EINTR) continue;
      return system_error("poll");
    }
    if (stop.stop_requested() || cut.stop_requested()) return Status::timeout("the program was stopped");
    for (size_t i = 0; i < texts.size(); ++i) {
      if (entries[i].fd < 0 || entries[i].revents == 0) continue;
      char buffer[4096];
      const ssize_t got = ::read(entries[i].fd, buffer, sizeof buffer);
      if (got <= 0) entries[i].fd = -1;
      if (got > 0) texts[i].append(buffer, static_cast<size_t>(got));
      if (texts[i].size() > kMostBytes) return Status::internal("the program wrote more than 16 MiB");
    }
  }
  return texts;
}

struct Pipe {
  Descriptor read_end;
  Descriptor write_end;

  bool open() {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return false;
    read_end = Descriptor(ends[0]);
    write_end = Descriptor(ends[1]);
    return true;
  }
  void close_write() { write_end = {}; }
};

/// `input` and `output` become the program's standard input and output, unless they are -1.
Result<pid_t> spawn_program(const SpawnOptions& options, const std::vector<Descriptor>& sockets, int input,
                            int output) {
  std::vector<std::string> arguments = options.arguments;
  auto program = find_program(arguments.at(0));
  if (!program) return Status::not_found(fmt::format("program {} not found on PATH", arguments[0]));
  std::vector<std::string> environment = environment_with(options.environment);
  std::vector<char*> argument_pointers = pointers(arguments);
  std::vector<char*> environment_pointers = pointers(environment);

  int log = -1;
  if (!options.log_file.empty()) {
    log = ::open(options.log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (log < 0) return system_error("open " + options.log_file);
  }
  // The child reports a failed exec through this pipe, which a successful one closes.
  Pipe failure;
  if (!failure.open()) {
    if (log >= 0) ::close(log);
    return system_error("pipe");
  }

  pid_t pid = ::fork();
  if (pid == 0) {
    // Only async-signal-safe calls between fork and exec.
    if (options.new_session) ::setsid();
    if (options.ends_with_thread) ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(input >= 0 ? input : ::open("/dev/null", O_RDONLY), STDIN_FILENO);
    if (log >= 0) {
      ::dup2(log, STDOUT_FILENO);
      ::dup2(log, STDERR_FILENO);
    }
    if (output >= 0) ::dup2(output, STDOUT_FILENO);
    keep_only_standard_streams();
    for (const Descriptor& socket : sockets) ::fcntl(socket.get(), F_SETFD, 0);
    ::execve(program->c_str(), argument_pointers.data(), environment_pointers.data());
    int error = errno;
    [[maybe_unused]] ssize_t written = ::write(failure.write_end.get(), &error, sizeof error);
    ::_exit(127);
  }
  if (log >= 0) ::close(log);
  if (pid < 0) return system_error("fork");
  failure.close_write();
  int error = 0;
  ssize_t got;
  do {
    got = ::read(failure.read_end.get(), &error, sizeof error);
  } while (got < 0 && errno == EINTR);
  if (got > 0) {
    ::waitpid(pid, nullptr, 0);
    errno = error;
    return system_error("start " + *program);
  }
  return pid;
}

}  // namespace

Result<pid_t> spawn_with_sockets(const SpawnOptions& options, const std::vector<Descriptor>& sockets) {
  return spawn_program(options, sockets, /*input=*/-1, /*output=*/-1);
}

Result<PipedChild> PipedChild::spawn(const SpawnOptions& options) {
  Pipe input;
  Pipe output;
  if (!input.open() || !output.open()) return system_error("pipe");
  TRY_ASSIGN(const pid_t pid, spawn_program(options, {}, input.read_end.get(), output.write_end.get()));
  return PipedChild{pid, std::move(input.write_end), std::move(output.read_end)};
}

bool PipedChild::finish() {
  input = {};
  output = {};
  int status = 0;
  return ::waitpid(pid, &status, 0) == pid && status == 0;
}

Result<ChildProcess> ChildProcess::spawn(const SpawnOptions& options) {
  TRY_ASSIGN(const pid_t pid, spawn_with_sockets(options, {}));
  return ChildProcess(pid);
}

bool ChildProcess::running() {
  if (!ended_ && ::waitpid(pid_, nullptr, WNOHANG) != 0) ended_ = true;
  return !ended_;
}

void ChildProcess::terminate(Duration grace) {
  if (!running()) return;
  ::kill(pid_, SIGTERM);
  const Descriptor pidfd(pidfd_open(pid_));
  if (!pidfd.valid() || !wait_for_end(pidfd.get(), grace)) ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
  ended_ = true;
}

Status replace_process(std::vector<std::string> arguments) {
  ::signal(SIGPIPE, SIG_DFL);
  ::execvp(arguments.at(0).c_str(), pointers(arguments).data());
  return errno_status("start", arguments[0], errno);
}

void terminate_process(pid_t pid, Duration grace) {
  const Descriptor pidfd(pidfd_open(pid));
  if (!pidfd.valid()) return;
  ::kill(pid, SIGTERM);
  if (!wait_for_end(pidfd.get(), grace)) {
    ::kill(pid, SIGKILL);
    wait_for_end(pidfd.get(), std::chrono::seconds(10));
  }
  ::waitpid(pid, nullptr, WNOHANG);  // in case it was a child
}

int usable_cores() {
  cpu_set_t allowed;
  return ::sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? std::max(CPU_COUNT(&allowed), 1) : 1;
}

std::vector<std::string> blocked_threads() {
  std::vector<std::string> blocked;
  for (const std::string& id : list_dir("/proc/self/task")) {
    const std::string folder = "/proc/self/task/" + id;
    const std::string stat = read_file(folder + "/stat").value_or("");  // "ID (NAME) STATE ..."
    const size_t begin = stat.find('(') + 1, end = stat.rfind(") D ");
    if (end == std::string::npos) continue;
    blocked.push_back(
        fmt::format("{} in {}", stat.substr(begin, end - begin), read_file(folder + "/wchan").value_or("?")));
  }
  return blocked;
}

std::vector<pid_t> all_processes() {
  std::vector<pid_t> found;
  for (const std::string& entry : list_dir("/proc")) {
    if (entry.find_first_not_of("0123456789") == std::string::npos)
      found.push_back(static_cast<pid_t>(std::stol(entry)));
  }
  return found;
}

int pidfd_open(pid_t pid) { return static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)); }

pid_t read_pid_file(const std::string& path) {
  const std::string text = read_file(path).value_or("");
  pid_t pid = 0;
  std::from_chars(text.data(), text.data() + text.size(), pid);
  return std::max(pid, 0);
}

pid_t find_daemon(const std::string& pid_file, std::string_view program, const std::string& argument) {
  // A process id may have been given to another program since.
  const pid_t recorded = read_pid_file(pid_file);
  if (recorded != 0 && std::ranges::count(command_line_of(recorded), argument) > 0) return recorded;
  std::error_code ignored;
  for (const pid_t pid : all_processes()) {
    const std::string folder = fmt::format("/proc/{}", pid);
    if (read_file(folder + "/comm").value_or("") != fmt::format("{}\n", program)) continue;
    if (std::ranges::count(command_line_of(pid), argument) > 0 &&
        std::filesystem::read_symlink(folder + "/ns/pid", ignored) ==
            std::filesystem::read_symlink("/proc/self/ns/pid", ignored)) {
      return pid;
    }
  }
  return 0;
}

std::optional<std::string> executable_of(pid_t pid) {
  std::error_code error;
  auto target = std::filesystem::read_symlink(fmt::format("/proc/{}/exe", pid), error);
  if (error) return std::nullopt;
  std::string path = target.string();
  constexpr std::string_view kReplaced = " (deleted)";  // the kernel's mark, after an upgrade of the package
  if (path.ends_with(kReplaced)) path.resize(path.size() - kReplaced.size());
  return path;
}

std::vector<std::string> command_line_of(pid_t pid) {
  constexpr auto kLongestStart = std::chrono::seconds(1);
  const auto deadline = std::chrono::steady_clock::now() + kLongestStart;
  while (true) {
    std::ifstream file(fmt::format("/proc/{}/cmdline", pid), std::ios::binary);
    std::vector<std::string> words;
    for (std::string word; std::getline(file, word, '\0');) words.push_back(word);
    // Between two programs (execve) a living process has no words for a moment. Neither have ended processes and kernel
    // threads, but they have no executable either.
    if (!words.empty() || !executable_of(pid) || std::chrono::steady_clock::now() > deadline) return words;
    std::this_thread::sleep_for(std::chrono::microseconds(100));
  }
}

std::optional<std::string> find_program(const std::string& name, const std::vector<std::string>& extra_folders) {
  if (name.contains('/')) {
    return ::access(name.c_str(), X_OK) == 0 ? std::optional(name) : std::nullopt;
  }
  std::vector<std::string> folders;
  const char* path = std::getenv("PATH");
  std::stringstream list(path != nullptr ? path : "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
  for (std::string folder; std::getline(list, folder, ':');) folders.push_back(folder);
  folders.insert(folders.end(), extra_folders.begin(), extra_folders.end());
  for (const std::string& folder : folders) {
    std::string candidate = folder + "/" + name;
    if (::access(candidate.c_str(), X_OK) == 0) return candidate;
  }
  return std::nullopt;
}

Result<std::string> run_program(const std::vector<std::string>& arguments, const RunOptions& options) {
  if (is_cut_off()) return Status::timeout(kCutOffMessage);
  auto program = find_program(arguments.at(0));
  if (!program) return Status::not_found(fmt::format("program {} not found on PATH", arguments[0]));
  std::vector<std::string> words = arguments;
  std::vector<char*> argument_pointers = pointers(words);
  std::vector<std::string> environment = environment_with(options.environment);
  std::vector<char*> environment_pointers = pointers(environment);
  // The input is a file in memory, because writing to a pipe would block if the program did not read it.
  const Descriptor input(::memfd_create("input", MFD_CLOEXEC));
  if (::pwrite(input.get(), options.input.data(), options.input.size(), 0) != std::ssize(options.input))
    return system_error("memfd");
  Pipe output;
  Pipe errors;
  if (!output.open() || !errors.open()) return system_error("pipe");
  pid_t pid = ::fork();
  if (pid == 0) {
    if (!options.interactive) ::dup2(input.get(), STDIN_FILENO);
    ::dup2(output.write_end.get(), STDOUT_FILENO);
    if (!options.interactive) ::dup2(errors.write_end.get(), STDERR_FILENO);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    if (!options.folder.empty() && ::chdir(options.folder.c_str()) != 0) ::_exit(127);
    if (options.stop.stop_possible()) {
      ::setpgid(0, 0);                     // A stop also ends the program's children.
      ::prctl(PR_SET_PDEATHSIG, SIGTERM);  // After a kill, it must not run beside the one that the next start runs.
    }
    keep_only_standard_streams();
    ::execve(program->c_str(), argument_pointers.data(), environment_pointers.data());
    ::_exit(127);
  }
  if (pid < 0) return system_error("fork");
  output.close_write();
  errors.close_write();
  auto texts = read_to_end({output.read_end.get(), errors.read_end.get()}, options.timeout, options.stop,
                           options.must_finish ? std::stop_token() : cut_off());
  if (!texts.ok() && options.stop.stop_possible()) {
    ::kill(-pid, SIGTERM);
    static_cast<void>(
        read_to_end({output.read_end.get(), errors.read_end.get()}, std::chrono::seconds(5), {}, cut_off()));
    ::kill(-pid, SIGKILL);
  }
  if (!texts.ok()) ::kill(pid, SIGKILL);
  int status = 0;
  ::waitpid(pid, &status, 0);
  const std::string command = options.quote_arguments ? join_texts(arguments, " ") : arguments[0];
  if (!texts.ok()) return texts.status().with_context(command);
  auto& [printed, complaints] = *texts;
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return std::move(printed);
  while (!complaints.empty() && complaints.back() == '\n') complaints.pop_back();
  if (complaints.empty() && WIFEXITED(status)) complaints = fmt::format("exit code {}", WEXITSTATUS(status));
  return Status::internal(fmt::format("{}: {}", command, complaints));
}

}  // namespace trireme::linux
