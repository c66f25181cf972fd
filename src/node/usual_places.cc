#include "node/usual_places.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "linux/file.h"
#include "node/network.h"

namespace trireme::node {
namespace {

/// Where distributions install the CNI plugins: Debian, and Fedora.
constexpr const char* kPackagedCniPrograms[] = {"/usr/lib/cni", "/usr/libexec/cni"};
constexpr const char* kUsualCniPrograms = "/opt/cni/bin";
constexpr const char* kCrictlFile = "/etc/crictl.yaml";

std::string crictl_settings(const config::DataFolder& data) {
  return fmt::format(
      "# Written by trireme; `trireme reset` removes it unless it was changed.\nruntime-endpoint: "
      "unix://{}/containerd.sock\n",
      data.containerd_folder());
}

}  // namespace

Status claim_usual_places(const NodeSettings& node) {
  if (!node.uses_usual_places) return {};
  const config::DataFolder& data = node.machine;
  TRY(linux::make_dirs(data.network_folder()));
  if (!linux::exists(data.usual_places_mark())) TRY(linux::replace_file(data.usual_places_mark(), "", 0644));
  for (const char* folder : {kUsualCniConfigFolder, kUsualCniPrograms, kUsualDropInFolder})
    TRY(linux::make_dirs(folder, 0755));
  for (const char* packaged : kPackagedCniPrograms) {
    for (const std::string& name : linux::list_dir(packaged)) {
      std::error_code error;
      const std::string link = fmt::format("{}/{}", kUsualCniPrograms, name);
      std::filesystem::create_symlink(fmt::format("{}/{}", packaged, name), link, error);
      if (error && error != std::errc::file_exists) return linux::errno_status("link", link, error.value());
    }
  }
  return linux::exists(kCrictlFile) ? Status() : linux::replace_file(kCrictlFile, crictl_settings(data), 0644);
}

Status release_usual_places(const config::DataFolder& data) {
  if (!linux::exists(data.usual_places_mark())) return {};
  TRY(linux::remove_tree(fmt::format("{}/{}", kUsualCniConfigFolder, kOwnConflist)));
  for (const std::string& name : linux::list_dir(kUsualCniPrograms)) {
    std::error_code error;
    const std::filesystem::path link = std::filesystem::path(kUsualCniPrograms) / name;
    const std::string target = std::filesystem::read_symlink(link, error).parent_path();
    if (std::ranges::count(kPackagedCniPrograms, target) > 0) std::filesystem::remove(link, error);
  }
  return linux::read_file(kCrictlFile).value_or("") == crictl_settings(data) ? linux::remove_tree(kCrictlFile)
                                                                             : Status();
}

Result<std::string> cni_programs_of(const NodeSettings& node) {
  TRY_ASSIGN(std::string folder, cni_program_folder(node.runtime.cni_bin_dir));
  return node.runtime.cni_bin_dir.empty() && node.uses_usual_places ? kUsualCniPrograms : folder;
}

}  // namespace trireme::node
