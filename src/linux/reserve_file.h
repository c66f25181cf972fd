#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace trireme::linux {

/// The bytes that this process may still write to the file system of `path`; nothing if there is no such path.
std::optional<int64_t> free_bytes(const std::string& path);

/// A file without content that holds space on a disk, so that its owner can still write when another program has filled
/// the rest. It holds nothing on a file system that cannot allocate ahead.
class ReserveFile {
 public:
  ReserveFile(std::string path, int64_t bytes) : path_(std::move(path)), bytes_(bytes) {}

  /// Grows the file towards its size. It takes a quarter of the free space at most, and none below `least_free`.
  void fill(int64_t least_free) const;
  /// Gives up to `bytes` back to the file system. False if the file had none.
  bool release(int64_t bytes) const;

 private:
  int64_t size() const;

  const std::string path_;
  const int64_t bytes_;
};

}  // namespace trireme::linux
