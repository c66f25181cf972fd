#include "upgrade/local.h"

#include <fmt/format.h>

#include <filesystem>

#include "backup/snapshots.h"
#include "base/log.h"
#include "controlplane/etcd_roster.h"
#include "host/host.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/process.h"
#include "process/instance_lock.h"
#include "recovery/cluster_state.h"
#include "upgrade/release.h"
#include "upgrade/service.h"
#include "upgrade/trial.h"

namespace trireme::upgrade {
namespace {

bool has_changed_machine(const Record& record) {
  return record.phase == Phase::kTrial || record.phase == Phase::kGoingBack;
}

/// A file that is being run cannot be overwritten, only replaced.
Status copy_program(const std::string& from, const std::string& to) {
  TRY(linux::remove_tree(to));
  return linux::copy_durably(from, to);
}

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

Result<std::string> take_snapshot(const config::DataFolder& folder) {
  TRY_ASSIGN(const recovery::EtcdState etcd, recovery::state_in_etcd(folder, recovery::no_etcd(), /*stopped=*/false));
  TRY_ASSIGN(const auto state, recovery::state_snapshot(folder, etcd.store.get()));
  return backup::save_upgrade_snapshot(folder, *state, *real_clock());
}

/// Puts the release's program beside the running one. Returns the line that tells what was checked of its origin.
Result<std::string> stage_release(const settings::Settings& settings, const std::string& file, Record& record) {
  TRY_ASSIGN(const std::string key_file, required_key(settings.machine, settings.upgrade.key_file));
  TRY_ASSIGN(const Release release, read_release(file, key_file));
  TRY(unpack_program(release, next_program(record.program)));
  record.sha256 = release.sha256;
  return std::string(release.proof);
}

Result<std::string> stage_previous(const Record& record) {
  const std::string previous = previous_program(record.program);
  if (!linux::exists(previous))
    return Status::not_found(fmt::format("there is no {}, which a successful upgrade leaves", previous));
  TRY(copy_program(previous, next_program(record.program)));
  return std::string("it ran here before the last upgrade");
}

/// Checks the release and the machine, and puts the files of a trial beside the program. Leaves `record` in kTrial if a
/// trial is to follow.
Status prepare(const settings::Settings& settings, const Request& request, Record& record) {
  const config::DataFolder& folder = settings.machine;
  const pid_t pid = host::Host{folder}.running_process();
  if (pid == 0) return Status::unavailable("Trireme does not run here. Start it, so that its health can be compared");
  const std::string running = fmt::format("/proc/{}/exe", pid);
  record.program = linux::executable_of(pid).value_or("");
  if (Status free = check_not_packaged(record.program); !free.ok()) {
    record.phase = Phase::kLeftAlone;
    return free;
  }
  record.is_back = request.file.empty();
  TRY_ASSIGN(const std::string origin,
             record.is_back ? stage_previous(record) : stage_release(settings, request.file, record));
  const auto next = version_of(next_program(record.program));
  TRY(next.status().with_context("the new program does not run on this machine"));
  log::print(fmt::format("{} is Trireme {}; {}\n", record.is_back ? previous_program(record.program) : request.file,
                         next->text(), origin));
  const Version present = version_of(running).value_or({});
  if (!record.is_back && is_older(next->release, present.release))
    return Status::bad_request(fmt::format(
        "this machine runs the newer {}: `trireme upgrade --back` returns to the program before it", present.text()));
  record.build = next->build;
  if (next->build == present.build) {
    log::print("This machine runs that program already\n");
    record.phase = Phase::kDone;
    return {};
  }
  if (record.restart_command.empty()) TRY(check_runs_under_systemd(folder, pid));
  // The running program is the way back, so it must be able to start again, too.
  TRY(check_accepts_settings(running, folder, pid).with_context("Trireme would not start again"));
  TRY(check_accepts_settings(next_program(record.program), folder, pid)
          .with_context("the new program would not start"));
  if (settings.server) TRY(check_other_members(*settings.server));
  // An earlier program saves the state at its start, under a name that `trireme rollback` does not return to.
  const bool takes_snapshot = settings.server && !record.is_back;
  if (request.dry_run) {
    log::print(
        fmt::format("Would {}replace {}, and restart\n", takes_snapshot ? "take a snapshot, " : "", record.program));
    return {};
  }
  if (takes_snapshot) {
    TRY_ASSIGN(record.snapshot, take_snapshot(folder));
    log::print(fmt::format("The cluster's state is saved in {}\n", record.snapshot));
  }
  record.unhealthy_before = unhealthy_parts(folder);
  TRY(copy_program(running, fallback_program(record)));
  if (record.restart_command.empty()) {
    TRY(copy_program("/proc/self/exe", upgrader_program(record.program)));
    TRY(add_resuming_unit(folder, upgrader_program(record.program)));
  }
  record.phase = Phase::kTrial;
  return {};
}

}  // namespace

Status upgrade_machine(const settings::Settings& settings, const Request& request) {
  const config::DataFolder& folder = settings.machine;
  if (!linux::exists(folder.pki_folder()))
    return Status::not_found(fmt::format("{} has no server or node that this user may upgrade", folder.data_dir));
  TRY(linux::make_dirs(folder.upgrade_folder(), 0700));
  const auto lock = process::InstanceLock::take(folder.upgrade_folder());
  TRY(lock.status().with_context("an upgrade is under way"));
  const Record earlier = read_record(folder);
  if (has_changed_machine(earlier)) {
    log::print(request.dry_run ? "Would finish the upgrade that was interrupted\n"
                               : "Finishing the upgrade that was interrupted\n");
    if (request.dry_run) return {};
    TRY(finish_trial(folder, earlier));
  }
  Record record;
  record.order = earlier.order;  // An order that is still on the Node must not count as new.
  record.restart_command = settings.upgrade.restart_command;
  record.timeout = request.timeout;
  const Status prepared = prepare(settings, request, record);
  if (record.phase == Phase::kTrial) {
    TRY(write_record(folder, record));
    return finish_trial(folder, record);
  }
  if (!record.program.empty()) static_cast<void>(linux::remove_tree(next_program(record.program)));
  if (!record.snapshot.empty()) static_cast<void>(linux::remove_tree(record.snapshot));
  if (!prepared.ok()) record.message = prepared.message();
  if (record.phase == Phase::kNone) record.phase = Phase::kFailed;
  const Status recorded = request.dry_run ? Status() : write_record(folder, record);
  return prepared.ok() ? recorded : prepared.with_context("nothing was changed");
}

Status resume_upgrade(const config::DataFolder& folder) {
  const auto lock = process::InstanceLock::take(folder.upgrade_folder());
  const Record record = read_record(folder);
  if (lock.ok() && has_changed_machine(record)) return finish_trial(folder, record);
  log::print(lock.status().is(Reason::kServiceUnavailable) ? "Another process is at the upgrade\n"
                                                           : "No upgrade was interrupted\n");
  // An interruption just before the trial leaves the unit behind.
  return lock.ok() ? remove_resuming_unit() : Status();
}

}  // namespace trireme::upgrade
