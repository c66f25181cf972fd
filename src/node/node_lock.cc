#include "node/node_lock.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "linux/file.h"
#include "linux/netlink_client.h"

namespace trireme::node {
namespace {

constexpr const char* kLockFolder = "/run/trireme";

std::string lock_file() {
  struct stat network {};
  ::stat("/proc/self/ns/net", &network);
  return fmt::format("{}/node-{}.lock", kLockFolder, network.st_ino);
}

}  // namespace

Result<NodeLock> NodeLock::take() {
  const std::string path = lock_file();
  TRY(linux::make_dirs(kLockFolder, 0700));
  Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid()) return linux::errno_status("open", path, errno);
  if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0) {
    return Status(Reason::kConflict,
                  fmt::format("the node of {} runs on this machine, which can have only one: stop it, or use --no-node",
                              linux::read_file(path).value_or("another data folder")));
  }
  return NodeLock(path, std::move(file));
}

Status NodeLock::sign(const config::DataFolder& folder) const { return linux::write_file(path_, folder.data_dir); }

Status NodeLock::check_no_foreign_pods(const config::Machine& machine) const {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  TRY_ASSIGN(const auto links, netlink.links());
  TRY_ASSIGN(const auto addresses, netlink.addresses());
  for (const linux::Address& address : addresses) {
    const auto bridge = std::ranges::find(links, address.link, &linux::Link::index);
    const bool is_foreign = bridge != links.end() && bridge->kind == "bridge" &&
                            bridge->name.starts_with(config::kBridgePrefix) && bridge->name != machine.bridge_name();
    const auto has_address = [&](const IpPrefix& range) { return range.contains(address.prefix.address); };
    if (!is_foreign || std::ranges::none_of(machine.network.pod_ranges, has_address)) continue;
    if (std::ranges::count(links, bridge->index, &linux::Link::master) == 0) continue;
    const config::DataFolder last{linux::read_file(path_).value_or("")};
    return {Reason::kConflict,
            fmt::format("pods of a stopped cluster still use {} on this machine: end them with `trireme reset "
                        "--keep-data --data-dir {}`, or choose another --cluster-cidr",
                        address.prefix.masked().to_string(),
                        last.bridge_name() == bridge->name ? last.data_dir : "ITS-FOLDER")};
  }
  return {};
}

}  // namespace trireme::node
