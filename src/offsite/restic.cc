#include "offsite/restic.h"

#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <optional>
#include <utility>

#include "base/descriptor.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::offsite {
namespace {

constexpr int kPollMilliseconds = 250;
constexpr size_t kMaxOutputBytes = size_t{16} << 20;
constexpr size_t kMaxCauseBytes = 300;
constexpr std::string_view kRetrying = "returned error, retrying after";
constexpr std::string_view kNoBucket = "bucket does not exist";
/// The service protects itself from the OOM killer, which its children inherit.
constexpr const char* kLauncher = R"(echo 500 >/proc/self/oom_score_adj; cd "$0" && exec nice restic "$@")";

int64_t number_at(const std::vector<std::string_view>& words, size_t index) {
  int64_t number = 0;
  if (index < words.size()) std::from_chars(words[index].data(), words[index].data() + words[index].size(), number);
  return number;
}

/// Grows by one for each 16 KiB that the process has read or written, and for each quarter of a second that it has
/// computed.
int64_t work_done_by(pid_t pid) {
  const std::string io = replace_all(linux::read_file(fmt::format("/proc/{}/io", pid)).value_or(""), "\n", " ");
  const std::string stat = linux::read_file(fmt::format("/proc/{}/stat", pid)).value_or("");
  const auto bytes = split(io, ' ');
  const auto times = split(std::string_view(stat).substr(stat.rfind(')') + 1), ' ');
  return ((number_at(bytes, 1) + number_at(bytes, 3)) >> 14) +
         (number_at(times, 12) + number_at(times, 13)) * 4 / ::sysconf(_SC_CLK_TCK);
}

/// The line of restic's output that says most about a failure.
std::string cause_in(std::string_view output) {
  const std::vector<std::string_view> lines = split_list(output, '\n');
  std::string_view cause = lines.empty() ? "restic has ended without a message" : lines.front();
  for (const std::string_view mark : {std::string_view("error"), kRetrying, std::string_view("Fatal: ")}) {
    const auto found = std::ranges::find_if(lines, [&](std::string_view line) { return line.contains(mark); });
    if (found != lines.end()) cause = *found;
  }
  if (cause.starts_with("{")) cause = cause.substr(std::min(cause.find("Fatal: "), cause.size() - 1));
  if (const size_t at = cause.find(kRetrying); at != cause.npos) cause.remove_prefix(cause.find(": ", at) + 2);
  if (cause.starts_with("Fatal: ")) cause.remove_prefix(cause.find(' ') + 1);
  return std::string(cause.substr(0, std::min({cause.find("\\n"), cause.find("\"}"), kMaxCauseBytes})));
}

/// restic retries these, too, although no retry can help.
bool is_lasting_refusal(std::string_view output) {
  constexpr std::string_view kCauses[] = {kNoBucket, "x509: ", "signature we calculated", "Access Key Id you provided"};
  return std::ranges::any_of(kCauses, [&](std::string_view cause) { return output.contains(cause); });
}

/// Decides when a run has become hopeless. restic itself retries a request for a quarter of an hour.
class Watchdog {
 public:
  explicit Watchdog(Duration timeout) : timeout_(timeout) {}

  Status check(pid_t pid, std::string_view output) {
    const Duration now = real_clock()->monotonic();
    if (const int64_t work = work_done_by(pid); std::exchange(work_, work) != work) worked_at_ = now;
    const size_t retry = output.rfind(kRetrying);
    const bool is_retrying = retry != output.npos && output.find("operation successful after", retry) == output.npos;
    if (!is_retrying) succeeded_at_ = now;
    if (is_retrying && (now - succeeded_at_ > timeout_ || is_lasting_refusal(output.substr(retry))))
      return {output.contains(kNoBucket) ? Reason::kNotFound : Reason::kServiceUnavailable,
              cause_in(output.substr(retry))};
    if (now - worked_at_ > timeout_) return Status::timeout("the storage does not answer (backup-idle-timeout)");
    return output.size() < kMaxOutputBytes ? Status() : Status::internal(cause_in(output));
  }

