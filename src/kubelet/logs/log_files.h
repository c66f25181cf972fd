#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"

struct gzFile_s;

namespace trireme::kubelet {

/// One file of a container's log, plain or compressed. It stays readable when it is rotated or deleted.
class LogFile {
 public:
  /// Refuses a link, and anything else that is not a regular file.
  static Result<LogFile> open(const std::string& path);

  /// The next bytes; none at the present end of the file.
  Result<size_t> read(char* buffer, size_t size);
  /// Goes to where `lines` records remain, or to the start. Returns how many remain.
  int64_t seek_tail(int64_t lines);
  /// The first bytes, with the time of the first record, by which a file is recognized after its compression. Goes to
  /// the start.
  std::string beginning();
  /// Whether the runtime now writes to another file at `path`.
  bool is_replaced(const std::string& path) const;

 private:
  void rewind();

  Descriptor file_;
  std::shared_ptr<gzFile_s> compressed_;
};

/// The rotated files of the log at `path`, oldest first, and the current one.
Result<std::vector<LogFile>> open_log_files(const std::string& path);

/// Names of the rotated files ("0.log.20240101-000000", perhaps with ".gz"), oldest first, as whole paths.
std::vector<std::string> rotated_logs(const std::string& path);

/// Replaces `path` by "<path>.gz".
Status compress_log(const std::string& path);

}  // namespace trireme::kubelet
