#pragma once

#include <functional>
#include <string>
#include <vector>

#include "backup/restore.h"
#include "backup/volumes.h"
#include "base/flags.h"
#include "base/result.h"
#include "cmd/help.h"
#include "config/data_folder.h"
#include "offsite/copies.h"
#include "operations/restore/restore.h"

/// What the commands about a data folder have in common: backup, restore, history and the like.
namespace trireme::cmd {

/// Adds --data-dir to `flags`, parses `words`, runs `run` with the folder (a full path) and the arguments,
/// and prints its failure. Returns the exit code: 0, or 1 for any failure.
int run_data_command(FlagSet& flags, const std::vector<std::string>& words,
                     const std::function<Status(const config::DataFolder&, const std::vector<std::string>&)>& run,
                     std::span<const VerbHelp> verbs = {});

void add_dry_run_flag(FlagSet& flags, bool& dry_run);

/// Of the flags --copy and --before.
Result<offsite::Choice> parse_choice(const std::string& copy, const std::string& before);

/// Prints how the control plane of a restored backup was started, and where the files are that its flags name.
void print_settings(const config::DataFolder& data, const backup::Restored& restored, bool in_etcd);

/// Prints what has become of rotated keys, which encryption configuration the restored control plane needs, and what
/// was left out for lack of one.
void print_keys(const backup::Restored& restored, const operations::RestoreResult& result);

/// Prints how consistent each volume is.
void print_volumes(const std::vector<backup::SavedVolume>& volumes);

/// Words as a shell reads them: quoted where that is needed.
std::string shell_command(const std::vector<std::string>& words);

}  // namespace trireme::cmd
