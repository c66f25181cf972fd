#include "controlplane/key_route.h"

#include <mutex>
#include <utility>

#include "api/value.h"
#include "base/log.h"
#include "controlplane/encryption_rotation.h"
#include "controlplane/routes.h"
#include "host/journal.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "pki/rotation.h"

namespace trireme::controlplane {
namespace {

using Type = pki::KeyKind::Type;

class KeyService {
 public:
  KeyService(const ServerSettings& settings, std::function<ServedApi*()> api, std::function<pki::Pki()> keys_in_use,
             std::shared_ptr<Clock> clock)
      : settings_(settings), api_(std::move(api)), keys_in_use_(std::move(keys_in_use)), clock_(std::move(clock)) {}

  Result<std::string> answer(const apiserver::Call& call) {
    TRY(check_is_master(call.user, "read or replace the cluster's keys"));
    const net::Request& request = call.exchange->request();
    const std::string_view path = request.path();
    TRY_ASSIGN(const pki::KeyKind kind, pki::find_key_kind(path.substr(path.rfind('/') + 1)));
    if (api_() == nullptr) return Status::unavailable("the server is starting");
    const std::lock_guard lock(mutex_);
    if (request.method == "PUT") {
      TRY_ASSIGN(const KeyReport given, read_key_report(request.body));
      TRY(take(kind, given.set));
      log::info("A rotation has replaced keys",
                {{"kind", kind.word}, {"generation", given.set.generation}, {"user", call.user.name}});
    } else if (request.method == "POST") {
      // Another command has taken over a rotation that may have been interrupted here.
      host::Journal::forget(settings_.machine, kind.command());
    } else if (request.method != "GET") {
      return Status(Reason::kMethodNotAllowed, "keys are read by GET and replaced by PUT");
    }
    TRY_ASSIGN(const KeyReport own, report(kind));
    return key_report_json(own);
  }

 private:
  const std::string& encryption_file() const { return settings_.api.security.encryption_config; }

  Result<KeyReport> report(const pki::KeyKind& kind) const {
    KeyReport own{pki::read_key_set(folder_, kind)};
    if (kind.type == Type::kEncryptionKey) {
      if (encryption_file().empty()) return Status::bad_request("it has no --encryption-provider-config");
      TRY_ASSIGN(own.set.files[pki::kEncryptionFile], linux::read_file(encryption_file()));
      const std::optional<Status> outcome = api_()->rewrite_outcome();
      own.has_failed = outcome && !outcome->ok();
      own.pending = !outcome ? "it is rewriting the encrypted objects" : own.has_failed ? outcome->message() : "";
    } else if (kind.name == pki::kEtcdAuthority) {
      if (!settings_.store.is_own_etcd) return Status::bad_request("it does not use an etcd of the cluster's own");
      if (const Status follows = check_etcd_follows_authority(settings_.store.member); !follows.ok())
        own.pending = follows.message();
    } else if (kind.type == Type::kAuthority && !has_current_certificate(kind, own.set)) {
      own.pending = "it has not renewed its certificates yet";
    } else if (keys_in_use_().is_behind_folder()) {
      own.pending = "it has not loaded the changed keys yet";
    }
    return own;
  }

  bool has_current_certificate(const pki::KeyKind& kind, pki::KeySet set) const {
    const std::string name(kind.name);
    const auto bundle = net::with_owner_first(set.files[name + ".crt"], set.files[name + ".key"]);
    const auto leaf = linux::read_file(folder_ + (name == "ca" ? "/apiserver.crt" : "/front-proxy-client.crt"));
    return !bundle.ok() || !leaf.ok() || net::is_signed_by(*leaf, net::first_certificate(*bundle));
  }

  Status take(const pki::KeyKind& kind, const pki::KeySet& set) const {
    TRY_ASSIGN(const KeyReport own, report(kind));
    if (set.generation <= own.set.generation && set != own.set)
      return {Reason::kConflict, "another command is rotating these keys: repeat this one when that has ended"};
    if (kind.type == Type::kEncryptionKey) TRY(take_encryption(own.set, set));
    return pki::write_key_set(folder_, kind, set);
  }

  Status take_encryption(const pki::KeySet& own, const pki::KeySet& set) const {
    const auto next = set.files.find(pki::kEncryptionFile);
    if (next == set.files.end()) return Status::bad_request("the encryption configuration is missing");
    const std::string file = linux::without_links(encryption_file());
    const std::string& present = own.files.at(pki::kEncryptionFile);
    // Backups and snapshots need the keys of their time.
    if (drops_encryption_keys(present, next->second))
      TRY(linux::replace_file(config::stamped_path(file + ".until", clock_->now()), present));
    TRY(linux::replace_file(file + ".next", next->second));
    const Status replaced = api_()->replace_encryption(file + ".next");
    if (!replaced.ok()) TRY(linux::remove_tree(file + ".next"));
    return replaced;
  }

  const ServerSettings& settings_;
  const std::string folder_ = settings_.machine.pki_folder();
  const std::function<ServedApi*()> api_;
  const std::function<pki::Pki()> keys_in_use_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
};

}  // namespace

std::string key_report_json(const KeyReport& report) {
  return api::to_json(api::Value::Map{{"generation", report.set.generation},
                                      {"files", api::Value::Map(report.set.files.begin(), report.set.files.end())},
                                      {"pending", report.pending},
                                      {"failed", report.has_failed}});
}

Result<KeyReport> read_key_report(std::string_view json) {
  constexpr int64_t kLastGeneration = int64_t{1} << 40;
  TRY_ASSIGN(api::Value value, api::parse_value(json));
  const api::Value* generation = value.find("generation");
  const api::Value* files = value.find("files");
  if (generation == nullptr || !generation->is_int() || generation->as_int() > kLastGeneration || files == nullptr ||
      !files->is_object()) {
    return Status::bad_request("a set of keys needs a generation and files");
  }
  KeyReport report{{generation->as_int()}, std::string(value.text_at({"pending"}))};
  for (const auto& [name, content] : files->as_object()) report.set.files[name] = content.string_or_empty();
  report.has_failed = value["failed"] == true;
  return report;
}

std::shared_ptr<apiserver::PathHandler> key_route(const ServerSettings& settings, std::function<ServedApi*()> api,
                                                  std::function<pki::Pki()> keys_in_use, std::shared_ptr<Clock> clock) {
  const auto service = std::make_shared<KeyService>(settings, std::move(api), std::move(keys_in_use), std::move(clock));
  return route([service](const apiserver::Call& call) { return service->answer(call); });
}

}  // namespace trireme::controlplane
