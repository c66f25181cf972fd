#include "upgrade/shipped_programs.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "api/local_path.h"
#include "base/text.h"
#include "host/programs.h"
#include "linux/copy.h"
#include "linux/file.h"

namespace trireme::upgrade {

Result<bool> unpack_shipped_programs(const Release& release, const std::string& program, std::string_view build,
                                     const std::string& present) {
  const std::string folder = host::shipped_folder_of(program, build);
  if (linux::exists(folder)) return false;
  const std::string prefix = host::shipped_folder_of("trireme", build) + "/";
  const std::string staged = folder + ".next";
  TRY(linux::remove_tree(staged));
  const auto is_wanted = [&](const std::string& name) {
    return name.starts_with(prefix) && std::ranges::all_of(split(name, '/'), [](std::string_view part) {
             return api::is_plain_name(std::string(part));
           });
  };
  TRY(for_each_file(release, is_wanted, [&](const std::string& name, const std::string& content) -> Status {
    const std::filesystem::path file = std::filesystem::path(staged) / name.substr(prefix.size());
    TRY(linux::make_dirs(file.parent_path()));
    const std::string earlier = present + "/" + name.substr(prefix.size());
    if (linux::read_file(earlier, content.size()).value_or("") == content && ::link(earlier.c_str(), file.c_str()) == 0)
      return {};
    return linux::write_file(file, content, content.starts_with("\177ELF") || content.starts_with("#!") ? 0755 : 0644);
  }));
  if (!linux::exists(staged)) return false;
  TRY(linux::sync_file_system(staged));
  TRY(linux::move_durably(staged, folder));
  return true;
}

Status remove_unused_shipped_programs(const std::string& program) {
  const std::filesystem::path all = beside(program, host::kShippedFolderName);
  if (!linux::exists(all)) return {};
  std::set<std::string> used;
  for (const std::string& name : linux::list_dir(all.parent_path())) {
    const std::string copy = beside(program, name);
    if (copy != program && (!copy.starts_with(program + ".") || ::access(copy.c_str(), X_OK) != 0)) continue;
    const auto version = version_of(copy);
    if (!version.ok()) return {};
    used.insert(host::shipped_folder_of(program, version->build));
  }
  for (const std::string& name : linux::list_dir(all)) {
    if (!used.contains(all / name)) TRY(linux::remove_tree(all / name));
  }
  ::rmdir(all.c_str());  // If it is empty.
  return {};
}

}  // namespace trireme::upgrade
