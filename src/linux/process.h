#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/result.h"

/// Programs that Trireme starts and minds.
namespace trireme::linux {

/// Variables that are added to this process's own, and replace those of the same name.
using Environment = std::vector<std::pair<std::string, std::string>>;

struct SpawnOptions {
  std::vector<std::string> arguments;  ///< arguments[0] is the program, searched on PATH.
  Environment environment;
  std::string log_file;           ///< Appended with stdout and stderr, mode 0600; empty: this process's own streams.
  bool new_session = false;       ///< Not reached by the terminal's Ctrl-C, and outlives this process.
  bool ends_with_thread = false;  ///< The kernel kills it when the calling thread ends.
};

/// A child process. Destruction does not end it.
class ChildProcess {
 public:
  static Result<ChildProcess> spawn(const SpawnOptions& options);

  pid_t pid() const { return pid_; }
  /// False once it has ended; reaps it then.
  bool running();
  /// SIGTERM, then SIGKILL after `grace`; returns when it has ended.
  void terminate(Duration grace);

 private:
  explicit ChildProcess(pid_t pid) : pid_(pid) {}
  pid_t pid_;
  bool ended_ = false;
};

/// A child process whose standard input and output are pipes, for streams of any size.
struct PipedChild {
  pid_t pid = 0;
  Descriptor input;
  Descriptor output;

  /// Without a `log_file` the child has this process's standard error, on which sudo may ask for a password.
  static Result<PipedChild> spawn(const SpawnOptions& options);
  /// Closes the pipes, waits, and returns whether the program has succeeded. Call it once.
  bool finish();
};

/// Replaces this process by a program, which is searched on PATH. Returns only after a failure.
Status replace_process(std::vector<std::string> arguments);

/// Ends any process (also one that is not a child) and waits until it has gone: SIGTERM, then SIGKILL after `grace`.
/// The cut-off of this process (base/cut_off.h) shortens the wait.
void terminate_process(pid_t pid, Duration grace);

/// How many processors this process may run on; at least 1.
int usable_cores();

/// The threads of this process that wait uninterruptibly, as for a disk or a mount: "NAME in KERNEL_FUNCTION".
std::vector<std::string> blocked_threads();

/// The ids of all processes that this one sees.
std::vector<pid_t> all_processes();

/// A descriptor that is readable once the process has ended; -1 and errno when there is none.
int pidfd_open(pid_t pid);

/// The process id in a file; 0 when there is none.
pid_t read_pid_file(const std::string& path);

/// The process that an earlier run has started with `argument`; 0 when there is none. If that run was killed before it
/// wrote `pid_file`, the process is found by its name, `program`. Processes in containers do not count.
pid_t find_daemon(const std::string& pid_file, std::string_view program, const std::string& argument);

/// The program a process runs ("/usr/bin/containerd"), also when its file was replaced meanwhile; nothing when there is
/// no such process.
std::optional<std::string> executable_of(pid_t pid);

/// Its command line's words; empty when there is no such process.
std::vector<std::string> command_line_of(pid_t pid);

/// The full path of a program on PATH or in one of `extra_folders`.
std::optional<std::string> find_program(const std::string& name, const std::vector<std::string>& extra_folders = {});

struct RunOptions {
  std::string input;  ///< The program's standard input.
  Environment environment;
  std::optional<Duration> timeout;
  std::stop_token stop = {};    ///< A request ends the program: SIGTERM, and SIGKILL after five seconds.
  bool interactive = false;     ///< The program has this process's standard input and standard error.
  std::string folder = {};      ///< Its working directory; empty: that of this process.
  bool quote_arguments = true;  ///< Whether a failure's message has the whole command line.
  bool must_finish = false;     ///< The cut-off of this process does not end the program.
};

/// Runs a program to its end and returns its standard output; a non-zero exit is Internal with its standard error. A
/// program that exceeds its timeout or writes more than 16 MiB is killed.
Result<std::string> run_program(const std::vector<std::string>& arguments, const RunOptions& options = {});

}  // namespace trireme::linux
