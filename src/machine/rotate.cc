#include "machine/rotate.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/text.h"
#include "controlplane/encryption_rotation.h"
#include "controlplane/etcd_roster.h"
#include "linux/file.h"
#include "machine/key_sharing.h"
#include "pki/certificates.h"
#include "pki/pki.h"
#include "pki/rotation.h"
#include "pki/rotation_checks.h"
#include "process/connect.h"
#include "process/instance_lock.h"

namespace trireme::machine {
namespace {

using pki::Findings;
using pki::RotationStep;

constexpr auto kPublished = std::chrono::seconds(60);  // until all servers publish a new authority

/// Of a key or an authority, while the cluster runs or not.
class Rotation {
 public:
  Rotation(const RotationRequest& options, const pki::KeyKind& kind, pki::Pki& pki)
      : options_(options), kind_(kind), pki_(pki) {}

  Status run() {
    TRY(find_cluster());
    if (kind_.type == pki::KeyKind::Type::kEncryptionKey) return rotate_encryption_key();
    if (name_ == pki::kEtcdAuthority) return rotate_etcd_authority();
    if (servers_) {
      TRY_ASSIGN(const size_t count, sharing_.connect());
      shares_ = count > 1;
      if (shares_) TRY(catch_up());
    }
    return kind_.type == pki::KeyKind::Type::kAccountKey ? rotate_account_key() : rotate_authority();
  }

 private:
  /// If the cluster does not run, the lock keeps it from starting.
  Status find_cluster() {
    auto lock = process::InstanceLock::take(options_.data_dir);
    if (lock.ok()) {
      lock_.emplace(std::move(*lock));
      return {};
    }
    auto config = process::given_client_config(options_.kubeconfig_file());
    if (config.ok()) {
      auto servers = pki::ApiServers::find(std::move(*config));
      if (servers.ok()) {
        servers_.emplace(std::move(*servers));
        return {};
      }
      config = servers.status();
    }
    return config.status().with_context("the cluster runs, but its API server cannot be asked");
  }

  /// Completes the step that an interrupted command, on any server, has begun.
  Status catch_up() {
    const pki::KeySet own = pki::read_key_set(pki_.folder(), kind_);
    TRY_ASSIGN(const KeySharing::Newest newest, sharing_.newest(own));
    was_interrupted_ = newest.was_interrupted;
    if (options_.dry_run) return {};
    if (newest.set != own) {
      TRY(sharing_.await_servers());
      TRY(pki::write_key_set(pki_.folder(), kind_, newest.set));
      TRY(pki_.reload());
    }
    TRY(pki::renew_outdated(pki_, options_.data_dir));
    return sharing_.share(newest.set);
  }

  /// Changes this machine's files, and then those of the other servers.
  Status take_step(const std::function<Status()>& change) {
    TRY(pki::raise_generation(pki_.folder(), kind_));
    TRY(change());
    if (kind_.type == pki::KeyKind::Type::kAuthority) TRY(pki::renew_outdated(pki_, options_.data_dir));
    return shares_ ? sharing_.share(pki::read_key_set(pki_.folder(), kind_)) : Status();
  }

  Status rotate_account_key() {
    const RotationStep step = pki::account_key_step(pki_);
    if (options_.finish) {
      if (!has_just_finished(step)) {
        TRY(check_finish(step, "key", [&] { return servers_->users_of_earlier_account_key(pki_, now()); }));
        if (options_.dry_run) return describe(step, "key");
        TRY(take_step([&] { return pki::drop_earlier_account_keys(pki_); }));
      }
      fmt::print("Only tokens of the key that signs are accepted now.\n");
      return {};
    }
    if (options_.dry_run) return describe(step, "key");
    if (step != RotationStep::kSigning) {
      TRY(take_step([&] { return pki::trust_next_account_key(pki_); }));
      const std::string id = pki::next_account_key_id(pki_);
      if (servers_) TRY(wait_until_none([&] { return servers_->without_account_key(id); }));
      fmt::print("Tokens of the new key {} are accepted.\n", id);
      if (options_.prepare) return say_how_to_continue();
    }
    TRY(take_step([&] { return pki::sign_with_next_account_key(pki_); }));
    say_if_not_shared();
    fmt::print(
        "The new key signs. Tokens of the earlier one stay good until the rotation is finished:\n"
        "trireme certs rotate service-account-key --finish\n");
    return {};
  }

