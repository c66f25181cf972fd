#include "kubelet/server/log_streamer.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <thread>

#include "kubelet/logs/cri_log.h"
#include "kubelet/logs/log_files.h"
#include "linux/file.h"
#include "net/query.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kChunk = 64 * 1024;
constexpr int kCheckMilliseconds = 1000;
/// containerd creates the next file a moment before it stops writing to the old one.
constexpr std::chrono::milliseconds kSwitchWait{100};
constexpr size_t kMaxRecord = 1 << 20;  // runtimes split lines at 16 KiB; anything longer is no log of theirs

/// Turns records into the text that is asked for.
class Formatter {
 public:
  explicit Formatter(const LogOptions& options) : options_(options) {
    if (options.stream == "Stdout") stream_ = "stdout";
    if (options.stream == "Stderr") stream_ = "stderr";
  }

  /// Appends what `record` (without newline) contributes. False once the byte limit is reached.
  bool add(std::string_view record, std::string& out) {
    auto line = parse_log_line(record);
    if (!line) return true;
    if (!stream_.empty() && line->stream != stream_) return true;
    if (options_.since && !reached_) {
      auto time = parse_log_time(line->time);
      if (!time || *time < *options_.since) return true;
      reached_ = true;
    }
    size_t before = out.size();
    if (options_.timestamps && !continues_) {
      out += line->time;
      out += ' ';
    }
    out += line->text;
    if (!line->partial) out += '\n';
    continues_ = line->partial;
    written_ += static_cast<int64_t>(out.size() - before);
    if (!options_.limit_bytes || written_ < *options_.limit_bytes) return true;
    out.resize(out.size() - static_cast<size_t>(written_ - *options_.limit_bytes));
    return false;
  }

 private:
  const LogOptions& options_;
  std::string_view stream_;
  bool reached_ = false;
  bool continues_ = false;
  int64_t written_ = 0;
};

/// Passes the records of one file after the other to a client.
class LogCopier {
 public:
  LogCopier(const LogOptions& options, const std::function<bool(std::string)>& out) : formatter_(options), out_(out) {}

  /// Copies up to the present end of the file. False when the client wants no more.
  Result<bool> copy(LogFile& file) {
    while (true) {
      TRY_ASSIGN(const size_t count, file.read(buffer_.data(), buffer_.size()));
      if (count == 0) return true;
      pending_.append(buffer_, 0, count);
      std::string text;
      bool more = true;
      size_t start = 0;
      for (size_t end; more && (end = pending_.find('\n', start)) != std::string::npos; start = end + 1) {
        more = formatter_.add(std::string_view(pending_).substr(start, end - start), text);
      }
      pending_.erase(0, start);
      if (pending_.size() > kMaxRecord) pending_.clear();
      if ((!text.empty() && !out_(std::move(text))) || !more) return false;
    }
  }

  Result<bool> copy(std::vector<LogFile>& files) {
    for (LogFile& file : files) {
      TRY_ASSIGN(const bool more, copy(file));
      if (!more) return false;
    }
    return true;
  }

 private:
  Formatter formatter_;
  const std::function<bool(std::string)>& out_;
  std::string pending_;  ///< The beginning of a record whose end is not written yet.
  std::string buffer_ = std::string(kChunk, '\0');
};

/// Leaves the last `lines` records of the files.
void keep_tail(std::vector<LogFile>& files, int64_t lines) {
  auto first = files.end();
  do {
    lines -= (--first)->seek_tail(lines);
  } while (lines > 0 && first != files.begin());
  files.erase(files.begin(), first);
}

/// The files that were written after `last`, which may have been rotated several times since.
Result<std::vector<LogFile>> files_after(LogFile& last, const std::string& path) {
  TRY_ASSIGN(std::vector<LogFile> files, open_log_files(path));
  const std::string beginning = last.beginning();
  for (auto file = files.begin(); file + 1 != files.end(); ++file) {
    if (file->beginning() != beginning) continue;
    files.erase(files.begin(), file + 1);
    break;
  }
  return files;
}

}  // namespace

Result<LogOptions> parse_log_options(std::string_view query, WallTime now) {
  LogOptions options;
  const net::Query asked(query);
  options.follow = asked.flag("follow");
  options.previous = asked.flag("previous");
  options.timestamps = asked.flag("timestamps");
  if (asked.get("stream") != "All") options.stream = asked.get("stream");
  const auto count = [&](const std::string& name) -> Result<std::optional<int64_t>> {
    TRY_ASSIGN(const auto number, asked.number(name));
    if (number && *number < 0) return Status::bad_request(name + " must not be negative");
    return number;
  };
  TRY_ASSIGN(options.tail_lines, count("tailLines"));
  TRY_ASSIGN(options.limit_bytes, count("limitBytes"));
  TRY_ASSIGN(const auto seconds, count("sinceSeconds"));
  if (seconds) options.since = now - Seconds(*seconds);
  if (asked.has("sinceTime")) {
    options.since = parse_log_time(asked.get("sinceTime"));
    if (!options.since) return Status::bad_request("sinceTime is no RFC 3339 time: " + asked.get("sinceTime"));
  }
  return options;
}

Status stream_log(const std::string& path, const LogOptions& options, const std::function<bool()>& running,
                  const std::function<bool(std::string)>& out) {
  const Descriptor watch(options.follow ? ::inotify_init1(IN_NONBLOCK | IN_CLOEXEC) : -1);
  // The directory, so that the file made after a rotation is noticed. Without inotify the file is polled.
  if (watch.valid())
    ::inotify_add_watch(watch.get(), path.substr(0, path.rfind('/')).c_str(), IN_MODIFY | IN_CREATE | IN_MOVED_TO);
  TRY_ASSIGN(std::vector<LogFile> files, open_log_files(path));
  if (options.tail_lines) keep_tail(files, *options.tail_lines);
  LogCopier copier(options, out);
  for (bool last_round = !options.follow;;) {
    // Asked before copying, so that what the runtime wrote before it changed files is not missed.
    const bool replaced = options.follow && files.back().is_replaced(path);
    if (replaced) std::this_thread::sleep_for(kSwitchWait);
    TRY_ASSIGN(const bool more, copier.copy(files));
    if (!more) return {};
    files.erase(files.begin(), files.end() - 1);
    if (replaced) {
      TRY_ASSIGN(files, files_after(files.back(), path));
      continue;
    }
    if (last_round) return {};
    pollfd waiting{watch.get(), POLLIN, 0};
    if (::poll(&waiting, 1, kCheckMilliseconds) > 0) {
      char events[4096];
      while (::read(watch.get(), events, sizeof(events)) > 0) {
      }
      continue;
    }
    // What was written just before the end is still to be read.
    last_round = !running();
    if (!last_round && !out({})) return {};
  }
}

}  // namespace trireme::kubelet
