#pragma once

#include <fmt/format.h>

#include "base/flags.h"
#include "diagnosis/programs.h"
#include "settings/resolve.h"

/// --dry-run of `up`, `server` and `join`, by which `trireme upgrade` asks a program whether it would start.
namespace trireme::cmd {

/// The flag is not listed, because the lists of these commands are those of the settings file.
inline void add_settings_check_flag(FlagSet& flags, bool& dry_run) {
  flags.add("dry-run", &dry_run, "only check the settings").hidden = true;
}

inline Status check_settings(const settings::Input& input) {
  TRY_ASSIGN(const settings::Settings settings, settings::resolve_here(input).checked());
  TRY(diagnosis::check_programs_fit_data(settings));
  fmt::print("The settings are valid\n");
  return {};
}

}  // namespace trireme::cmd
