#include "node/usual_places.h"

#include <fmt/format.h>

#include <filesystem>

#include "config/cluster_options.h"
#include "linux/file.h"
#include "node/network.h"

namespace trireme::node {
namespace {

constexpr const char* kDebianCniPrograms = "/usr/lib/cni";
constexpr const char* kUsualCniPrograms = "/opt/cni/bin";
constexpr const char* kCrictlFile = "/etc/crictl.yaml";

std::string crictl_settings(const config::ClusterOptions& options) {
  return fmt::format(
      "# Written by trireme; `trireme reset` removes it unless it was changed.\nruntime-endpoint: "
      "unix://{}/containerd.sock\n",
      options.containerd_folder());
}

}  // namespace

Status claim_usual_places(const config::ClusterOptions& options) {
  if (!options.uses_usual_places()) return {};
  TRY(linux::make_dirs(options.network_folder()));
  if (!linux::exists(options.usual_places_mark())) TRY(linux::replace_file(options.usual_places_mark(), "", 0644));
  for (const char* folder : {config::kUsualCniConfigFolder, kUsualCniPrograms, kUsualDropInFolder})
    TRY(linux::make_dirs(folder, 0755));
  for (const std::string& name : linux::list_dir(kDebianCniPrograms)) {
    std::error_code error;
    const std::string link = fmt::format("{}/{}", kUsualCniPrograms, name);
    std::filesystem::create_symlink(fmt::format("{}/{}", kDebianCniPrograms, name), link, error);
    if (error && error != std::errc::file_exists) return linux::errno_status("link", link, error.value());
  }
  return linux::exists(kCrictlFile) ? Status() : linux::replace_file(kCrictlFile, crictl_settings(options), 0644);
}

Status release_usual_places(const config::ClusterOptions& options) {
  if (!linux::exists(options.usual_places_mark())) return {};
  TRY(linux::remove_tree(fmt::format("{}/{}", config::kUsualCniConfigFolder, kOwnConflist)));
  for (const std::string& name : linux::list_dir(kUsualCniPrograms)) {
    std::error_code error;
    const std::filesystem::path link = std::filesystem::path(kUsualCniPrograms) / name;
    if (std::filesystem::read_symlink(link, error).parent_path() == kDebianCniPrograms)
      std::filesystem::remove(link, error);
  }
  return linux::read_file(kCrictlFile).value_or("") == crictl_settings(options) ? linux::remove_tree(kCrictlFile)
                                                                                : Status();
}

Result<std::string> cni_programs_of(const config::ClusterOptions& options) {
  TRY_ASSIGN(std::string folder, cni_program_folder(options.cni_bin_dir));
  return options.cni_bin_dir.empty() && options.uses_usual_places() ? kUsualCniPrograms : folder;
}

}  // namespace trireme::node
