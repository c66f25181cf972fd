#include "takeover/stored_state.h"

#include <fmt/format.h>

#include <filesystem>
#include <mutex>

#include "linux/file.h"
#include "store/sqlite_db.h"
#include "store/sqlite_snapshot.h"

namespace trireme::takeover {
namespace {

/// A row's id is its revision, and its lease is a time in seconds.
Result<StoredState> read_kine(const std::string& file) {
  if (!linux::exists(file)) return Status::not_found("there is no such file");
  TRY_ASSIGN(const auto db, store::sqlite::Connection::open(file, /*cache_kib=*/2048, /*read_only=*/true));
  TRY(db->exec("BEGIN"));
  StoredState state;
  TRY_ASSIGN(state.revision, db->number("SELECT MAX(id) FROM kine"));
  TRY_ASSIGN(auto rows, db->prepare("SELECT name, value, id, lease FROM kine "
                                    "WHERE id IN (SELECT MAX(id) FROM kine GROUP BY name) AND deleted = 0"));
  while (true) {
    TRY_ASSIGN(const bool has_row, rows.step());
    if (!has_row) return state;
    const std::string key(rows.blob(0));
    state.entries[key] = {key, std::make_shared<const std::string>(rows.blob(1)), rows.number(2), rows.number(3)};
  }
}

Result<std::unique_ptr<store::Store>> open_without_writing(store::EtcdOptions options) {
  options.compaction_interval = Duration::zero();
  return store::etcd_store(options);
}

Result<StoredState> read_running_etcd(const store::EtcdOptions& options) {
  TRY_ASSIGN(const auto etcd, open_without_writing(options));
  TRY_ASSIGN(const auto snapshot, store::snapshot_of(*etcd));
  return read_snapshot(*snapshot);
}

Result<StoredState> with_place(Result<StoredState> state, const std::string& place) {
  return state.ok() ? std::move(state) : state.status().with_context("cannot read the objects in " + place);
}

}  // namespace

Result<StoredState> read_snapshot(store::Snapshot& snapshot) {
  StoredState state{.revision = snapshot.revision()};
  while (true) {
    TRY_ASSIGN(std::vector<store::SnapshotEntry> entries, snapshot.next());
    if (entries.empty()) return state;
    for (store::SnapshotEntry& entry : entries) state.entries.emplace(std::string(entry.key), std::move(entry));
  }
}

Result<StoredState> read_former_store(const FormerStore& former, bool may_be_running) {
  if (!former.kine_file.empty()) return with_place(read_kine(former.kine_file), former.kine_file);
  if (former.etcd && (may_be_running || former.etcd_file.empty())) {
    auto state = read_running_etcd(*former.etcd);
    if (state.ok() || former.etcd_file.empty()) return with_place(std::move(state), former.etcd->servers.front());
  }
  return with_place(store::read_etcd_file(former.etcd_file), former.etcd_file);
}

Status write_embedded_store(const StoredState& state, const std::string& file) {
  const std::string unfinished = file + ".unfinished";
  TRY(linux::remove_tree(unfinished));
  const std::string written = fmt::format("{}/{}", unfinished, std::filesystem::path(file).filename().string());
  {
    TRY_ASSIGN(const auto import, store::sqlite_import(written, state.revision));
    for (const auto& [key, entry] : state.entries) TRY(import->add(entry));
    TRY(import->finish().status());
  }
  for (const char* suffix : {"-wal", "-shm"}) TRY(linux::remove_tree(file + suffix));
  TRY(linux::move_durably(written, file));
  return linux::remove_tree(unfinished);
}

class LastWrites::Sink final : public store::WatchSink {
 public:
  void events(std::vector<store::Event> batch) override {
    const std::lock_guard lock(mutex);
    for (store::Event& event : batch) newest.insert_or_assign(std::string(event.entry.key), std::move(event));
  }
  void progress(store::Revision /*revision*/) override {}
  void ended(const Status& /*status*/) override {}

  std::mutex mutex;
  std::map<std::string, store::Event> newest;
};

LastWrites::LastWrites(const FormerStore& former) : sink_(std::make_shared<Sink>()) {
  if (!former.etcd || former.etcd_file.empty()) return;
  etcd_ = open_without_writing(*former.etcd).value_or(nullptr);
  if (etcd_) watch_ = etcd_->watch("/registry/", store::prefix_end("/registry/"), 0, sink_).value_or(nullptr);
}

void LastWrites::add_to(StoredState& state) const {
  const std::lock_guard lock(sink_->mutex);
  const store::Revision stored = state.revision;
  for (const auto& [key, event] : sink_->newest) {
    const store::KeyValue& entry = event.entry;
    if (entry.mod_revision <= stored) continue;
    state.revision = std::max(state.revision, entry.mod_revision);
    state.entries.erase(key);
    if (event.type == store::Event::Type::kPut)
      state.entries[key] = {key, entry.value, entry.mod_revision, entry.lease == 0 ? 0 : store::kLeaseSeconds};
  }
}

}  // namespace trireme::takeover
