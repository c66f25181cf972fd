#include "operations/rotate/rotate.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "base/wait_notice.h"
#include "controlplane/encryption_rotation.h"
#include "controlplane/etcd_roster.h"
#include "host/journal.h"
#include "linux/file.h"
#include "operations/rotate/key_sharing.h"
#include "pki/certificates.h"
#include "pki/pki.h"
#include "pki/rotation.h"
#include "pki/rotation_checks.h"
#include "process/connect.h"
#include "process/instance_lock.h"

namespace trireme::operations {
namespace {

using pki::Findings;
using pki::RotationStep;

constexpr auto kPublished = std::chrono::seconds(60);  // until all servers publish a new authority

/// Of a key or an authority, while the cluster runs or not. The servers' files are the record of its progress, and no
/// step is undone, because another server may have acted on it.
class Rotation {
 public:
  Rotation(const Runner& runner, const RotationRequest& request, const pki::KeyKind& kind, pki::Pki& pki)
      : runner_(runner), request_(request), kind_(kind), pki_(pki) {}

  Status run() {
    TRY(find_cluster());
    // Only the servers depend on these keys, so one command takes all steps.
    const bool is_whole = is_encryption_key_ || name_ == pki::kEtcdAuthority;
    if (is_whole && request_.finish)
      return Status::bad_request(fmt::format("flag --finish: the rotation of the {} finishes by itself", kind_.word));
    if (is_whole && !servers_)
      return Status::unavailable(fmt::format("start this server: the {} is rotated while all servers run", kind_.word));
    if (servers_) {
      TRY_ASSIGN(const size_t count, sharing_.connect());
      shares_ = is_whole || count > 1;
    }
    if (is_encryption_key_) {
      TRY(rotate_encryption_key());
    } else if (shares_) {
      TRY(catch_up());
    }
    if (!runner_.dry_run) {
      host::Journal::forget(data_, kind_.command());
      sharing_.report_caught_up();
    }
    if (is_encryption_key_) return {};
    if (is_whole) return rotate_etcd_authority();
    return request_.finish ? finish() : begin();
  }

