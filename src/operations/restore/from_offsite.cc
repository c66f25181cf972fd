#include "operations/restore/from_offsite.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "base/log.h"
#include "base/word_list.h"
#include "config/folder_marker.h"
#include "config/installed_folder.h"
#include "linux/file.h"
#include "offsite/state_copy.h"
#include "operations/restore/server_settings.h"

namespace trireme::operations {
namespace {

/// False for what belongs to the lost machine or its network, and for the store, which is a file at first.
bool is_setting_of_cluster(const std::string& name) {
  return !name.starts_with("etcd") &&
         !is_among(
             "advertise-address api-address bind-address ca-hash data-dir initial-ca initial-servers join no-node "
             "node-external-ip node-ip node-name node-public-ip overlay-interface programs server-token token "
             "backup-to backup-secret-file",
             name);
}

Status place_file(const std::string& path, std::string_view text) {
  TRY(linux::make_dirs(std::filesystem::path(path).parent_path()));
  return linux::replace_file(path, text);
}

class Download {
 public:
  Download(const Runner& runner, const offsite::Settings& source, RestoreRequest request)
      : runner_(runner), source_(source), request_(std::move(request)) {}

  Result<OffsiteRestore> restore_copy(const offsite::Restic& restic, const std::string& id) {
    TRY(config::claim_data_folder(data_.data_dir));
    TRY(linux::remove_tree(folder_));
    TRY(linux::make_dirs(folder_, 0700));
    Status outcome = restic.restore(id, folder_);
    if (outcome.ok()) outcome = restore_files();
    TRY(linux::remove_tree(folder_));
    TRY(outcome);
    return std::move(result_);
  }

 private:
  std::string path_of(std::string_view name) const {
    return fmt::format("{}/{}/{}", folder_, offsite::kStateFolder, name);
  }

  Status restore_files() {
    request_.file = path_of(offsite::kStateFile);
    std::map<std::string, std::string> files;
    const auto note_file = [&](const std::string& path, std::string_view text) {
      // Other files of settings have the lost machine's addresses, so they are only listed.
      if (!request_.rehearse && !is_settings_file(path) && !linux::exists(path)) files[path] = text;
      return Status();
    };
    TRY_ASSIGN(const backup::BackupInfo info, backup::read_backup_info(request_.file));
    command_ = info.command;
    TRY(backup::read_backup(request_.file, {.file = note_file}).status());
    const std::string key_place = plan_key(info.encryption_config, files);
    if (!request_.rehearse) TRY(plan_settings(key_place, info.encryption_config));
    // Before the state is replaced, so that no start finds it without them.
    request_.before_commit = [&]() -> Status {
      for (const auto& [path, text] : files) TRY(place_file(path, text));
      return result_.added_settings.empty() ? Status() : add_settings(runner_.host, result_.added_settings);
    };
    TRY_ASSIGN(result_.restore, restore(runner_, request_));
    if (!key_place.empty()) result_.restore.keys.config = key_place;
    for (const auto& [path, text] : files) result_.placed_files.push_back(path);
    return {};
  }

  bool is_settings_file(const std::string& path) const {
    const auto names_it = [&](const std::string& word) {
      const std::string value = word.substr(word.find('=') + 1);
      return word.starts_with("--config=") && (path == value || path.starts_with(value + "/"));
    };
    const auto flag = std::ranges::find(command_, "--config");
    return path == config::kSettingsFile || std::ranges::any_of(command_, names_it) ||
           (flag != command_.end() && flag + 1 != command_.end() && path.starts_with(flag[1]));
  }

  /// Returns where the server finds the key: at its old place, unless another file is there. Empty if the copy has no
  /// key, or the user has named one.
  std::string plan_key(const std::string& old_place, std::map<std::string, std::string>& files) {
    const auto key = linux::read_file(path_of(offsite::kKeyFile));
    if (!key.ok() || !request_.keys.config.empty()) return {};
    request_.keys.config = path_of(offsite::kKeyFile);
    if (linux::read_file(old_place).value_or("") == *key) return old_place;
    std::string place = old_place;
    if (request_.rehearse || linux::exists(old_place) || old_place.starts_with(data_.pki_folder()))
      place = config::stamped_path(data_.data_dir + "/encryption-config", runner_.host.clock->now());
    files[place] = *key;
    return place;
  }

  Status plan_settings(const std::string& key_place, const std::string& old_key_place) {
    if (!config::is_installed_folder(data_)) return {};
    std::string& lines = result_.added_settings;
    const bool has_moved_key = !key_place.empty() && key_place != old_key_place;
    TRY_ASSIGN(lines, missing_server_settings(runner_.host, request_.file, [&](const std::string& name) {
                 return is_setting_of_cluster(name) && !(has_moved_key && name == "encryption-provider-config");
               }));
    const std::string present = linux::read_file(runner_.host.path(config::kSettingsFile)).value_or("");
    const auto add = [&](std::string_view name, const std::string& value) {
      if (!present.contains(value)) lines += fmt::format("{}: {}\n", name, api::to_json(value));
    };
    add("backup-to", source_.address);
    if (source_.secret_file != offsite::Settings().secret_file)
      add("backup-secret-file", std::filesystem::absolute(source_.secret_file));
    if (has_moved_key) add("encryption-provider-config", key_place);
    return {};
  }

  const Runner& runner_;
  const offsite::Settings& source_;
  RestoreRequest request_;
  const config::DataFolder& data_ = runner_.host.data;
  const std::string folder_ = data_.offsite_folder() + "/download";
  std::vector<std::string> command_;  ///< Of the backup's server.
  OffsiteRestore result_;
};

}  // namespace

Result<OffsiteRestore> restore_from_offsite(const Runner& runner, const offsite::Settings& source,
                                            const offsite::Choice& choice, RestoreRequest request) {
  TRY(offsite::check_address(source.address));
  TRY_ASSIGN(const offsite::Secret secret, offsite::Secret::read(source));
  const offsite::Restic restic(secret.of_state(), {.idle_timeout = source.idle_timeout});
  const auto copies = restic.list();
  TRY(copies.status().with_context("cannot read the backups at " + source.address));
  const offsite::Copy* copy = offsite::choose_copy(*copies, choice);
  if (copy == nullptr) return Status::not_found(source.address + " has no such copy of a cluster's state");
  if (runner.dry_run) {
    log::print(fmt::format("Would restore the state as of {}, and then each volume that its node lacks\n",
                           copy->time.to_string()));
    return OffsiteRestore();
  }
  request.after = {.restores_volumes = !request.rehearse, .before = choice.before};
  return Download(runner, source, std::move(request)).restore_copy(restic, copy->id);
}

}  // namespace trireme::operations
