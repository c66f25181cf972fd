#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "api/names.h"
#include "base/wait_notice.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "controlplane/routes.h"
#include "diagnosis/backups.h"
#include "linux/file.h"
#include "offsite/restic.h"
#include "offsite/tasks.h"
#include "operations/restore/volume_orders.h"
#include "process/connect.h"
#include "recovery/cluster_state.h"

namespace trireme::cmd {
namespace {

constexpr VerbHelp kOffsiteVerbs[] = {
    {"now", "trireme offsite now [flags]\n\nBacks up the state and all volumes, and waits for the outcome.", ""},
    {"list",
     "trireme offsite list [state | NAMESPACE/CLAIM] [flags]\n\nShows the last copy of everything, or all copies of "
     "one "
     "thing.",
     "output"},
    {"restore",
     "trireme offsite restore NAMESPACE/CLAIM [flags]\n\nReplaces a claim's data by a copy, keeps the present data "
     "beside it, and restarts the claim's pods. A claim that is missing or pending gets a new volume.",
     "copy before from to dry-run"},
    {"restore-node",
     "trireme offsite restore-node NODE [--to NODE] [flags]\n\nRestores the volumes that a node has lost, or moves a "
     "lost node's volumes to another.",
     "before to renamed dry-run"},
    {"env",
     "trireme offsite env state | NAMESPACE/CLAIM [flags]\n\nPrints the variables with which restic opens these "
     "copies.",
     ""},
};

struct OffsiteFlags {
  std::string output;
  std::string copy;
  std::string before;
  std::string from;
  std::string to;
  bool is_renamed = false;
  bool dry_run = false;
};

struct VolumeCopy : offsite::Copy {
  std::string volume;
};

class OffsiteCommand {
 public:
  OffsiteCommand(const config::DataFolder& data, const OffsiteFlags& flags, client::Client admin)
      : flags_(flags), runner_{{data}, flags.dry_run}, admin_(std::move(admin)) {}

  Status run(const std::string& verb, const std::string& name) {
    if (verb == "now") return back_up();
    if (verb == "restore-node") return restore_node(name);
    TRY_ASSIGN(view_, offsite::read_view(admin_));
    if (name.empty()) return print(diagnosis::backup_table(view_, clock_.now()));
    if (verb == "list") return list_copies(name);
    return verb == "env" ? print_variables(name) : restore_claim(name);
  }

 private:
  Status print(const process::Table& table) const {
    fmt::print("{}", table.in_format(flags_.output));
    return {};
  }

  Status back_up() {
    TRY(controlplane::call_route(admin_.raw().transport(), "POST", std::string(offsite::kRoundPath)).status());
    std::set<std::string> shown;
    size_t failures = 0;
    WaitNotice notice(clock_);
    for (bool is_waiting = true; std::exchange(is_waiting, false);
         clock_.sleep_for(std::chrono::milliseconds(300), {})) {
      TRY_ASSIGN(offsite::View view, offsite::read_view(admin_));
      view.volumes.insert(view.volumes.begin(), view.state);
      for (const offsite::Item& item : view.volumes) {
        if (shown.contains(item.volume)) continue;
        TRY_ASSIGN(const std::optional<std::string> failure, failure_of(view, item));
        // The lines keep their order, however the nodes' times differ.
        is_waiting = !failure;
        if (is_waiting) notice.show(item.name() + " is being copied; that continues without this command");
        if (is_waiting) break;
        shown.insert(item.volume);
        failures += failure->empty() ? 0 : 1;
        const std::string_view success = item.is_excluded ? "excluded" : offsite::describe(item.entry.verdict);
        if (failure->empty() && !item.is_excluded && item.entry.backup.id != view.round) continue;
        fmt::print("{}: {}\n", item.volume.empty() ? "state" : item.name(),
                   failure->empty() ? success : "failed: " + *failure);
        std::fflush(stdout);
      }
    }
    return failures == 0 ? Status() : Status::internal(fmt::format("{} of {} backups failed", failures, shown.size()));
  }

