#include "controlplane/store_layers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "api/types/corev1.h"
#include "apiserver/encryption/encrypted_store.h"
#include "base/log.h"
#include "controlplane/store_quota.h"
#include "controlplane/write_evidence.h"
#include "store/sqlite_past.h"
#include "store/sqlite_store.h"

namespace trireme::controlplane {
namespace {

namespace encryption = apiserver::encryption;

/// Watches that are only slow need the newest old versions, however small the quota is.
constexpr int64_t kLeastOldVersionBytes = 16 << 20;
constexpr int64_t kDiskReserveBytes = 32 << 20;
/// A watch cache that has listed before the rewrite must begin its watch before the compaction.
constexpr Duration kCompactionGrace = std::chrono::seconds(1);

Result<std::vector<encryption::Scope>> scopes_of(const std::string& config, const std::shared_ptr<Clock>& clock) {
  if (config.empty()) return std::vector<encryption::Scope>();
  return encryption::read_scopes(config, clock);
}

/// The revision to which the embedded store must be compacted to lose the old versions that are not under their first
/// key; 0 if it has none. The file itself is examined, because a record of the last key would not know what an
/// interrupted start, a start without encryption or an earlier release has left.
Result<store::Revision> end_of_stale_versions(const std::string& file, const encryption::Keyring& keys) {
  store::Revision end = 0;
  for (const encryption::Scope& scope : keys.scopes()) {
    TRY(store::uncompacted_versions(file, scope.prefix, [&](const store::PastVersion& version) {
      if (version.ended > end && !keys.is_current(*version.value, version.key)) end = version.ended;
    }));
  }
  return end;
}

void print_gauge(std::string& out, std::string_view name, std::string_view help, int64_t value) {
  out += fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{0} {2}\n", name, help, value);
}

}  // namespace

Result<OpenedStore> open_embedded(const std::string& path, int64_t quota, const std::string& encryption_config,
                                  const std::shared_ptr<Clock>& clock) {
  store::SqliteOptions options{.path = path, .clock = clock, .reserve_bytes = kDiskReserveBytes};
  if (quota > 0) {
    options.space = std::make_shared<store::SpaceLedger>(std::max(quota / 2, kLeastOldVersionBytes));
    options.past.bytes = std::min(options.past.bytes, quota / 4);
  }
  TRY_ASSIGN(auto scopes, scopes_of(encryption_config, clock));
  const auto keys = std::make_shared<encryption::CurrentKeyring>(encryption::Keyring(std::move(scopes)));
  if (!keys->get().scopes().empty()) {
    options.past.must_erase = [keys](auto key, auto value) {
      const encryption::Key* first = keys->get().first_key(key);
      return first != nullptr && !first->has_written(value);
    };
    options.past.rule_has_changed = [keys, seen = &keys->get()]() mutable {
      const encryption::Keyring* now = &keys->get();
      return std::exchange(seen, now) != now;
    };
  }
  const StoreTraits traits{.embedded = true, .file = path, .space = options.space, .quota = quota, .keys = keys};
  TRY_ASSIGN(auto opened, store::sqlite_store(std::move(options)));
  return OpenedStore{std::move(opened), traits};
}

Result<std::unique_ptr<StoreLayers>> StoreLayers::create(std::shared_ptr<store::Store> store, StoreTraits traits,
                                                         const std::string& encryption_config,
                                                         std::shared_ptr<Clock> clock) {
  std::unique_ptr<StoreLayers> layers(new StoreLayers());
  if (!traits.keys) {
    TRY_ASSIGN(auto scopes, scopes_of(encryption_config, clock));
    traits.keys =
        std::make_shared<encryption::CurrentKeyring>(encryption::Keyring(std::move(scopes), traits.etcd_prefix));
  }
  layers->encrypts_ = !traits.keys->get().scopes().empty();
  if (traits.embedded) {
    TRY_ASSIGN(layers->first_revision_, store->current_revision());
    store = layers->writes_ = std::make_shared<WriteEvidence>(std::move(store));
  }
  layers->top_ = layers->encrypted_ = std::make_shared<encryption::EncryptedStore>(std::move(store), traits.keys);
  if (traits.space) layers->top_ = with_quota(layers->encrypted_, traits.space, traits.quota);
  if (traits.embedded) layers->top_ = with_disk_guard(layers->top_, traits.file, clock);
  layers->traits_ = std::move(traits);
  layers->clock_ = std::move(clock);
  return layers;
}

const encryption::Keyring& StoreLayers::keys() const { return encrypted_->keys(); }

void StoreLayers::add_to(apiserver::ApiServer& api) const {
  if (encrypts_) api.add_readiness_check("kms-providers", [store = encrypted_] { return store->check(); });
  // The check that fails in upstream's server, whose informers cannot list such a resource.
  api.add_readiness_check("informer-sync", [store = encrypted_, &api]() -> Status {
    TRY(store->check_readable());
    // Secrets are followed even before a client asks for one. Other resources are noticed at their first use.
    return api.caches().of(api::resource_of<api::corev1::Secret>()).status();
  });
  if (!traits_.space) return;
  api.add_metrics([space = traits_.space, quota = traits_.quota](std::string& out) {
    print_gauge(out, "trireme_store_used_bytes", "Bytes of the current objects.", space->current_bytes());
    print_gauge(out, "trireme_store_quota_bytes", "Bytes at which writes that add data are refused.", quota);
  });
}

Status StoreLayers::check_keys() const {
  TRY(encrypted_->check());
  return encrypted_->check_readable();
}

Status StoreLayers::check_writes() const { return writes_ ? writes_->check() : Status(); }

Status StoreLayers::try_commit() const {
  // In etcd, the cluster owns only the keys below its prefix.
  return controlplane::try_commit(*encrypted_, traits_.embedded ? kProbeKey : "/registry/trireme-write-probe");
}

Status StoreLayers::check_next_keys(const std::string& file) const {
  TRY_ASSIGN(const auto next, encryption::read_scopes(file, clock_));
  const auto keeps_writer = [](const encryption::Scope& now, const encryption::Scope& then) {
    const encryption::Key& writer = now.keys.front();
    return now.prefix == then.prefix && std::ranges::any_of(then.keys, [&](const encryption::Key& key) {
             return key.marker == writer.marker && key.secret == writer.secret;
           });
  };
  if (std::ranges::equal(keys().scopes(), next, keeps_writer)) return {};
  return {Reason::kConflict,
          "it encrypts other resources, or with another key, than the servers' newest configuration: give all servers "
          "the same file, and restart them"};
}

Status StoreLayers::use_keys(const std::string& file) const {
  TRY_ASSIGN(auto scopes, encryption::read_scopes(file, clock_));
  traits_.keys->replace(encryption::Keyring(std::move(scopes), traits_.etcd_prefix));
  return {};
}

Status StoreLayers::rewrite_encrypted(const std::stop_token& stop) const {
  if (!encrypts_) return {};
  const auto rewritten = encrypted_->rewrite_stale(stop);
  if (!rewritten.ok()) {
    log::error("Cannot rewrite objects with the first encryption key; keep the older keys",
               {{"error", rewritten.status()}});
    return rewritten.status();
  }
  if (const Status dropped = drop_old_versions(*rewritten > 0, stop); !dropped.ok()) {
    log::warning("Old versions of the encrypted objects stay until the next compaction", {{"error", dropped}});
  }
  if (stop.stop_requested()) return Status::timeout("the server stopped before it had rewritten all objects");
  log::info("All objects are stored with the first encryption key", {{"rewritten", *rewritten}});
  return {};
}

Status StoreLayers::drop_old_versions(bool rewritten, const std::stop_token& stop) const {
  if (!traits_.may_compact || !(rewritten || traits_.embedded)) return {};
  // The compaction goes no further than it must, because watches resume from the history.
  TRY_ASSIGN(const store::Revision revision,
             rewritten ? encrypted_->current_revision() : end_of_stale_versions(traits_.file, keys()));
  if (revision > first_revision_ && !clock_->sleep_for(kCompactionGrace, stop)) return {};
  return encrypted_->compact(revision);
}

}  // namespace trireme::controlplane
