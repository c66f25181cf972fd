#include "cluster/piped_program.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include <cerrno>
#include <csignal>

#include "linux/file.h"

namespace trireme::cluster {
namespace {

bool open_pipe(Descriptor& read_end, Descriptor& write_end) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return false;
  read_end = Descriptor(ends[0]);
  write_end = Descriptor(ends[1]);
  return true;
}

}  // namespace

Result<PipedProgram> PipedProgram::start(std::vector<std::string> words, bool is_silent) {
  PipedProgram program;
  Descriptor its_input;
  Descriptor its_output;
  if (!open_pipe(its_input, program.input) || !open_pipe(program.output, its_output))
    return linux::errno_status("open a pipe to", words.front(), errno);
  std::vector<char*> arguments(words.size() + 1);
  for (size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, its_input.get(), STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, its_output.get(), STDOUT_FILENO);
  if (is_silent) ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  // This process ignores SIGPIPE, but the child should end silently when its output is no longer read.
  sigset_t restored;
  sigemptyset(&restored);
  sigaddset(&restored, SIGPIPE);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigdefault(&attributes, &restored);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
  const int error = ::posix_spawnp(&program.pid, arguments[0], &actions, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return linux::errno_status("start", words.front(), error);
  return program;
}

bool PipedProgram::finish() {
  input = Descriptor();
  output = Descriptor();
  int status = 0;
  return ::waitpid(pid, &status, 0) == pid && status == 0;
}

Status read_pieces(int descriptor, const std::function<Status(std::string_view piece)>& take) {
  std::string buffer(256 << 10, '\0');
  while (true) {
    const ssize_t size = ::read(descriptor, buffer.data(), buffer.size());
    if (size == 0) return {};
    if (size < 0 && errno != EINTR) return linux::errno_status("read", "the input", errno);
    if (size > 0) TRY(take({buffer.data(), static_cast<size_t>(size)}));
  }
}

}  // namespace trireme::cluster
