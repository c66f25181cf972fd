#include "operations/upgrade/local.h"

#include <fmt/format.h>
#include <unistd.h>

#include "backup/snapshots.h"
#include "base/log.h"
#include "base/version.h"
#include "controlplane/etcd_roster.h"
#include "host/programs.h"
#include "linux/file.h"
#include "linux/process.h"
#include "operations/upgrade/service.h"
#include "operations/upgrade/trial.h"
#include "process/instance_lock.h"
#include "recovery/cluster_state.h"
#include "upgrade/release.h"
#include "upgrade/shipped_programs.h"

namespace trireme::operations {
namespace {

using upgrade::Phase;
using upgrade::previous_program;
using upgrade::Record;

Status check_other_members(const controlplane::ServerSettings& server) {
  if (!server.store.runs_member) return {};
  for (const auto& member : controlplane::survey_roster(server.machine, server.store.member.files).members) {
    if (member.is_healthy || member.peer.is_learner || server.store.member.is_own(member.peer)) continue;
    return {Reason::kConflict,
            fmt::format("the member {} of etcd is not healthy, so a restart here could stop all writes: "
                        "`trireme status` names the remedy",
                        member.peer.label())};
  }
  return {};
}

Result<std::string> take_upgrade_snapshot(const config::DataFolder& folder) {
  TRY_ASSIGN(const recovery::EtcdState etcd, recovery::state_in_etcd(folder, recovery::no_etcd(), /*stopped=*/false));
  TRY_ASSIGN(const auto state, recovery::state_snapshot(folder, etcd.store.get()));
  return backup::save_upgrade_snapshot(folder, *state, *real_clock());
}

/// Puts the release's programs beside the running one. Returns the line that tells what was checked of its origin.
Result<std::string> stage_release(const settings::Settings& settings, const std::string& file, Trial& trial) {
  Record& record = trial.record;
  TRY_ASSIGN(const std::string key_file, upgrade::required_key(settings.machine, settings.upgrade.key_file));
  TRY_ASSIGN(const upgrade::Release release, upgrade::read_release(file, key_file));
  TRY(unpack_program(release, next_program(record.program)));
  record.sha256 = release.sha256;
  // The caller reports a program that does not run.
  if (const auto next = upgrade::version_of(next_program(record.program)); next.ok()) {
    const std::string present =
        host::shipped_folder_of(record.program, upgrade::version_of(trial.running_program).value_or({}).build);
    TRY_ASSIGN(const bool is_new, upgrade::unpack_shipped_programs(release, record.program, next->build, present));
    if (is_new) trial.unpacked_programs = host::shipped_folder_of(record.program, next->build);
  }
  return std::string(release.proof);
}

Status remove_unpacked_programs(const Trial& trial) {
  if (trial.unpacked_programs.empty()) return {};
  TRY(linux::remove_tree(trial.unpacked_programs));
  ::rmdir(upgrade::beside(trial.record.program, host::kShippedFolderName).c_str());  // If it is empty.
  return {};
}

Result<std::string> stage_previous(const Record& record) {
  const std::string previous = previous_program(record.program);
  if (!linux::exists(previous))
    return Status::not_found(fmt::format("there is no {}, which a successful upgrade leaves", previous));
  TRY(copy_program(previous, next_program(record.program)));
  return std::string("it ran here before the last upgrade");
}

/// Checks the release and the machine, and stages the new program. Leaves the record in kPreparing if a trial is to
/// follow.
Status prepare_trial(const host::Host& host, const settings::Settings& settings, const std::string& file,
                     Trial& trial) {
  Record& record = trial.record;
  const pid_t pid = host.running_process();
  if (pid == 0) return Status::unavailable("Trireme does not run here. Start it, so that its health can be compared");
  trial.running_program = fmt::format("/proc/{}/exe", pid);
  record.program = linux::executable_of(pid).value_or("");
  if (Status free = host::check_not_packaged(record.program, "upgrade it with the package manager"); !free.ok()) {
    record.phase = Phase::kLeftAlone;
    return free;
  }
  record.is_back = file.empty();
  TRY_ASSIGN(const std::string origin, record.is_back ? stage_previous(record) : stage_release(settings, file, trial));
  const std::string tried = record.is_back ? "the earlier program" : "the new program";
  const auto next = upgrade::version_of(next_program(record.program));
  TRY(next.status().with_context(tried + " does not run on this machine"));
  log::print(fmt::format("{} is Trireme {}; {}\n", record.is_back ? previous_program(record.program) : file,
                         next->text(), origin));
  const upgrade::Version present = upgrade::version_of(trial.running_program).value_or({});
  if (!record.is_back && is_earlier_release(next->release, present.release))
    return Status::bad_request(fmt::format(
        "this machine runs the newer {}: `trireme upgrade --back` returns to the program before it", present.text()));
  record.build = next->build;
  if (next->build == present.build) {
    log::print("This machine runs that program already\n");
    record.phase = Phase::kDone;
    return {};
  }
  // A release from before shipped programs would not notice that it lacks them.
  if (host::has_used_shipped_programs(host.data) &&
      !linux::exists(host::shipped_folder_of(record.program, next->build))) {
    return Status::bad_request(
        fmt::format("this machine uses shipped programs, and {} has none: use the tarball trireme-full, or first set "
                    "`programs: host` and restart",
                    tried));
  }
  if (record.restart_command.empty() && host.main_process(host.unit()) != pid) {
    return Status::bad_request(fmt::format(
        "Trireme does not run as {} here. `trireme install` makes it a service; for another init system set "
        "upgrade-restart-command in the settings file, or give it to this command",
        host.unit()));
  }
  // The running program is the way back, so it must be able to start again, too.
  TRY(check_accepts_settings(trial.running_program, host.data, pid).with_context("Trireme would not start again"));
  TRY(check_accepts_settings(next_program(record.program), host.data, pid).with_context(tried + " would not start"));
  if (settings.server) TRY(check_other_members(*settings.server));
  // An earlier program saves the state at its start, under a name that `trireme rollback` does not return to.
  if (settings.server && !record.is_back) trial.take_snapshot = [&host] { return take_upgrade_snapshot(host.data); };
  record.phase = Phase::kPreparing;
  return {};
}

}  // namespace

Status upgrade_machine(const Runner& runner, const settings::Settings& settings, const UpgradeRequest& request) {
  const config::DataFolder& folder = runner.host.data;
  if (!linux::exists(folder.pki_folder()))
    return Status::not_found(fmt::format("{} has no server or node that this user may upgrade", folder.data_dir));
  TRY(linux::make_dirs(folder.upgrade_folder(), 0700));
  const auto lock = process::InstanceLock::take(folder.upgrade_folder());
  TRY(lock.status().with_context("an upgrade is under way"));
  const Record earlier = upgrade::read_record(folder);
  if (is_in_trial(earlier.phase)) {
    log::print(runner.dry_run ? "Would finish the upgrade that was interrupted\n"
                              : "Finishing the upgrade that was interrupted\n");
    if (runner.dry_run) return {};
    TRY(run_trial(runner, {earlier, request.find_problems}));
  }
  if (!runner.dry_run) TRY(tidy_programs(earlier));
  Trial trial{.find_problems = request.find_problems};
  Record& record = trial.record;
  record.order = earlier.order;  // An order that is still on the Node must not count as new.
  record.restart_command = settings.upgrade.restart_command;
  record.timeout = request.timeout;
  const Status prepared = prepare_trial(runner.host, settings, request.file, trial);
  const Status tried = record.phase == Phase::kPreparing ? run_trial(runner, trial) : Status();
  // A trial that stays open needs its files.
  if (!record.program.empty() && (runner.dry_run || !is_in_trial(upgrade::read_record(folder).phase))) {
    static_cast<void>(linux::remove_tree(next_program(record.program)));
    static_cast<void>(runner.dry_run ? remove_unpacked_programs(trial)
                                     : upgrade::remove_unused_shipped_programs(record.program));
  }
  if (record.phase == Phase::kPreparing) return tried;
  if (!prepared.ok()) record.message = prepared.message();
  if (record.phase == Phase::kNone) record.phase = Phase::kFailed;
  const Status recorded = runner.dry_run ? Status() : write_record(folder, record);
  return prepared.ok() ? recorded : prepared.with_context("nothing was changed");
}

Status resume_upgrade(const Runner& runner, const UpgradeRequest& request) {
  const auto lock = process::InstanceLock::take(runner.host.data.upgrade_folder());
  const Record record = upgrade::read_record(runner.host.data);
  if (lock.ok() && is_in_trial(record.phase)) return run_trial(runner, {record, request.find_problems});
  log::print(lock.status().is(Reason::kServiceUnavailable) ? "Another process is at the upgrade\n"
                                                           : "No upgrade was interrupted\n");
  // An interruption just before the trial leaves the unit behind.
  return lock.ok() ? remove_resuming_unit(runner.host) : Status();
}

}  // namespace trireme::operations
