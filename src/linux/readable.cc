#include "linux/readable.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>

#include "linux/file.h"

namespace trireme::linux {

Status check_readable(const std::string& path) {
  const int rights = is_directory(path) ? R_OK | X_OK : R_OK;
  if (::faccessat(AT_FDCWD, path.c_str(), rights, AT_EACCESS) == 0 || errno != EACCES) return {};
  return {Reason::kForbidden, fmt::format("cannot read {}: Permission denied; run this command with sudo", path)};
}

}  // namespace trireme::linux
