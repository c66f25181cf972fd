#include "kubelet/logs/log_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <thread>

#include "kubelet/logs/cri_log.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kLogBlock = 32 * 1024;
constexpr size_t kBeginningBytes = 36;
constexpr int kOpenAttempts = 100;
constexpr std::chrono::milliseconds kReopenWait{10};

}  // namespace

Result<LogFile> LogFile::open(const std::string& path) {
  LogFile log;
  log.file_ = Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat info {};
  if (!log.file_.valid() || ::fstat(log.file_.get(), &info) != 0) return linux::errno_status("open", path, errno);
  if (!S_ISREG(info.st_mode)) return Status::bad_request(path + " is not a regular file");
  if (!path.ends_with(".gz")) return log;
  gzFile compressed = ::gzdopen(::fcntl(log.file_.get(), F_DUPFD_CLOEXEC, 0), "rb");
  if (compressed == nullptr) return linux::errno_status("open", path, errno);
  log.compressed_.reset(compressed, ::gzclose);
  return log;
}

Result<size_t> LogFile::read(char* buffer, size_t size) {
  const ssize_t count = compressed_ ? ::gzread(compressed_.get(), buffer, static_cast<unsigned>(size))
                                    : ::read(file_.get(), buffer, size);
  if (count < 0)
    return compressed_ ? Status::internal("a compressed log file is damaged")
                       : linux::errno_status("read", "a log file", errno);
  return static_cast<size_t>(count);
}

void LogFile::rewind() {
  if (compressed_) {
    ::gzrewind(compressed_.get());
  } else {
    ::lseek(file_.get(), 0, SEEK_SET);
  }
}

int64_t LogFile::seek_tail(int64_t lines) {
  struct stat info {};
  if (!compressed_ && ::fstat(file_.get(), &info) == 0) {
    const int64_t offset = tail_offset(file_.get(), info.st_size, lines);
    if (offset > 0 || lines == 0) return ::lseek(file_.get(), offset, SEEK_SET) < 0 ? 0 : lines;
  }
  // A compressed file can only be read forwards: once to count, and once to skip.
  std::string block(kLogBlock, '\0');
  int64_t total = 0;
  while (const size_t count = read(block.data(), block.size()).value_or(0)) {
    total += std::count(block.begin(), block.begin() + static_cast<ptrdiff_t>(count), '\n');
  }
  rewind();
  for (int64_t surplus = total - lines; compressed_ && surplus > 0;) {
    const int next = gzgetc(compressed_.get());
    if (next < 0) break;
    if (next == '\n') --surplus;
  }
  return std::min(total, lines);
}

std::string LogFile::beginning() {
  std::string text(kBeginningBytes, '\0');
  rewind();
  text.resize(read(text.data(), text.size()).value_or(0));
  rewind();
  return text;
}

bool LogFile::is_replaced(const std::string& path) const {
  struct stat own {};
  struct stat current {};
  return ::fstat(file_.get(), &own) == 0 && ::stat(path.c_str(), &current) == 0 && own.st_ino != current.st_ino;
}

std::vector<std::string> rotated_logs(const std::string& path) {
  const std::string directory = path.substr(0, path.rfind('/') + 1);
  std::vector<std::string> files;
  for (const std::string& name : linux::list_dir(directory)) {
    const std::string file = directory + name;
    const bool is_copy = !files.empty() && file == files.back() + ".gz";  // The plain one is about to be deleted.
    if (file.starts_with(path + ".") && !file.ends_with(".tmp") && !is_copy) files.push_back(file);
  }
  return files;
}

Result<std::vector<LogFile>> open_log_files(const std::string& path) {
  for (int attempt = 1;; ++attempt) {
    const std::vector<std::string> names = rotated_logs(path);
    std::vector<LogFile> files;
    for (const std::string& name : names) {
      if (auto file = LogFile::open(name); file.ok()) files.push_back(std::move(*file));
    }
    auto current = LogFile::open(path);
    // During a rotation the names change, and for a moment there is no current file.
    const bool rotating = rotated_logs(path) != names || (!names.empty() && current.status().is(Reason::kNotFound));
    if (!rotating || attempt == kOpenAttempts) {
      TRY_ASSIGN(LogFile last, std::move(current));
      files.push_back(std::move(last));
      return files;
    }
    std::this_thread::sleep_for(kReopenWait);
  }
}

Status compress_log(const std::string& path) {
  TRY_ASSIGN(LogFile plain, LogFile::open(path));
  const std::string temporary = path + ".tmp";
  ::unlink(temporary.c_str());
  gzFile out = ::gzdopen(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640), "wb1");
  if (out == nullptr) return linux::errno_status("create", temporary, errno);
  std::string block(kLogBlock, '\0');
  Result<size_t> count = size_t{0};
  do {
    count = plain.read(block.data(), block.size());
  } while (count.ok() && *count > 0 && ::gzwrite(out, block.data(), static_cast<unsigned>(*count)) > 0);
  const bool written = ::gzclose(out) == Z_OK && count.ok() && *count == 0;
  if (!written || ::rename(temporary.c_str(), (path + ".gz").c_str()) != 0) {
    const Status failure = linux::errno_status("write", temporary, errno);
    ::unlink(temporary.c_str());
    return failure;
  }
  return linux::remove_tree(path);
}

}  // namespace trireme::kubelet
