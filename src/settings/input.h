#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/flags.h"
#include "config/data_folder.h"

namespace trireme::settings {

struct Values;

/// The command that reads the settings. It decides which flags exist, and which components get settings.
enum class Role : uint8_t {
  kUp,
  kServer,
  kJoin,
  kApiServer,  ///< `trireme apiserver`, beside components in other processes.
  kInspect,    ///< A command about an installation, such as `doctor` or `reset`.
};

/// The settings that a command line and its files give, as text. `resolve` checks them and gives them their types.
///
///   Input input(Role::kServer, "trireme server [flags]");
///   TRY(input.read(words).status());
///   TRY_ASSIGN(const Settings settings, resolve_here(input).checked());
class Input {
 public:
  Input(Role role, std::string usage, std::string default_data_dir = config::default_data_dir());
  ~Input();

  /// A command may add flags of its own before it reads.
  FlagSet& flags() { return flags_; }

  /// Reads the installation's settings file, or those that --config names, and then `words`. A file may have settings
  /// of other roles, so that one file serves all machines. Returns the words that are no flags, of which there may be
  /// `most_arguments`.
  Result<std::vector<std::string>> read(const std::vector<std::string>& words, size_t most_arguments = 0);
  /// The same without the installation's file, and with any number of arguments.
  Result<std::vector<std::string>> read_named_files(const std::vector<std::string>& words);

  /// Puts the programs that the settings choose on this process's PATH (host/programs.h). `read` calls it.
  void choose_programs() const;

  /// With a full path.
  config::DataFolder folder() const;
  /// Sets the log's level and format, and logs the flags that have no effect.
  void begin_log() const;

  Role role() const { return role_; }
  const Values& values() const { return *values_; }

 private:
  const Role role_;
  const std::unique_ptr<Values> values_;
  FlagSet flags_;
};

}  // namespace trireme::settings
