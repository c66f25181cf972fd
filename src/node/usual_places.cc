#include "node/usual_places.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <vector>

#include "host/programs.h"
#include "linux/file.h"
#include "node/network.h"

namespace trireme::node {
namespace {

/// Where distributions install the CNI plugins: Debian, and Fedora.
constexpr const char* kPackagedCniPrograms[] = {"/usr/lib/cni", "/usr/libexec/cni"};
constexpr const char* kCrictlFile = "/etc/crictl.yaml";

std::string crictl_settings(const config::DataFolder& data) {
  return fmt::format(
      "# Written by trireme; `trireme reset` removes it unless it was changed.\nruntime-endpoint: "
      "unix://{}/containerd.sock\n",
      data.containerd_folder());
}

/// The target of a link to a packaged or a shipped plugin. Empty for other files, which other programs have put there.
std::filesystem::path own_link_target(const std::filesystem::path& link) {
  std::error_code error;
  const std::filesystem::path target = std::filesystem::read_symlink(link, error);
  const std::string folder = target.parent_path();
  const bool is_own = std::ranges::count(kPackagedCniPrograms, folder) > 0 || folder.ends_with("/programs/cni") ||
                      folder.contains(host::kShippedFolderName);
  return is_own ? target : std::filesystem::path();
}

/// Makes `link` lead to `target` in one step, unless another program's file is there.
Status link_plugin(const std::string& link, const std::string& target) {
  std::error_code error;
  const std::filesystem::path present = own_link_target(link);
  if (present == target || (present.empty() && std::filesystem::exists(std::filesystem::symlink_status(link, error))))
    return {};
  const std::string next = link + ".next";
  std::filesystem::remove(next, error);
  std::filesystem::create_symlink(target, next, error);
  if (!error) std::filesystem::rename(next, link, error);
  return error ? linux::errno_status("link", link, error.value()) : Status();
}

}  // namespace

Status claim_usual_places(const NodeSettings& node) {
  if (!node.uses_usual_places) return {};
  const config::DataFolder& data = node.machine;
  TRY(linux::make_dirs(data.network_folder()));
  if (!linux::exists(data.usual_places_mark())) TRY(linux::replace_file(data.usual_places_mark(), "", 0644));
  for (const char* folder : {kUsualCniConfigFolder, kUsualCniPrograms, kUsualDropInFolder})
    TRY(linux::make_dirs(folder, 0755));
  std::vector<std::string> sources(std::begin(kPackagedCniPrograms), std::end(kPackagedCniPrograms));
  if (const auto shipped = host::shipped_folder_in_use()) sources.insert(sources.begin(), *shipped + "/cni");
  std::set<std::string> linked;
  for (const std::string& source : sources) {
    for (const std::string& name : linux::list_dir(source)) {
      if (linked.insert(name).second)
        TRY(link_plugin(fmt::format("{}/{}", kUsualCniPrograms, name), fmt::format("{}/{}", source, name)));
    }
  }
  // It only spares the user of crictl a flag.
  if (!linux::exists(kCrictlFile)) static_cast<void>(linux::replace_file(kCrictlFile, crictl_settings(data), 0644));
  return {};
}

Status release_usual_places(const config::DataFolder& data) {
  if (!linux::exists(data.usual_places_mark())) return {};
  TRY(linux::remove_tree(fmt::format("{}/{}", kUsualCniConfigFolder, kOwnConflist)));
  for (const std::string& name : linux::list_dir(kUsualCniPrograms)) {
    std::error_code error;
    const std::filesystem::path link = std::filesystem::path(kUsualCniPrograms) / name;
    if (!own_link_target(link).empty()) std::filesystem::remove(link, error);
  }
  return linux::read_file(kCrictlFile).value_or("") == crictl_settings(data) ? linux::remove_tree(kCrictlFile)
                                                                             : Status();
}

Result<std::string> cni_programs_of(const NodeSettings& node) {
  TRY_ASSIGN(std::string folder, cni_program_folder(node.runtime.cni_bin_dir));
  return node.runtime.cni_bin_dir.empty() && node.uses_usual_places ? kUsualCniPrograms : folder;
}

}  // namespace trireme::node