  Status rotate_authority() {
    const RotationStep step = pki::authority_step(pki_, name_);
    if (options_.finish) {
      // An interrupted --finish may have dropped the authority, and left it in the kubeconfigs.
      if (!options_.dry_run && step == RotationStep::kNone) TRY(pki::renew_outdated(pki_, options_.data_dir));
      if (has_just_finished(step)) return say_authority_is_dropped();
      TRY(check_finish(step, "CA", [&] {
        return name_ == "ca" ? servers_->users_of_earlier_authority(pki_, options_.data_dir, now()) : Findings();
      }));
      return options_.dry_run ? describe(step, "CA") : drop_authority();
    }
    if (options_.dry_run) return describe(step, "CA");
    if (step != RotationStep::kSigning) {
      TRY(trust_authority());
      if (options_.prepare) return say_how_to_continue();
    }
    TRY(take_step([&] { return pki::sign_with_next_authority(pki_, name_); }));
    // A server takes up to a second to notice.
    if (servers_ && (shares_ || servers_->count() == 1) && name_ == "ca")
      TRY(wait_until_none([&] { return servers_->showing_earlier_authority(pki_); }));
    say_if_not_shared();
    fmt::print(
        "The new CA signs. What the earlier one has signed stays good until the rotation is finished:\n"
        "trireme certs rotate {} --finish\n",
        kind_.word);
    return {};
  }

  Status trust_authority() {
    TRY(take_step([&] { return pki::trust_next_authority(pki_, name_); }));
    const std::string next = pki::next_authority_pem(pki_, name_);
    if (servers_ && name_ != pki::kEtcdAuthority)
      TRY(wait_until_none([&] { return servers_->without_authority(name_, next); }));
    fmt::print("The new CA is trusted beside the present one.\n");
    return {};
  }

  Status drop_authority() {
    TRY(take_step([&] { return pki::drop_earlier_authority(pki_, name_); }));
    return say_authority_is_dropped();
  }

  /// Only the servers depend on these keys, so one command takes all steps.
  Status begin_whole_rotation() {
    if (options_.finish)
      return Status::bad_request(fmt::format("flag --finish: the rotation of the {} finishes by itself", kind_.word));
    if (!servers_)
      return Status::unavailable(fmt::format("start this server: the {} is rotated while all servers run", kind_.word));
    shares_ = true;
    return sharing_.connect().status();
  }

  Status rotate_etcd_authority() {
    TRY(begin_whole_rotation());
    TRY(catch_up());
    const RotationStep step = pki::authority_step(pki_, name_);
    if (has_just_finished(step)) return say_authority_is_dropped();
    TRY(check_members_are_healthy());
    if (options_.dry_run) return describe_whole_rotation("restart each member of etcd twice");
    if (step != RotationStep::kSigning) {
      TRY(trust_authority());
      if (options_.prepare) return say_how_to_continue();
    }
    TRY(take_step([&] { return pki::sign_with_next_authority(pki_, name_); }));
    fmt::print("The new CA signs.\n");
    TRY(check_members_are_healthy());
    return drop_authority();
  }

  Status check_members_are_healthy() const {
    for (const auto& member : controlplane::survey_roster(options_, controlplane::etcd_files(options_)).members) {
      if (member.is_healthy) continue;
      return {Reason::kConflict,
              fmt::format("the member {} of etcd is not healthy, and the others would have to restart: "
                          "`trireme status` names the remedy",
                          member.peer.label())};
    }
    return {};
  }

  Status rotate_encryption_key() {
    TRY(begin_whole_rotation());
    TRY_ASSIGN(KeySharing::Newest newest, sharing_.newest({}));
    std::string& config = newest.set.files[pki::kEncryptionFile];
    TRY_ASSIGN(RotationStep step, controlplane::encryption_step(config));
    if (options_.dry_run) return describe_whole_rotation("rewrite the encrypted objects");
    TRY(sharing_.share(newest.set));
    bool is_done = step == RotationStep::kNone && newest.was_interrupted;
    while (!is_done && !(options_.prepare && step != RotationStep::kNone)) {
      TRY_ASSIGN(config, controlplane::after_encryption_step(config));
      ++newest.set.generation;
      TRY(sharing_.share(newest.set));
      TRY_ASSIGN(step, controlplane::encryption_step(config));
      if (step == RotationStep::kTrusted) fmt::print("All servers have the new key.\n");
      if (step == RotationStep::kSigning) fmt::print("All objects are rewritten with the new key.\n");
      is_done = step == RotationStep::kNone;
    }
    if (!is_done) return say_how_to_continue();
    fmt::print(
        "The earlier key is dropped. Each server keeps it, for older backups, in a file *.until-TIME beside its "
        "encryption configuration.\nCopy the new configuration to where you keep the key for backups and standbys.\n");
    return {};
  }

