#pragma once

#include <string>
#include <string_view>
#include <vector>

/// The settings file of this machine's installation, which commands read without being told.
namespace trireme::config {

inline constexpr std::string_view kSettingsFile = "/etc/trireme/config.yaml";
inline constexpr std::string_view kDefaultDataDir = "/var/lib/trireme";

/// The value of --config for a command line that has none: `kSettingsFile`, if it exists. A command line with
/// --data-dir is about another installation and gets no file.
std::vector<std::string> default_settings_files(const std::vector<std::string>& words);

/// $XDG_DATA_HOME, or ~/.local/share; empty without a home folder.
std::string user_data_home();

/// `kDefaultDataDir` for root. Another user gets ~/.local/share/trireme, unless only the machine's folder exists.
std::string default_data_dir();

/// The data folder that `kSettingsFile` names.
std::string installed_data_dir(std::string otherwise = default_data_dir());

/// The text of a settings file with more settings, which override those that it has.
std::string with_more_settings(std::string text, const std::string& settings);

}  // namespace trireme::config
