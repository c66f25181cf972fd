#pragma once

#include <functional>
#include <string>
#include <vector>

#include "health/problem.h"
#include "operations/runner.h"
#include "upgrade/record.h"

/// The part of an upgrade that changes the machine: the new program takes the old one's place, and stays only if it
/// becomes healthy. The record says how far that has come, so that a process of any release can continue.
namespace trireme::operations {

/// Where the new program waits for its trial.
inline std::string next_program(const std::string& program) { return program + ".next"; }

/// A file that is being run cannot be overwritten, only replaced.
Status copy_program(const std::string& from, const std::string& to);

struct Trial {
  upgrade::Record record;  ///< In kPreparing, with the new program staged; or as an interrupted trial has left it.
  /// Returns the problems of the process that runs on this machine.
  std::function<std::vector<health::Problem>()> find_problems;
  // A trial that was interrupted needs neither of these.
  std::string running_program;
  std::function<Result<std::string>()> take_snapshot;  ///< Returns its path. May be null.
  std::string unpacked_programs;  ///< The folder of shipped programs that the staging has made, if it has.
};

/// Takes the steps that are left, and records the outcome. Fails if the machine has gone back. The caller holds the
/// lock of the upgrade's folder.
Status run_trial(const Runner& runner, Trial trial);

/// After a trial that has succeeded, makes its fallback the previous program; after --back, removes both. Repeatable.
Status tidy_programs(const upgrade::Record& record);

}  // namespace trireme::operations