 private:
  const Duration timeout_;
  int64_t work_ = 0;
  Duration worked_at_ = real_clock()->monotonic();
  Duration succeeded_at_ = worked_at_;
};

void append_new_output(const Descriptor& file, std::string& output) {
  std::array<char, 4096> buffer{};
  while (output.size() < kMaxOutputBytes) {
    const ssize_t size = ::pread(file.get(), buffer.data(), buffer.size(), static_cast<off_t>(output.size()));
    if (size <= 0) return;
    output.append(buffer.data(), static_cast<size_t>(size));
  }
}

bool lacks_repository(std::string_view output) {
  constexpr std::string_view kCauses[] = {"repository does not exist", "key does not exist", kNoBucket, "no such file",
                                          "file does not exist",       "/> does not exist"};
  return output.contains("unable to open config file") &&
         std::ranges::any_of(kCauses, [&](std::string_view cause) { return output.contains(cause); });
}

/// Whether restic has only missed files that were deleted while it ran.
bool has_only_lost_files(std::string_view output) {
  const std::vector<std::string_view> lines = split_list(output, '\n');
  return std::ranges::all_of(lines, [](std::string_view line) {
    return !line.starts_with("error") || line.contains("no such file or directory");
  });
}

}  // namespace

Status check_restic_is_installed() {
  if (linux::find_program("restic")) return {};
  return Status::not_found("restic is not installed: use the full release, or `apt-get install restic`");
}

Restic::Ended Restic::run_once(const std::vector<std::string>& arguments, const std::string& folder) const {
  if (Status installed = check_restic_is_installed(); !installed.ok()) return {std::move(installed)};
  const Descriptor log(::memfd_create("restic", MFD_CLOEXEC));
  const Descriptor authority(::memfd_create("authority", MFD_CLOEXEC));
  if (!log.valid() || !authority.valid()) return {linux::errno_status("make a file in memory for", "restic", errno)};
  linux::SpawnOptions spawn{.arguments = {"/bin/sh", "-c", kLauncher, folder, "--repo=" + repository_.address},
                            .log_file = fmt::format("/proc/self/fd/{}", log.get()),
                            .ends_with_thread = true};
  // These would outrank the repository's own, if the caller's shell had them.
  Variables variables = {{"RESTIC_PASSWORD_FILE", ""}, {"RESTIC_PASSWORD_COMMAND", ""}, {"RESTIC_REPOSITORY_FILE", ""}};
  variables.insert(repository_.variables.begin(), repository_.variables.end());
  if (!repository_.authority_pem.empty()) {
    const std::string file = fmt::format("/proc/{}/fd/{}", ::getpid(), authority.get());
    if (Status written = linux::write_existing(file, repository_.authority_pem); !written.ok()) return {written};
    spawn.arguments.push_back("--cacert=" + file);
  }
  if (options_.folder.empty()) {
    spawn.arguments.emplace_back("--no-cache");
  } else {
    if (Status made = linux::make_dirs(options_.folder, 0700); !made.ok()) return {std::move(made)};
    spawn.arguments.insert(spawn.arguments.end(), {"--cache-dir=" + options_.folder + "/cache", "--cleanup-cache"});
    variables["TMPDIR"] = options_.folder;
  }
  spawn.arguments.insert(spawn.arguments.end(), arguments.begin(), arguments.end());
  spawn.environment.assign(variables.begin(), variables.end());
  auto child = linux::ChildProcess::spawn(spawn);
  if (!child.ok()) return {child.status()};

  Ended ended;
  Watchdog watchdog(options_.idle_timeout);
  const Descriptor process(linux::pidfd_open(child->pid()));
  int exit_status = 0;
  while (ended.status.ok() && ::waitpid(child->pid(), &exit_status, WNOHANG) == 0) {
    pollfd end{process.get(), POLLIN, 0};
    ::poll(&end, 1, kPollMilliseconds);
    append_new_output(log, ended.output);
    ended.status =
        options_.stop.stop_requested() ? Status::timeout("stopped") : watchdog.check(child->pid(), ended.output);
  }
  if (!ended.status.ok()) {
    ::kill(child->pid(), SIGINT);  // restic removes its lock then.
    child->terminate(std::chrono::seconds(2));
    return ended;
  }
  append_new_output(log, ended.output);
  if (WIFSIGNALED(exit_status)) {
    ended.status = Status::internal(fmt::format("restic was killed by signal {}", WTERMSIG(exit_status)));
  } else if (exit_status != 0) {
    ended.status = {lacks_repository(ended.output) ? Reason::kNotFound : Reason::kInternalError,
                    cause_in(ended.output)};
  }
  return ended;
}