  /// Nothing while the round is at work on the item, and an empty text after a success.
  Result<std::optional<std::string>> failure_of(const offsite::View& view, const offsite::Item& item) {
    using Failure = std::optional<std::string>;
    if (item.restore) return Failure("it waits for its restore");
    if (!view.awaits(item)) return Failure(item.is_excluded ? "" : item.entry.backup.error);
    if (item.volume.empty()) return Failure();
    TRY_ASSIGN(std::string obstacle, operations::obstacle_on_node(admin_, item.entry.node));
    return obstacle.empty() ? Failure() : Failure(std::move(obstacle));
  }

  Result<std::vector<std::string>> volumes_of(const std::string& claim) const {
    std::vector<std::string> volumes = view_.volumes_of(claim);
    if (!volumes.empty()) return volumes;
    return Status::not_found(
        fmt::format("no volume is known as \"{}\"; `trireme offsite list` shows the names", claim));
  }

  Result<offsite::Repository> repository_of(const std::string& volume) {
    TRY_ASSIGN(const controlplane::ServerSettings server, recovery::last_settings(runner_.host.data));
    settings_ = server.backups;
    if (settings_.address.empty()) return Status::bad_request("this server was started without the setting backup-to");
    TRY_ASSIGN(const offsite::Secret secret, offsite::Secret::read(settings_));
    return volume.empty() ? secret.of_state() : secret.of_volume(volume);
  }

  Result<std::vector<VolumeCopy>> copies_of(const std::string& name) {
    TRY(offsite::check_restic_is_installed());
    TRY_ASSIGN(const auto volumes, name == "state" ? std::vector<std::string>{""} : volumes_of(name));
    std::vector<VolumeCopy> all;
    for (const std::string& volume : volumes) {
      TRY_ASSIGN(offsite::Repository repository, repository_of(volume));
      const auto copies = offsite::Restic(std::move(repository), {.idle_timeout = settings_.idle_timeout}).list();
      if (copies.status().is(Reason::kNotFound)) continue;
      TRY(copies.status());
      for (const offsite::Copy& copy : *copies) {
        if (copy.verdict != offsite::Verdict::kUnfinished) all.push_back({copy, volume});
      }
    }
    std::ranges::stable_sort(all, {}, &VolumeCopy::time);
    return all;
  }

  Status list_copies(const std::string& name) {
    constexpr size_t kShownDigits = 8;
    TRY_ASSIGN(const std::vector<VolumeCopy> copies, copies_of(name));
    process::Table table({"COPY", "TIME", "VOLUME", "STATUS"});
    for (const VolumeCopy& copy : copies)
      table.add({copy.id.substr(0, kShownDigits), copy.time.to_string(), copy.volume, offsite::describe(copy.verdict)});
    return print(table);
  }

  Status print_variables(const std::string& name) {
    TRY_ASSIGN(const auto volumes, name == "state" ? std::vector<std::string>{""} : volumes_of(name));
    TRY_ASSIGN(offsite::Repository repository, repository_of(volumes.front()));
    repository.variables["RESTIC_REPOSITORY"] = repository.address;
    TRY_ASSIGN(const std::string text, linux::read_file(settings_.secret_file));
    TRY_ASSIGN(offsite::Variables given, offsite::parse_variables(text));
    repository.variables.insert(given.extract("RESTIC_CACERT"));
    for (const auto& [variable, value] : repository.variables)
      fmt::print("export {}={}\n", variable, shell_command({value}));
    return {};
  }

