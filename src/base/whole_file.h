#pragma once

#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>

#include "base/result.h"

namespace trireme {

/// For the layers below src/linux. NotFound, with the cause, also for a folder and for a file of more than 16 MiB.
inline Result<std::string> read_whole_file(const std::string& path) {
  constexpr size_t kLargest = size_t{16} << 20;
  std::ifstream file(path, std::ios::binary);
  std::string text;
  char block[4096];
  while (text.size() <= kLargest && file.read(block, sizeof block).gcount() > 0)
    text.append(block, static_cast<size_t>(file.gcount()));
  if (file.eof() && !file.bad()) return text;
  return Status::not_found("cannot read " + path + ": " + std::strerror(text.size() > kLargest ? EFBIG : errno));
}

}  // namespace trireme