Restic::Ended Restic::run(const std::vector<std::string>& arguments, const std::string& folder) const {
  Ended ended = run_once(arguments, folder);
  // `unlock` removes only the locks of processes that have ended here, and those that are half an hour old.
  if (!ended.status.ok() && ended.output.contains("already locked") && run_once({"unlock"}, "/").status.ok())
    ended = run_once(arguments, folder);
  if (!ended.status.ok() && ended.output.contains("wrong password"))
    ended.status = Status::unauthorized("RESTIC_PASSWORD is not the one with which these backups were made");
  return ended;
}

Result<std::vector<Copy>> Restic::list() const {
  // A share that is not mounted must not pass for an empty one.
  const std::string& address = repository_.address;
  const std::string base = address.substr(0, address.rfind(address.ends_with("/state") ? "/state" : "/volumes/"));
  if (address.starts_with('/') && !linux::is_directory(base))
    return Status::unavailable(base + " does not exist: mount or create it on every machine");
  const Ended ended = run({"snapshots", "--json", "--no-lock"});
  TRY(ended.status);
  for (const std::string_view line : split(ended.output, '\n')) {
    if (line.starts_with('[')) return parse_copies(line);
  }
  return Status::internal("restic does not list its snapshots: " + cause_in(ended.output));
}

Result<std::vector<Copy>> Restic::list_or_create() const {
  TRY(check_restic_is_installed());
  auto copies = list();
  if (!copies.status().is(Reason::kNotFound)) return copies;
  TRY(run({"init"}).status);
  return std::vector<Copy>();
}

Result<std::string> Restic::upload(const Upload& upload) const {
  std::vector<std::string> arguments = {"backup", fmt::format("--tag={}", tag_of(Verdict::kUnfinished)),
                                        upload.parent.empty() ? "--force" : "--parent=" + upload.parent};
  if (upload.is_clone) arguments.emplace_back("--ignore-inode");
  arguments.insert(arguments.end(), {"--", upload.name});
  const Ended ended = run(arguments, upload.folder);
  std::string id;
  for (const std::string_view line : split_list(ended.output, '\n')) {
    if (line.starts_with("snapshot ") && line.ends_with(" saved")) id = split(line, ' ')[1];
  }
  if (id.empty() || !has_only_lost_files(ended.output)) TRY(ended.status);
  if (id.empty()) return Status::internal("restic has saved no snapshot: " + cause_in(ended.output));
  return id;
}

Status Restic::finish(const std::string& id, Verdict verdict, const std::string& cluster) const {
  const std::string more = cluster.empty() ? "" : fmt::format(",{}{}", kClusterTag, cluster);
  return run({"tag", fmt::format("--set={}{}", tag_of(verdict), more), id}).status;
}

Status Restic::read_back(int64_t turn) const {
  return run({"check", fmt::format("--read-data-subset={}/{}", turn % kTurns + 1, kTurns)})
      .status.with_context("the copies cannot be read back");
}

Status Restic::forget(std::vector<std::string> ids) const {
  if (ids.empty()) return {};
  ids.insert(ids.begin(), {"forget", "--prune", "--"});
  return run(ids).status.with_context("old copies cannot be deleted");
}

Status Restic::expire(Duration retention, WallTime now) const {
  TRY_ASSIGN(const std::vector<Copy> copies, list());
  // restic also exits with 0 if it could not change a tag.
  if (copies.empty() || copies.back().verdict == Verdict::kUnfinished)
    return Status::internal("the storage does not list the new copy as its latest: check this machine's clock");
  return forget(expired_copies(copies, retention, now));
}

Status Restic::delete_all() const {
  TRY(check_restic_is_installed());
  const auto copies = list();
  if (!copies.ok()) return copies.status().is(Reason::kNotFound) ? Status() : copies.status();
  std::vector<std::string> ids(copies->size());
  std::ranges::transform(*copies, ids.begin(), &Copy::id);
  return forget(std::move(ids));
}

Status Restic::restore(const std::string& id, const std::string& target) const {
  Ended ended = run({"restore", "--sparse", "--no-lock", "--verify", "--target=" + target, "--", id});
  if (ended.output.contains("unknown flag: --sparse"))  // restic 0.14
    ended = run({"restore", "--no-lock", "--verify", "--target=" + target, "--", id});
  // restic continues after a file that it cannot write, and in the end only counts those.
  const size_t skipped = ended.output.find("ignoring error for ");
  if (skipped == std::string::npos) return ended.status;
  const std::string_view line = split(std::string_view(ended.output).substr(skipped), '\n').front();
  return Status::internal(fmt::format("not all files can be restored{}",
                                      line.substr(std::min(line.rfind(": "), line.size()), kMaxCauseBytes)));
}

}  // namespace trireme::offsite