  bool has_just_finished(RotationStep step) const {
    return was_interrupted_ && step == RotationStep::kNone && !options_.dry_run;
  }

  static Status say_authority_is_dropped() {
    fmt::print("Only the CA that signs is trusted now.\n");
    return {};
  }

  void say_if_not_shared() const {
    if (servers_ && !shares_ && servers_->count() > 1) {
      fmt::print("Copy the files {}* of {} to the other API servers, now and after the end.\n", name_, pki_.folder());
    } else if (!servers_ && controlplane::read_roster(options_).value_or({}).members.size() > 1) {
      fmt::print("The other servers get the new files when you repeat this command while all of them run.\n");
    }
  }

  Status describe_whole_rotation(std::string_view work) const {
    fmt::print("Would give all servers a new {}, {}, and drop the earlier one.\n", kind_.word, work);
    return {};
  }

  static WallTime now() { return real_clock()->now(); }

  /// For a dry run. `what` is "key" or "CA".
  Status describe(RotationStep step, std::string_view what) const {
    if (options_.finish) {
      fmt::print("Would stop trusting the earlier {}.\n", what);
    } else if (step == RotationStep::kSigning) {
      fmt::print("The new {} signs already; --finish is the next step.\n", what);
    } else {
      fmt::print("Would trust {} new {} beside the present one{}.\n", step == RotationStep::kNone ? "a" : "the", what,
                 options_.prepare ? "" : ", and sign with it");
    }
    return {};
  }

  Status say_how_to_continue() const {
    fmt::print("`trireme certs rotate {}` lets it {}.\n", kind_.word,
               kind_.type == pki::KeyKind::Type::kEncryptionKey ? "write" : "sign");
    return {};
  }

  static Status refuse(std::string_view why, const Findings& findings) {
    return Status(Reason::kConflict, fmt::format("{}:\n  {}", why, join_texts(findings, "\n  ")));
  }

  template <typename Check>
  static Status wait_until_none(Check check) {
    const auto clock = real_clock();
    const Duration deadline = clock->monotonic() + kPublished;
    Findings findings = check();
    while (!findings.empty() && clock->monotonic() < deadline) {
      clock->sleep_for(std::chrono::milliseconds(200), {});
      findings = check();
    }
    if (findings.empty()) return {};
    return refuse("this step is not complete; repeat the command when this is put right", findings);
  }

  template <typename Find>
  Status check_finish(RotationStep step, std::string_view what, Find find) const {
    if (step != RotationStep::kSigning) {
      return Status::bad_request(fmt::format("there is no earlier {} that could be dropped", what));
    }
    if (options_.force) return {};
    if (!servers_) {
      return Status::bad_request(
          fmt::format("the cluster does not run, so the users of the earlier {} are unknown; start it, or "
                      "drop the {} in any case by --force",
                      what, what));
    }
    const Findings findings = find();
    if (findings.empty()) return {};
    return refuse(fmt::format("the earlier {} is still needed (--force drops it in any case)", what), findings);
  }

  const RotationRequest& options_;
  const pki::KeyKind kind_;
  const std::string name_{kind_.name};
  pki::Pki& pki_;
  KeySharing sharing_{options_.kubeconfig_file(), kind_};
  bool shares_ = false;           ///< Each step is passed to the servers.
  bool was_interrupted_ = false;  ///< The servers had not all followed the last step.
  std::optional<process::InstanceLock> lock_;
  std::optional<pki::ApiServers> servers_;  ///< While the cluster runs.
};

}  // namespace

Status rotate(const RotationRequest& options, const std::vector<std::string>& what) {
  TRY_ASSIGN(const pki::KeyKind kind, pki::find_key_kind(what.size() == 1 ? what.front() : ""));
  if (options.prepare && options.finish) return Status::bad_request("flags --prepare and --finish exclude each other");
  if (!linux::exists(options.pki_folder() + "/sa.key")) {
    return Status::not_found(fmt::format("{} is not the folder of a cluster's control plane", options.data_dir));
  }
  const auto clock = real_clock();
  TRY_ASSIGN(pki::Pki pki, pki::Pki::open(options.pki_folder(), *clock));
  return Rotation(options, kind, pki).run();
}

}  // namespace trireme::machine
