#include "host/programs.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "base/text.h"
#include "host/program_versions.h"
#include "linux/build_id.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"

namespace trireme::host {
namespace {

constexpr size_t kBuildDigits = 12;

std::string programs_link(const config::DataFolder& data) { return data.data_dir + "/programs"; }

/// Empty if there is no link.
std::string recorded_programs(const config::DataFolder& data) {
  std::error_code error;
  return std::filesystem::read_symlink(programs_link(data), error);
}

std::string_view search_path() {
  const char* path = std::getenv("PATH");
  return path != nullptr ? path : "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
}

}  // namespace

std::string shipped_folder_of(const std::string& program, std::string_view build) {
  return std::filesystem::path(program).parent_path() / kShippedFolderName / build.substr(0, kBuildDigits);
}

std::optional<std::string> own_shipped_folder() {
  const std::filesystem::path program = linux::executable_of(::getpid()).value_or("");
  // A package has them in /usr/libexec.
  for (const std::filesystem::path& place : {program, program.parent_path().parent_path() / "libexec/trireme"}) {
    if (std::string folder = shipped_folder_of(place, linux::build_id()); linux::is_directory(folder)) return folder;
  }
  return std::nullopt;
}

bool uses_shipped_programs(const config::DataFolder& data, std::string_view setting) {
  if (!setting.empty()) return setting == "shipped";
  if (has_used_shipped_programs(data)) return true;
  const bool has_run = linux::exists(data.started_file()) || linux::exists(data.containerd_folder() + "/config.toml");
  return !has_run && own_shipped_folder().has_value();
}

bool has_used_shipped_programs(const config::DataFolder& data) { return !recorded_programs(data).empty(); }

void set_programs_on_path(bool uses_shipped, const std::optional<config::DataFolder>& data) {
  const std::optional<std::string> own = own_shipped_folder();
  if (!own && !uses_shipped) return;
  std::vector<std::string> first;
  if (own && !(data && recorded_programs(*data) == *own)) first.push_back(*own);
  if (data) first.push_back(programs_link(*data));
  const std::string before(search_path());
  std::vector<std::string_view> folders = split(before, ':');
  // An upgrade's restart command may have passed on the folder of another build.
  const std::string all_builds = own ? std::filesystem::path(*own).parent_path() : "";
  std::erase_if(folders, [&](std::string_view each) {
    return (own && each.starts_with(all_builds)) || std::ranges::count(first, each) > 0;
  });
  if (uses_shipped) folders.insert(folders.begin(), first.begin(), first.end());
  ::setenv("PATH", join_texts(folders, ":").c_str(), 1);
}

std::optional<std::string> shipped_folder_in_use() {
  const std::optional<std::string> own = own_shipped_folder();
  const std::string first(split(search_path(), ':').front());
  std::error_code error;
  return own && std::filesystem::equivalent(first, *own, error) ? std::optional(first) : std::nullopt;
}

std::optional<std::string> find_hosts_program(std::string_view name) {
  for (const std::string_view folder : split_list(search_path(), ':')) {
    std::string program = fmt::format("{}/{}", folder, name);
    if (::access(program.c_str(), X_OK) == 0 && !linux::without_links(program).contains(kShippedFolderName))
      return program;
  }
  return std::nullopt;
}

Status record_programs(const config::DataFolder& data) {
  const std::string link = programs_link(data);
  const std::string wanted = shipped_folder_in_use() ? own_shipped_folder().value_or("") : "";
  if (recorded_programs(data) == wanted) return {};
  if (wanted.empty()) {
    // A process that the host's program cannot replace keeps running, and still needs the link.
    TRY(check_containerd_fits(data.containerd_folder()));
    TRY(check_etcd_fits(data.etcd_folder()));
    return linux::remove_tree(link);
  }
  const std::string next = link + ".next";
  TRY(linux::remove_tree(next));
  if (::symlink(wanted.c_str(), next.c_str()) != 0) return linux::errno_status("link", next, errno);
  TRY(linux::move_durably(next, link));
  set_programs_on_path(/*uses_shipped=*/true, data);
  return {};
}

Status check_not_packaged(const std::string& program, std::string_view remedy) {
  const std::vector<std::string> queries[] = {{"dpkg-query", "--search", program},
                                              {"rpm", "--query", "--file", program},
                                              {"pacman", "-Qo", program},
                                              {"apk", "info", "--who-owns", program}};
  bool is_owned = program.starts_with("/nix/store/") || program.starts_with("/snap/");
  for (const std::vector<std::string>& query : queries)
    is_owned = is_owned || linux::run_program(query, {.timeout = std::chrono::minutes(1)}).ok();
  if (!is_owned) return {};
  return {Reason::kForbidden, fmt::format("{} belongs to a package: {}", program, remedy)};
}

}  // namespace trireme::host
