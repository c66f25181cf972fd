#include "takeover/former_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "base/text.h"
#include "base/word_list.h"
#include "host/host.h"
#include "linux/file.h"
#include "setup/systemd_unit.h"

namespace trireme::takeover {
namespace {

/// The first keeps a package's upgrade from starting the unit, and the second any other unit.
constexpr std::string_view kDropIn = R"(# Written by `trireme takeover`; `trireme takeover undo` removes it.
[Unit]
RefuseManualStart=yes
ConditionPathExists=!/
)";
constexpr std::string_view kRefusingScript = R"(#!/bin/sh
echo "Trireme has taken over from k3s, and this script would unmount or delete the volumes of its pods." >&2
echo "'trireme takeover finish' removes k3s, and 'trireme takeover undo' returns to it." >&2
exit 1
)";

std::string drop_in_of(const FormerService& service) {
  return fmt::format("/etc/systemd/system/{}.d/{}", service.unit, setup::kTakeoverDropIn);
}

std::string hidden_twin_of(const std::filesystem::path& file) {
  return file.parent_path() / fmt::format(".{}.before-trireme", file.filename().string());
}

bool is_present(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(std::filesystem::symlink_status(path, error));
}

std::vector<std::string> files_to_set_aside(const FormerService& service) {
  std::vector<std::string> files = service.scripts;
  files.insert(files.end(), service.links.begin(), service.links.end());
  return files;
}

Status remove_all_but(const std::string& path, const std::vector<std::string>& kept) {
  if (std::ranges::count(kept, path) > 0) return {};
  if (std::ranges::none_of(kept, [&](const std::string& each) { return each.starts_with(path + "/"); }))
    return linux::remove_tree(path);
  for (const std::string& name : linux::list_dir(path)) TRY(remove_all_but(fmt::format("{}/{}", path, name), kept));
  return {};
}

/// Whether a line of a unit makes its start wait for something or do something, beyond what installers write.
bool is_added_dependency(std::string_view line) {
  constexpr std::string_view kKeys =
      "After Before BindsTo Requires RequiresMountsFor Requisite Wants ConditionPathIsMountPoint "
      "AssertPathIsMountPoint "
      "ExecCondition ExecStartPre ExecStartPost ExecStop ExecStopPost";
  const size_t equals = line.find('=');
  if (equals == std::string_view::npos || !is_among(kKeys, trimmed(line.substr(0, equals)))) return false;
  const std::string_view value = line.substr(equals + 1);
  if (line.starts_with("Exec")) {
    return !value.empty() && !value.ends_with("modprobe br_netfilter") && !value.ends_with("modprobe overlay") &&
           !value.contains("nm-cloud-setup");
  }
  return !std::ranges::all_of(split_list(value, ' '), [](std::string_view unit) {
    return is_among("network.target network-online.target containerd.service", unit);
  });
}

/// A backup of the former store would keep succeeding, with a state that no longer changes.
void inspect_host_jobs(const FormerService& service, Report& report) {
  constexpr size_t kMaxScriptBytes = 256 << 10;
  constexpr std::string_view kFolders =
      "/etc/cron.d /etc/cron.hourly /etc/cron.daily /etc/cron.weekly /etc/cron.monthly /var/spool/cron "
      "/var/spool/cron/crontabs /etc/systemd/system /usr/local/bin /usr/local/sbin";
  const std::string_view marks = service.distribution == Distribution::kK3s
                                     ? "k3s/server/db,/run/k3s/,k3s etcd-snapshot,crictl ,k3s ctr,restart k3s"
                                     : "/var/lib/etcd,/etc/kubernetes/pki/etcd,kubeadm certs";
  std::vector<std::string> files = {"/etc/crontab"};
  for (const std::string_view folder : split(kFolders, ' ')) {
    for (const std::string& name : linux::list_dir(std::string(folder)))
      files.push_back(fmt::format("{}/{}", folder, name));
  }
  for (const std::string& file : files) {
    std::error_code error;
    const std::string target = std::filesystem::canonical(file, error);
    const bool is_own = std::ranges::count(service.scripts, file) + std::ranges::count(service.removals, target) > 0;
    if (is_own || !std::filesystem::is_regular_file(target, error)) continue;
    const std::string text = linux::read_file(file, kMaxScriptBytes).value_or("");
    for (const std::string_view mark : split(marks, ',')) {
      if (text.contains(mark))
        report.loss(
            file, fmt::format("uses `{}`, which no longer concerns the running cluster (docs/migrating.md#equivalents)",
                              mark));
    }
  }
}

}  // namespace

