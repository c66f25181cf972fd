#include "config/named_files.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "api/yaml.h"
#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"

namespace trireme::config {
namespace {

constexpr size_t kMaxSearchedBytes = 1 << 20;

/// Matches keys such as ca_file, kubeConfigFile, resolvConf and client-key.
bool is_file_key(std::string_view key) {
  constexpr std::string_view kEndings[] = {"file", "path", "conf", "config", "key", "certificate", "authority"};
  const std::string name = lowered(key);
  return std::ranges::any_of(kEndings, [&](std::string_view ending) { return name.ends_with(ending); });
}

/// The path itself, and the files in it if the setting takes a folder.
std::vector<std::filesystem::path> with_folder_entries(std::string_view setting, const std::filesystem::path& path) {
  const std::string_view extensions = setting == "config"                               ? ".yaml"
                                      : setting == "kubelet-config"                     ? ".conf"
                                      : setting.ends_with("credential-provider-config") ? ".json .yaml .yml"
                                                                                        : "";
  std::vector<std::filesystem::path> paths = {path};
  if (extensions.empty()) return paths;
  for (const std::string& name : linux::list_dir(path)) {
    const std::filesystem::path entry = path / name;
    if (entry.has_extension() && is_among(extensions, entry.extension().string())) paths.push_back(entry);
  }
  return paths;
}

class FileCollector {
 public:
  void add_setting(std::string_view name, std::string_view value) {
    if (name == "kubelet-arg") {
      const size_t equals = value.find('=');
      if (equals != value.npos) add_setting(value.substr(0, equals), value.substr(equals + 1));
    } else {
      for (const std::filesystem::path& path : with_folder_entries(name, value)) {
        // A settings file is not searched, because a later one or a flag may have overridden its values.
        if (add(path) && name != "config") search(path);
      }
    }
  }

  std::vector<std::string> take() && { return std::move(files_); }

 private:
  /// Whether the path is a file that was not known yet.
  bool add(const std::filesystem::path& path) {
    std::error_code error;
    std::string full = std::filesystem::absolute(path, error).lexically_normal();
    if (!std::filesystem::is_regular_file(full, error) || std::ranges::count(files_, full) > 0) return false;
    files_.push_back(std::move(full));
    return true;
  }

  void search(const std::filesystem::path& file) {
    const std::string text = linux::read_file(file, kMaxSearchedBytes).value_or("");
    for (const std::string_view document : api::split_yaml_documents(text))
      search_value(api::parse_yaml(document).value_or({}), file.parent_path());
  }

  void search_value(const api::Value& value, const std::filesystem::path& folder) {
    if (value.is_array()) {
      for (const api::Value& item : value.as_array()) search_value(item, folder);
    }
    if (!value.is_object()) return;
    for (const auto& [key, member] : value.as_object()) {
      search_value(member, folder);
      if (member.is_string() && is_file_key(key) && add(folder / member.as_string()))
        search(folder / member.as_string());
    }
  }

  std::vector<std::string> files_;
};

}  // namespace

std::vector<std::string> named_files(const FlagSet& flags) {
  FileCollector files;
  for (const FlagSet::Flag* flag : flags.visible()) {
    const bool has_text = flag->type == FlagSet::Type::kText || flag->type == FlagSet::Type::kList;
    if (!has_text || !flag->value || is_among("ready-file audit-log-path", flag->name)) continue;
    for (const std::string& value : flag->value()) {
      if (!value.empty() && value != flag->default_text) files.add_setting(flag->name, value);
    }
  }
  return std::move(files).take();
}

}  // namespace trireme::config
