#include "machine/claim.h"

#include <sys/stat.h>
#include <unistd.h>

#include "config/folder_marker.h"

namespace trireme::machine {

Result<process::InstanceLock> claim_machine(const settings::Settings& settings) {
  if (settings.node && ::geteuid() != 0) {
    return Status(Reason::kForbidden, settings.server
                                          ? "a node needs root to start containers; run as root, or with --no-node"
                                          : "a node needs root to start containers");
  }
  ::umask(0022);
  TRY(config::claim_data_folder(settings.machine.data_dir));
  TRY_ASSIGN(auto lock, process::InstanceLock::take(settings.machine.data_dir));
  if (!settings.ready_file.empty()) ::unlink(settings.ready_file.c_str());
  return lock;
}

}  // namespace trireme::machine
