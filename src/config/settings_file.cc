#include "config/settings_file.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "api/yaml.h"
#include "linux/file.h"
#include "linux/readable.h"

namespace trireme::config {
namespace {

/// In any spelling that FlagSet accepts.
bool is_flag(std::string word, std::string_view name) {
  if (!word.starts_with('-')) return false;
  word = word.substr(0, word.find('='));
  std::ranges::replace(word, '_', '-');
  return word.substr(word.starts_with("--") ? 2 : 1) == name;
}

}  // namespace

std::vector<std::string> default_settings_files(const std::vector<std::string>& words) {
  const std::string file(kSettingsFile);
  const bool names_another = std::ranges::any_of(
      words, [](const std::string& word) { return is_flag(word, "config") || is_flag(word, "data-dir"); });
  if (names_another || (!linux::exists(file) && linux::check_readable(file).ok())) return {};
  return {file};
}

std::string user_data_home() {
  const auto absolute_path_in = [](const char* variable) {
    const char* path = std::getenv(variable);
    return std::string(path != nullptr && path[0] == '/' ? path : "");
  };
  const std::string data_home = absolute_path_in("XDG_DATA_HOME");
  const std::string home = absolute_path_in("HOME");
  return !data_home.empty() || home.empty() ? data_home : home + "/.local/share";
}

std::string default_data_dir() {
  std::string machines(kDefaultDataDir);
  if (::geteuid() == 0 || user_data_home().empty()) return machines;
  std::string own = user_data_home() + "/trireme";
  return linux::exists(own) || !linux::exists(machines) ? own : machines;
}

std::string installed_data_dir(std::string otherwise) {
  std::string folder = std::move(otherwise);
  const std::string text = linux::read_file(std::string(kSettingsFile)).value_or("");
  for (const std::string_view document : api::split_yaml_documents(text)) {
    const api::Value settings = api::parse_yaml(document).value_or({});
    for (const std::string_view name : {"data-dir", "data_dir"}) {
      if (const std::string_view named = settings.text_at({name}); !named.empty()) folder = named;
    }
  }
  return folder;
}

std::string with_more_settings(std::string text, const std::string& settings) {
  if (settings.empty()) return text;
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  // A key may appear only once in a document, and later documents override.
  const bool has_settings = std::ranges::any_of(api::split_yaml_documents(text), [](std::string_view document) {
    return !api::parse_yaml(document).value_or({}).is_null();
  });
  return text + (has_settings ? "---\n" : text.empty() ? "" : "\n") + settings;
}

}  // namespace trireme::config