  Status restore_claim(const std::string& claim) {
    const size_t slash = claim.find('/');
    if (slash == std::string::npos || !api::is_dns1123_label(claim.substr(0, slash)) ||
        !api::is_dns1123_subdomain(claim.substr(slash + 1)))
      return Status::bad_request("name the claim as NAMESPACE/CLAIM; `trireme restore ADDRESS` restores the state");
    TRY_ASSIGN(const offsite::Choice choice, parse_choice(flags_.copy, flags_.before));
    const std::string& source = flags_.from.empty() ? claim : flags_.from;
    if (source == "state") return Status::bad_request("flag --from takes NAMESPACE/CLAIM");
    TRY_ASSIGN(const std::vector<VolumeCopy> all, copies_of(source));
    // A volume that was released still gets copies, whose data is older than their time.
    for (const std::string& volume : view_.volumes_of(source)) {
      std::vector<offsite::Copy> copies;
      std::ranges::copy_if(all, std::back_inserter(copies),
                           [&](const VolumeCopy& each) { return each.volume == volume; });
      const offsite::Copy* copy = offsite::choose_copy(copies, choice);
      if (copy == nullptr) continue;
      TRY_ASSIGN(auto volumes, operations::restore_claim(runner_, admin_, {claim, volume, *copy, flags_.to}));
      return operations::await_restores(admin_, std::move(volumes), clock_);
    }
    return Status::not_found(fmt::format("{0} has no such copy; see `trireme offsite list {0}`", source));
  }

  Status restore_node(const std::string& node) {
    TRY_ASSIGN(const offsite::Choice choice, parse_choice("", flags_.before));
    const std::string& to = flags_.to.empty() ? node : flags_.to;
    TRY_ASSIGN(auto volumes, operations::restore_node(runner_, admin_, {node, to, flags_.is_renamed, choice.before}));
    const Status restored = operations::await_restores(admin_, std::move(volumes), clock_);
    if (to != node && !flags_.dry_run && admin_.get<api::corev1::Node>("", node).ok())
      fmt::print("Their pods start on {} after: kubectl delete node {}\n", to, node);
    return restored;
  }

  const OffsiteFlags& flags_;
  const operations::Runner runner_;
  Clock& clock_ = *runner_.host.clock;
  client::Client admin_;
  offsite::View view_;
  offsite::Settings settings_;
};

Status run_offsite(const config::DataFolder& data, const std::vector<std::string>& arguments,
                   const OffsiteFlags& flags) {
  const std::string verb = arguments.empty() ? "" : arguments.front();
  const size_t least = verb == "now" || verb == "list" ? 1 : 2;
  if (std::ranges::count(kOffsiteVerbs, verb, &VerbHelp::name) == 0 || arguments.size() < least ||
      arguments.size() > (verb == "now" ? 1 : 2) || arguments.back().empty())
    return Status::bad_request(
        "offsite: now, list, restore NAMESPACE/CLAIM, restore-node NODE or env NAME; see --help");
  if (flags.dry_run && !verb.starts_with("restore")) return Status::bad_request("flag --dry-run goes with a restore");
  if (!linux::exists(data.kubeconfig_file()))
    return Status::not_found(fmt::format("{} does not exist: run this on a server", data.kubeconfig_file()));
  TRY_ASSIGN(const auto admin,
             process::connect_by_kubeconfig(data.kubeconfig_file(), "trireme-offsite", std::chrono::seconds(30)));
  return OffsiteCommand(data, flags, client::Client(admin)).run(verb, arguments.size() > 1 ? arguments.back() : "");
}

}  // namespace

int offsite_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme offsite now|list|restore NAMESPACE/CLAIM|restore-node NODE|env NAME [flags]\n\n"
      "Works with the copies of the state and of the local volumes that the setting backup-to asks for. Run it on a "
      "server. `trireme restore ADDRESS` restores a whole cluster.");
  OffsiteFlags given;
  process::add_output_flag(flags, given.output);
  flags.add("copy", &given.copy, "id of the copy (default: the newest)");
  flags.add("before", &given.before, "take the newest copy up to this time, such as 2027-01-03T12:00:00Z");
  flags.add("from", &given.from, "NAMESPACE/CLAIM whose copy is taken (default: the claim's own)");
  flags.add("to", &given.to, "node that gets the volumes (default: their own)");
  flags.add("renamed", &given.is_renamed, "--to is the same machine under another name, so its data stays");
  add_dry_run_flag(flags, given.dry_run);
  const auto run = [&](const config::DataFolder& data, const auto& arguments) {
    return run_offsite(data, arguments, given);
  };
  return run_data_command(flags, words, run, kOffsiteVerbs);
}

}  // namespace trireme::cmd