 private:
  /// If the cluster does not run, the lock keeps it from starting.
  Status find_cluster() {
    auto lock = process::InstanceLock::take(data_.data_dir);
    if (lock.ok()) {
      lock_.emplace(std::move(*lock));
      return {};
    }
    auto config = process::given_client_config(data_.kubeconfig_file());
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

  /// Completes the step that an interrupted command, on any server, has begun. The next plan depends on its result.
  Status catch_up() {
    const pki::KeySet own = pki::read_key_set(pki_.folder(), kind_);
    TRY_ASSIGN(const KeySharing::Newest newest, sharing_.newest(own));
    if (runner_.dry_run) return {};
    was_interrupted_ = newest.was_interrupted;
    if (newest.set != own) {
      TRY(sharing_.await_servers());
      TRY(pki::write_key_set(pki_.folder(), kind_, newest.set));
      TRY(pki_.reload());
    }
    TRY(pki::renew_outdated(pki_, data_.data_dir));
    return sharing_.share(newest.set);
  }

  RotationStep reached() const {
    return is_authority_ ? pki::authority_step(pki_, name_) : pki::account_key_step(pki_);
  }

  /// Changes this machine's files, and then those of the other servers. Returns when the servers use them.
  Status change(Status (*of_authority)(pki::Pki&, const std::string&), Status (*of_key)(pki::Pki&)) {
    TRY(pki::raise_generation(pki_.folder(), kind_));
    TRY(is_authority_ ? of_authority(pki_, name_) : of_key(pki_));
    if (is_authority_) TRY(pki::renew_outdated(pki_, data_.data_dir));
    if (shares_) return sharing_.share(pki::read_key_set(pki_.folder(), kind_));
    if (!servers_) return {};
    TRY(sharing_.connect().status());  // With the renewed kubeconfig.
    return sharing_.await_servers();
  }

  Status trust_next() {
    TRY(change(pki::trust_next_authority, pki::trust_next_account_key));
    const std::string next = is_authority_ ? pki::next_authority_pem(pki_, name_) : pki::next_account_key_id(pki_);
    if (servers_ && name_ != pki::kEtcdAuthority) {
      TRY(wait_until_none([&] {
        return is_authority_ ? servers_->without_authority(name_, next) : servers_->without_account_key(next);
      }));
    }
    log::print(is_authority_ ? "The new CA is trusted beside the present one.\n"
                             : fmt::format("Tokens of the new key {} are accepted.\n", next));
    return {};
  }

  Status sign_with_next() {
    TRY(change(pki::sign_with_next_authority, pki::sign_with_next_account_key));
    // A server takes up to a second to notice.
    if (!servers_ || (!shares_ && servers_->count() > 1) || name_ != "ca") return {};
    return wait_until_none([&] { return servers_->showing_earlier_authority(pki_); });
  }

  Step drop_step() {
    return {fmt::format("stop trusting the earlier {}", noun_),
            [this] { return change(pki::drop_earlier_authority, pki::drop_earlier_account_keys); }};
  }

  /// The steps up to the one in which the new key signs, or with --prepare is trusted.
  std::vector<Step> first_steps() {
    const bool signs_already = reached() == RotationStep::kSigning;
    std::vector<Step> steps = {
        {fmt::format("trust a new {}", noun_), [this] { return trust_next(); }, nullptr, signs_already}};
    if (!request_.prepare || signs_already)
      steps.push_back({fmt::format("sign with the new {}", noun_), [this] { return sign_with_next(); }});
    return steps;
  }

  /// Runs the steps, and reads from the files whether they have led to `goal`.
  Status run_to(RotationStep goal, std::string summary, std::vector<Step> steps) {
    const auto verify = [&]() -> Status {
      TRY(pki_.reload());
      if (reached() == goal) return {};
      return Status::internal(fmt::format("another program has changed the keys in {}", pki_.folder()));
    };
    return runner_.run({kind_.command(), std::move(summary), std::move(steps), verify});
  }

  Status begin() {
    const RotationStep step = reached();
    const bool stops_early = request_.prepare && step != RotationStep::kSigning;
    TRY(run_to(stops_early ? RotationStep::kTrusted : RotationStep::kSigning,
               step == RotationStep::kSigning
                   ? fmt::format("The new {} signs already; --finish is the next step.\n", noun_)
                   : fmt::format("Would trust {} new {} beside the present one{}.\n",
                                 step == RotationStep::kNone ? "a" : "the", noun_,
                                 request_.prepare ? "" : ", and sign with it"),
               first_steps()));
    if (stops_early) return say_how_to_continue();
    say_if_not_shared();
    return say(fmt::format(
        "The new {} signs. {} good until the rotation is finished:\ntrireme certs rotate {} --finish\n", noun_,
        is_authority_ ? "What the earlier one has signed stays" : "Tokens of the earlier one stay", kind_.word));
  }

  Status finish() {
    if (reached() == RotationStep::kNone) {
      // An interrupted --finish may have dropped the authority, and left it in the kubeconfigs.
      const Step renew{"", [this] { return is_authority_ ? pki::renew_outdated(pki_, data_.data_dir) : Status(); }};
      TRY(run_to(RotationStep::kNone, "", {renew}));
      if (was_interrupted_) return say_earlier_is_dropped();
    }
    TRY(check_may_drop());
    TRY(run_to(RotationStep::kNone, fmt::format("Would stop trusting the earlier {}.\n", noun_), {drop_step()}));
    return say_earlier_is_dropped();
  }

  Status check_may_drop() {
    if (reached() != RotationStep::kSigning)
      return Status::bad_request(fmt::format("there is no earlier {} that could be dropped", noun_));
    if (request_.force) return {};
    if (!servers_) {
      return Status::bad_request(fmt::format(
          "the cluster does not run, so the users of the earlier {0} are unknown; start it, or drop the {0} in any "
          "case by --force",
          noun_));
    }
    const WallTime now = runner_.host.clock->now();
    Findings users;
    if (!is_authority_) users = servers_->users_of_earlier_account_key(pki_, now);
    if (name_ == "ca") users = servers_->users_of_earlier_authority(pki_, data_.data_dir, now);
    return refuse_if_any(fmt::format("the earlier {} is still needed (--force drops it in any case)", noun_), users);
  }

  Status rotate_etcd_authority() {
    if (was_interrupted_ && reached() == RotationStep::kNone) return finish();
    TRY(check_members_are_healthy());
    const bool stops_early = request_.prepare && reached() != RotationStep::kSigning;
    std::vector<Step> steps = first_steps();
    if (!stops_early) {
      steps.push_back({"check the members of etcd", [this] {
                         log::print("The new CA signs.\n");
                         return check_members_are_healthy();
                       }});
      steps.push_back(drop_step());
    }
    TRY(run_to(stops_early ? RotationStep::kTrusted : RotationStep::kNone,
               summarize_whole("restart each member of etcd twice"), std::move(steps)));
    return stops_early ? say_how_to_continue() : say_earlier_is_dropped();
  }

  Status check_members_are_healthy() const {
    for (const auto& member : controlplane::survey_roster(data_, controlplane::etcd_files(data_)).members) {
      if (member.is_healthy) continue;
      return {Reason::kConflict,
              fmt::format("the member {} of etcd is not healthy, and the others would have to restart: "
                          "`trireme status` names the remedy",
                          member.peer.label())};
    }
    return {};
  }

  Status rotate_encryption_key() {
    TRY_ASSIGN(KeySharing::Newest newest, sharing_.newest({}));
    std::string& config = newest.set.files[pki::kEncryptionFile];
    TRY_ASSIGN(const RotationStep step, controlplane::encryption_step(config));
    const auto advance = [&](const char* result) {
      return [&, result]() -> Status {
        TRY_ASSIGN(config, controlplane::after_encryption_step(config));
        ++newest.set.generation;
        TRY(sharing_.share(newest.set));
        return say(result);
      };
    };
    const bool has_ended = step == RotationStep::kNone && newest.was_interrupted;
    std::vector<Step> steps = {{"give all servers the same keys", [&] { return sharing_.share(newest.set); }}};
    if (step == RotationStep::kNone && !has_ended)
      steps.push_back({"add a new key", advance("All servers have the new key.\n")});
    if (!request_.prepare && !has_ended) {
      steps.push_back({"rewrite the objects", advance("All objects are rewritten with the new key.\n"), nullptr,
                       step == RotationStep::kSigning});
      steps.push_back({"drop the earlier key", advance("")});
    }
    TRY(runner_.run({kind_.command(), summarize_whole("rewrite the encrypted objects"), std::move(steps),
                     [this] { return sharing_.await_servers(); }}));
    if (request_.prepare && !has_ended) return say_how_to_continue();
    return say(
        "The earlier key is dropped. Each server keeps it, for older backups, in a file *.until-TIME beside its "
        "encryption configuration.\nCopy the new configuration to where you keep the key for backups and standbys.\n");
  }

  std::string summarize_whole(std::string_view work) const {
    return fmt::format("Would give all servers a new {}, {}, and drop the earlier one.\n", kind_.word, work);
  }

  Status say(const std::string& result) const {
    if (!runner_.dry_run) log::print(result);
    return {};
  }

  Status say_earlier_is_dropped() const {
    return say(is_authority_ ? "Only the CA that signs is trusted now.\n"
                             : "Only tokens of the key that signs are accepted now.\n");
  }

  Status say_how_to_continue() const {
    return say(
        fmt::format("`trireme certs rotate {}` lets it {}.\n", kind_.word, is_encryption_key_ ? "write" : "sign"));
  }

  void say_if_not_shared() const {
    if (runner_.dry_run) return;
    if (servers_ && !shares_ && servers_->count() > 1) {
      fmt::print("Copy the files {}* of {} to the other API servers, now and after the end.\n", name_, pki_.folder());
    } else if (!servers_ && controlplane::read_roster(data_).value_or({}).members.size() > 1) {
      fmt::print("The other servers get the new files when you repeat this command while all of them run.\n");
    }
  }

  static Status refuse_if_any(std::string_view why, const Findings& findings) {
    if (findings.empty()) return {};
    return {Reason::kConflict, fmt::format("{}:\n  {}", why, join_texts(findings, "\n  "))};
  }

  Status wait_until_none(const std::function<Findings()>& find) const {
    Clock& clock = *runner_.host.clock;
    const Duration deadline = clock.monotonic() + kPublished;
    Findings findings = find();
    for (WaitNotice notice(clock); !findings.empty() && clock.monotonic() < deadline; findings = find()) {
      notice.show(findings.front());
      clock.sleep_for(std::chrono::milliseconds(200), {});
    }
    return refuse_if_any("this step is not complete; repeat the command when this is put right", findings);
  }

  const Runner& runner_;
  const RotationRequest& request_;
  const config::DataFolder& data_ = runner_.host.data;
  const pki::KeyKind kind_;
  const std::string name_{kind_.name};
  const bool is_authority_ = kind_.type == pki::KeyKind::Type::kAuthority;
  const bool is_encryption_key_ = kind_.type == pki::KeyKind::Type::kEncryptionKey;
  const char* const noun_ = is_authority_ ? "CA" : "key";
  pki::Pki& pki_;
  KeySharing sharing_{data_.kubeconfig_file(), kind_};
  bool shares_ = false;           ///< Each step is passed to the servers.
  bool was_interrupted_ = false;  ///< The servers had not all followed the last step.
  std::optional<process::InstanceLock> lock_;
  std::optional<pki::ApiServers> servers_;  ///< While the cluster runs.
};

}  // namespace

Status rotate(const Runner& runner, const RotationRequest& request, const std::vector<std::string>& what) {
  const config::DataFolder& data = runner.host.data;
  TRY_ASSIGN(const pki::KeyKind kind, pki::find_key_kind(what.size() == 1 ? what.front() : ""));
  if (request.prepare && request.finish) return Status::bad_request("flags --prepare and --finish exclude each other");
  if (!linux::exists(data.pki_folder() + "/sa.key"))
    return Status::not_found(fmt::format("{} is not the folder of a cluster's control plane", data.data_dir));
  TRY_ASSIGN(pki::Pki pki, pki::Pki::open(data.pki_folder(), *runner.host.clock));
  return Rotation(runner, request, kind, pki).run();
}

}  // namespace trireme::operations
