#include "pki/rotate.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "linux/file.h"
#include "pki/certificates.h"
#include "pki/pki.h"
#include "pki/rotation.h"
#include "pki/rotation_checks.h"
#include "process/connect.h"
#include "process/instance_lock.h"

namespace trireme::pki {
namespace {

constexpr auto kPublished = std::chrono::seconds(60);  // until all servers publish a new authority

/// Of a key or an authority, while the cluster runs or not.
class Rotation {
 public:
  Rotation(const RotationRequest& options, Pki& pki) : options_(options), pki_(pki) {}

  /// Finds out whether the cluster runs. If it does not, the lock keeps it from starting.
  Status begin() {
    auto lock = process::InstanceLock::take(options_.data_dir);
    if (lock.ok()) {
      lock_.emplace(std::move(*lock));
      return {};
    }
    auto config = process::given_client_config(options_.kubeconfig_file());
    if (config.ok()) {
      auto servers = ApiServers::find(std::move(*config));
      if (servers.ok()) {
        servers_.emplace(std::move(*servers));
        return {};
      }
      config = servers.status();
    }
    return config.status().with_context("the cluster runs, but its API server cannot be asked");
  }

  Status rotate_account_key() {
    if (options_.finish) {
      TRY(check_finish(account_key_step(pki_), "key",
                       [&] { return servers_->users_of_earlier_account_key(pki_, now()); }));
      if (options_.dry_run) return describe(RotationStep::kSigning, "key");
      TRY(drop_earlier_account_keys(pki_));
      fmt::print("Only tokens of the key that signs are accepted now.\n");
      return {};
    }
    if (options_.dry_run) return describe(account_key_step(pki_), "key");
    if (account_key_step(pki_) != RotationStep::kSigning) {
      TRY(trust_next_account_key(pki_));
      const std::string id = next_account_key_id(pki_);
      if (servers_) TRY(wait_until_none([&] { return servers_->without_account_key(id); }));
      fmt::print("Tokens of the new key {} are accepted.\n", id);
      if (options_.prepare) return say_how_to_go_on("service-account-key");
    }
    TRY(sign_with_next_account_key(pki_));
    fmt::print(
        "The new key signs. Tokens of the earlier one stay good until the rotation is finished:\n"
        "trireme certs rotate service-account-key --finish\n");
    return {};
  }

  Status rotate_authority(const std::string& name, std::string_view word) {
    if (options_.finish) {
      // An interrupted --finish may have dropped the authority, and left it in the kubeconfigs.
      if (!options_.dry_run && authority_step(pki_, name) == RotationStep::kNone)
        TRY(renew_outdated(pki_, options_.data_dir));
      TRY(check_finish(authority_step(pki_, name), "authority", [&] {
        return name == "ca" ? servers_->users_of_earlier_authority(pki_, options_.data_dir, now()) : Findings();
      }));
      if (options_.dry_run) return describe(RotationStep::kSigning, "authority");
      TRY(drop_earlier_authority(pki_, name));
      TRY(renew_outdated(pki_, options_.data_dir));
      fmt::print("Only the authority that signs is trusted now.\n");
      return {};
    }
    if (options_.dry_run) return describe(authority_step(pki_, name), "authority");
    if (authority_step(pki_, name) != RotationStep::kSigning) {
      TRY(trust_next_authority(pki_, name));
      TRY(renew_outdated(pki_, options_.data_dir));
      const std::string next = next_authority_pem(pki_, name);
      if (servers_) TRY(wait_until_none([&] { return servers_->without_authority(name, next); }));
      fmt::print("The new authority is trusted beside the present one.\n");
      if (options_.prepare) return say_how_to_go_on(word);
    }
    TRY(sign_with_next_authority(pki_, name));
    TRY(renew_outdated(pki_, options_.data_dir));
    // A server takes up to a second to notice. Others of the control plane wait for the operator.
    if (servers_ && servers_->count() == 1 && name == "ca") {
      TRY(wait_until_none([&] { return servers_->showing_earlier_authority(pki_); }));
    } else if (servers_ && servers_->count() > 1) {
      fmt::print("Copy the files {}* of {} to the other servers of the control plane, now and after the end.\n", name,
                 pki_.folder());
    }
    fmt::print(
        "The new authority signs. What the earlier one has signed stays good until the rotation is finished:\n"
        "trireme certs rotate {} --finish\n",
        word);
    return {};
  }

 private:
  static WallTime now() { return real_clock()->now(); }

  /// For a dry run. `what` is "key" or "authority".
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

  static Status say_how_to_go_on(std::string_view word) {
    fmt::print("`trireme certs rotate {}` lets it sign.\n", word);
    return {};
  }

  static Status refuse(std::string_view why, const Findings& findings) {
    return Status(Reason::kConflict, fmt::format("{}:\n  {}", why, fmt::join(findings, "\n  ")));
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
          fmt::format("the cluster does not run, so that nobody can tell what depends on the earlier {}; start it, or "
                      "drop the {} in any case by --force",
                      what, what));
    }
    const Findings findings = find();
    if (findings.empty()) return {};
    return refuse(fmt::format("the earlier {} is still needed (--force drops it in any case)", what), findings);
  }

  const RotationRequest& options_;
  Pki& pki_;
  std::optional<process::InstanceLock> lock_;
  std::optional<ApiServers> servers_;  ///< While the cluster runs.
};

}  // namespace

Status rotate(const RotationRequest& options, const std::vector<std::string>& what) {
  const std::string word = what.size() == 1 ? what.front() : "";
  if (word != "service-account-key" && word != "authority" && word != "front-proxy-authority") {
    return Status::bad_request("certs rotate: service-account-key, authority or front-proxy-authority?");
  }
  if (options.prepare && options.finish) return Status::bad_request("flags --prepare and --finish exclude each other");
  if (!linux::exists(options.pki_folder() + "/sa.key")) {
    return Status::not_found(fmt::format("{} is not the folder of a cluster's control plane", options.data_dir));
  }
  const auto clock = real_clock();
  TRY_ASSIGN(Pki pki, Pki::open(options.pki_folder(), *clock));
  Rotation rotation(options, pki);
  TRY(rotation.begin());
  if (word == "service-account-key") return rotation.rotate_account_key();
  return rotation.rotate_authority(word == "authority" ? "ca" : "front-proxy-ca", word);
}

}  // namespace trireme::pki
