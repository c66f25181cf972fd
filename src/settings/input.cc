#include "settings/input.h"

#include <utility>

#include "base/log.h"
#include "config/installed_folder.h"
#include "host/programs.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "process/command_line.h"
#include "process/component.h"
#include "settings/declarations.h"
#include "settings/parsers.h"

namespace trireme::settings {
namespace {

/// A machine must not start without its settings, but `reset --data-dir` and `upgrade --resume` must work with a broken
/// file.
bool skips_broken_file(Role role, const std::string& file) {
  if (role != Role::kInspect) return false;
  const Status read = Input(role, "").read_named_files({"--config=" + file}).status();
  if (!read.ok()) log::warning("The settings file is ignored", {{"error", read}});
  return !read.ok();
}

}  // namespace

Input::Input(Role role, std::string usage, std::string default_data_dir)
    : role_(role), values_(std::make_unique<Values>()), flags_(std::move(usage)) {
  values_->data_dir = std::move(default_data_dir);
  if ((role == Role::kUp || role == Role::kServer) && linux::has_ipv6()) values_->bind_address = "::";
  declare(flags_, *values_, role);
}

Input::~Input() = default;

Result<std::vector<std::string>> Input::read(const std::vector<std::string>& words, size_t most_arguments) {
  if (values_->config_files.empty()) values_->config_files = config::default_settings_files(words);
  TRY_ASSIGN(auto arguments, read_named_files(words));
  if (const std::string file(config::kSettingsFile); values_->config_files.empty() && linux::exists(file) &&
                                                     config::is_installed_folder(folder()) &&
                                                     !skips_broken_file(role_, file)) {
    values_->config_files = {file};
    TRY_ASSIGN(arguments, read_named_files(words));
  }
  choose_programs();
  if (arguments.size() > most_arguments)
    return Status::bad_request("unexpected argument \"" + arguments[most_arguments] + "\"");
  return arguments;
}

Result<std::vector<std::string>> Input::read_named_files(const std::vector<std::string>& words) {
  Values unused;
  FlagSet of_all_roles("");
  for (const Role role : {Role::kServer, Role::kJoin}) declare(of_all_roles, unused, role);
  TRY_ASSIGN(auto arguments, process::parse_with_files(flags_, words, values_->config_files, &of_all_roles));
  TRY(check_data_dir(values_->data_dir).with_context("flag --data-dir"));  // `reset` ignores the errors of `resolve`.
  return arguments;
}

void Input::choose_programs() const {
  host::set_programs_on_path(host::uses_shipped_programs(folder(), values_->programs), folder());
}

config::DataFolder Input::folder() const { return config::DataFolder::at(values_->data_dir); }

void Input::begin_log() const {
  process::begin_log(flags_, values_->verbosity);
  if (values_->ingress && !runs(BuiltIn::kIngress, values_->disabled))
    log::warning("The setting ingress has no effect, because disable names ingress or traefik");
}

}  // namespace trireme::settings
