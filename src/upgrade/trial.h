#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"
#include "upgrade/record.h"

/// The part of an upgrade that changes the machine: the new program takes the old one's place, and stays only if it
/// becomes healthy. Each step is in the record before it is taken, so another process can continue after any of them.
namespace trireme::upgrade {

/// Files beside the program.
inline std::string next_program(const std::string& program) { return program + ".next"; }
inline std::string previous_program(const std::string& program) { return program + ".previous"; }
/// What a failed trial returns to. A trial of the previous program must not overwrite that one's file.
inline std::string fallback_program(const Record& record) {
  return record.is_back ? record.program + ".newer" : previous_program(record.program);
}
/// A copy of the program that carries the upgrade out.
inline std::string upgrader_program(const std::string& program) { return program + ".upgrader"; }

/// The parts of the running process that have a problem.
std::vector<std::string> unhealthy_parts(const config::DataFolder& folder);

/// Takes the steps that are left of a record in kTrial or kGoingBack, prints them, and records the outcome. Fails if
/// the machine has gone back. The caller holds the lock of the upgrade's folder.
Status finish_trial(const config::DataFolder& folder, Record record);

}  // namespace trireme::upgrade
