#include "node/containerd_damage.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <iterator>

#include "base/log.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::node {
namespace {

/// More than containerd writes during a start, with the stacks of a crash.
constexpr std::streamoff kStartLogBytes = 256 << 10;

}  // namespace

// A pod can put any text into the log, but containerd escapes its quotes and line ends.
bool log_shows_damaged_database(std::string_view log) {
  const size_t start = log.rfind(R"( msg="starting containerd")");
  if (start == std::string_view::npos) return false;
  bool has_panicked = false;
  for (const std::string_view line : split(log.substr(start), '\n')) {
    const auto has = [&](std::string_view text) { return line.contains(text); };
    if (has(R"( msg="failed to load plugin)") && (has("invalid database") || has("checksum error"))) return true;
    has_panicked = has_panicked || line.starts_with("panic: ") || line.starts_with("unexpected fault address");
    // The innermost frame outside Go's runtime decides.
    if (has_panicked && line.starts_with("go.etcd.io/bbolt")) return true;
    if (has_panicked && line.starts_with("github.com/")) return false;
  }
  return false;
}

bool has_damaged_database(const std::string& folder) {
  std::ifstream log(folder + "/containerd.log", std::ios::binary | std::ios::ate);
  log.seekg(std::max<std::streamoff>(log.tellg() - kStartLogBytes, 0));
  return log_shows_damaged_database(std::string(std::istreambuf_iterator<char>(log), {}));
}

Status discard_damaged_database(const std::string& folder) {
  log::warning("containerd's database is damaged; images are pulled or imported again", {{"folder", folder}});
  const std::string database = folder + "/root/io.containerd.metadata.v1.bolt/meta.db";
  if (linux::exists(database)) TRY(linux::move_durably(database, folder + "/meta.db.damaged"));
  for (const std::string& parent : {folder + "/state", folder + "/root"}) {
    for (const std::string& name : linux::list_dir(parent)) {
      const std::string path = fmt::format("{}/{}", parent, name);
      // An administrator's disk for images stays mounted.
      if (parent.ends_with("/state")) TRY(linux::unmount_under(path));
      if (!linux::is_mount_point(path)) TRY(linux::remove_tree(path));
      for (const std::string& entry : linux::list_dir(path)) TRY(linux::remove_tree(fmt::format("{}/{}", path, entry)));
    }
  }
  return {};
}

}  // namespace trireme::node
