#include "linux/copy.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "base/descriptor.h"
#include "linux/file.h"

namespace trireme::linux {

Status copy_durably(const std::string& from, const std::string& to) {
  using Option = std::filesystem::copy_options;
  std::error_code error;
  std::filesystem::copy(from, to, Option::recursive | Option::overwrite_existing, error);
  if (error) return errno_status("copy", from + " to " + to, error.value());
  const Descriptor copy(::open(to.c_str(), O_RDONLY | O_CLOEXEC));
  return copy.valid() && ::syncfs(copy.get()) == 0 ? Status() : errno_status("sync", to, errno);
}

}  // namespace trireme::linux
