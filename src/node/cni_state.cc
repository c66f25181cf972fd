#include "node/cni_state.h"

#include <fmt/format.h>
#include <unistd.h>

#include "api/value.h"
#include "base/ip_address.h"
#include "base/log.h"
#include "linux/file.h"

namespace trireme::node {
namespace {

void remove_torn_file(const std::string& path) {
  if (::unlink(path.c_str()) == 0) log::warning("Removed a CNI file that was not written completely", {{"file", path}});
}

}  // namespace

void remove_torn_cni_files(const std::string& results_folder, const std::string& leases_folder) {
  for (const std::string& name : linux::list_dir(results_folder)) {
    const std::string path = fmt::format("{}/{}", results_folder, name);
    const auto text = linux::read_file(path);
    if (text.ok() && !api::parse_value(*text).ok()) remove_torn_file(path);
  }
  for (const std::string& network : linux::list_dir(leases_folder)) {
    for (const std::string& name : linux::list_dir(fmt::format("{}/{}", leases_folder, network))) {
      const std::string path = fmt::format("{}/{}/{}", leases_folder, network, name);
      const auto text = linux::read_file(path);
      // Some file systems leave zeros in place of the lost bytes.
      if (IpAddress::parse(name) && text.ok() && text->find_first_not_of('\0') == std::string::npos) {
        remove_torn_file(path);
      }
    }
  }
}

}  // namespace trireme::node