void inspect_service(const FormerService& service, Report& report) {
  if (service.unit.empty()) return;
  inspect_host_jobs(service, report);
  for (const std::string& link : service.links)
    report.change(link, "is set aside, because it runs k3s: install the program itself (docs/node.md)");
  // Only the keys are named, because a command line may hold a secret.
  const std::string text = host::run_systemctl({"cat", service.unit}).value_or("");
  std::set<std::string_view> keys;
  for (const std::string_view line : split_list(text, '\n')) {
    if (is_added_dependency(line)) keys.insert(line.substr(0, line.find('=')));
  }
  for (const std::string_view key : keys) {
    report.loss(
        fmt::format("{} {}", service.unit, key),
        "Trireme's unit lacks it, and may start before a disk or a VPN is there: copy it into a drop-in of that unit");
  }
  const std::string dependents =
      host::run_systemctl({"show", "--value", "--property=RequiredBy,BoundBy,ConsistsOf", service.unit}).value_or("");
  const std::string names = replace_all(dependents, "\n", " ");
  for (const std::string_view name : split_list(names, ' '))
    report.loss(std::string(name),
                fmt::format("stops with {}: make it depend on Trireme's unit instead", service.unit));
}

Status systemctl(std::vector<std::string> words) { return host::run_systemctl(std::move(words)).status(); }

Status stop_service(const FormerService& service) {
  if (service.unit.empty()) return {};
  for (const std::string& file : files_to_set_aside(service)) {
    if (is_present(file) && !is_present(hidden_twin_of(file))) TRY(linux::move_durably(file, hidden_twin_of(file)));
  }
  for (const std::string& script : service.scripts) TRY(linux::update_file(script, kRefusingScript, 0755));
  TRY(linux::make_dirs(std::filesystem::path(drop_in_of(service)).parent_path()));
  TRY(linux::update_file(drop_in_of(service), kDropIn, 0644));
  TRY(systemctl({"disable", service.unit}));  // It also reloads the units.
  return systemctl({"stop", service.unit});
}

Status resume_service(const FormerService& service) {
  if (service.unit.empty()) return {};
  for (const std::string& file : files_to_set_aside(service)) {
    if (is_present(hidden_twin_of(file))) TRY(linux::move_durably(hidden_twin_of(file), file));
  }
  TRY(linux::remove_tree(drop_in_of(service)));
  TRY(systemctl({"enable", service.unit}));
  // k3s reports its start only when it has a quorum or a server.
  return systemctl({"start", "--no-block", service.unit});
}

std::vector<std::string> kept_files(const FormerService& service) {
  std::vector<std::string> kept;
  for (const std::string& path : service.removals) {
    if (kK3sKubeconfig.starts_with(path + "/")) kept.emplace_back(kK3sKubeconfig);
    if (path.ends_with("/agent")) kept.push_back(path + "/images");
    if (path.ends_with("/server")) kept.insert(kept.end(), {path + "/db/snapshots", path + "/logs"});
  }
  std::erase_if(kept, [](const std::string& path) { return !linux::exists(path); });
  return kept;
}

Status remove_service(const FormerService& service) {
  if (service.unit.empty()) return {};
  const std::vector<std::string> kept = kept_files(service);
  for (const std::string& path : service.removals) TRY(remove_all_but(path, kept));
  for (const std::string& file : files_to_set_aside(service)) TRY(linux::remove_tree(hidden_twin_of(file)));
  for (const std::string& script : service.scripts) TRY(linux::remove_tree(script));
  TRY(linux::remove_tree(drop_in_of(service)));
  return systemctl({"daemon-reload"});
}

}  // namespace trireme::takeover
