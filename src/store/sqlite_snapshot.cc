#include "store/sqlite_snapshot.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <utility>

#include "base/descriptor.h"
#include "store/sqlite_db.h"
#include "store/sqlite_file.h"

namespace trireme::store {
namespace {

using sqlite::Connection;
using sqlite::ResetAtExit;
using sqlite::Statement;

constexpr std::size_t kSliceBytes = 4u << 20;
constexpr int kSnapshotCacheKib = 8192;

// The last entry of an imported store is the deletion of this key. It gives a store without entries its revision, too.
constexpr char kImportedKey[] = "/trireme/imported";

class SqliteSnapshot final : public Snapshot {
 public:
  Status open(const std::string& path) {
    if (!std::filesystem::exists(path)) return Status::not_found("there is no store at " + path);
    TRY_ASSIGN(db_, Connection::open(path, kSnapshotCacheKib));
    TRY(sqlite::check_identity(*db_));
    TRY(db_->exec("BEGIN"));
    TRY_ASSIGN(const Revision newest, db_->number("SELECT max(rev) FROM history"));
    revision_ = std::max<Revision>(newest, 1);
    TRY_ASSIGN(Statement leases, db_->prepare("SELECT id, ttl_seconds FROM lease"));
    while (true) {
      TRY_ASSIGN(const bool row, leases.step());
      if (!row) break;
      ttls_[leases.number(0)] = leases.number(1);
    }
    // With max(), SQLite takes the other columns from the row that has the maximum.
    TRY_ASSIGN(scan_, db_->prepare("SELECT max(rev), create_rev, lease, key FROM history INDEXED BY history_key "
                                   "GROUP BY key"));
    TRY_ASSIGN(value_, db_->prepare("SELECT value FROM history WHERE rev = ?1"));
    return {};
  }

  Revision revision() const override { return revision_; }

  Result<std::vector<SnapshotEntry>> next() override {
    std::vector<SnapshotEntry> entries;
    std::size_t bytes = 0;
    while (!done_ && bytes < kSliceBytes) {
      TRY_ASSIGN(const bool row, scan_.step());
      if (!row) {
        done_ = true;
        break;
      }
      if (scan_.number(1) == 0) continue;  // deleted
      SnapshotEntry entry{std::string(scan_.blob(3)), nullptr, scan_.number(0), 0};
      if (const auto ttl = ttls_.find(scan_.number(2)); ttl != ttls_.end()) entry.ttl_seconds = ttl->second;
      const ResetAtExit reset(value_);
      TRY_ASSIGN(const bool found, value_.bind(1, entry.mod_revision).step());
      if (!found) return Status::internal("the database has lost the value of " + entry.key);
      entry.value = share(std::string(value_.blob(0)));
      bytes += entry.key.size() + entry.value->size();
      entries.push_back(std::move(entry));
    }
    return entries;
  }

 private:
  std::unique_ptr<Connection> db_;  // before its statements
  Statement scan_, value_;
  std::map<LeaseId, int64_t> ttls_;
  Revision revision_ = 0;
  bool done_ = false;
};

Status sync_path(const std::string& path) {
  const Descriptor fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const bool synced = fd.valid() && ::fsync(fd.get()) == 0;
  const int error = errno;
  return synced ? Status() : Status::unavailable(fmt::format("can't sync {}: {}", path, std::strerror(error)));
}

/// One large transaction without a log: a file that is not finished is of no use, and the caller deletes it.
class SqliteImport final : public Import {
 public:
  SqliteImport(std::string path, Revision after) : path_(std::move(path)), next_(after + 1) {}

  Status open() {
    if (std::filesystem::exists(path_)) {
      return Status(Reason::kAlreadyExists, "there is a store already at " + path_);
    }
    TRY_ASSIGN(file_, sqlite::open_database(path_, kSnapshotCacheKib));
    Connection& db = *file_.writer;
    TRY(db.exec("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; BEGIN"));
    TRY_ASSIGN(insert_, db.prepare("INSERT INTO history (rev, key, create_rev, prev_rev, lease, value) "
                                   "VALUES (?1, ?2, ?3, 0, ?4, ?5)"));
    TRY_ASSIGN(insert_lease_, db.prepare("INSERT INTO lease (ttl_seconds) VALUES (?1)"));
    return {};
  }

  Status add(const SnapshotEntry& entry) override {
    LeaseId lease = 0;
    if (entry.ttl_seconds > 0) {
      TRY_ASSIGN(lease, lease_of(entry.ttl_seconds));
    }
    insert_.bind(1, next_).bind(2, entry.key).bind(3, next_).bind(4, lease).bind(5, *entry.value);
    TRY(insert_.run());
    ++next_;
    return {};
  }

  Result<Revision> finish() override {
    const Revision last = next_;
    TRY(insert_.bind(1, last).bind(2, kImportedKey).bind(3, 0).bind(4, 0).bind_null(5).run());
    Connection& db = *file_.writer;
    TRY(db.exec(fmt::format("UPDATE meta SET value = {} WHERE name = 'compacted';"
                            "UPDATE meta SET value = {} WHERE name = 'swept';"
                            "COMMIT;"
                            "PRAGMA journal_mode = WAL",
                            last, last - 1)
                    .c_str()));
    insert_ = {};
    insert_lease_ = {};
    file_ = {};
    TRY(sync_path(path_));
    TRY(sync_path(std::filesystem::path(path_).parent_path().string()));
    return last;
  }

 private:
  /// Entries with the same time share a lease.
  Result<LeaseId> lease_of(int64_t ttl_seconds) {
    LeaseId& lease = leases_[ttl_seconds];
    if (lease == 0) {
      TRY(insert_lease_.bind(1, ttl_seconds).run());
      lease = file_.writer->last_insert_id();
    }
    return lease;
  }

  const std::string path_;
  Revision next_;
  sqlite::DatabaseFile file_;  // before its statements
  Statement insert_, insert_lease_;
  std::map<int64_t, LeaseId> leases_;
};

}  // namespace

Result<std::unique_ptr<Snapshot>> sqlite_snapshot(const std::string& path) {
  auto snapshot = std::make_unique<SqliteSnapshot>();
  const Status opened = snapshot->open(path);
  if (!opened.ok()) return opened.is(Reason::kNotFound) ? opened : opened.with_context("can't read " + path);
  return std::unique_ptr<Snapshot>(std::move(snapshot));
}

Result<std::unique_ptr<Import>> sqlite_import(const std::string& path, Revision after) {
  auto import = std::make_unique<SqliteImport>(path, after);
  TRY(import->open());
  return std::unique_ptr<Import>(std::move(import));
}

}  // namespace trireme::store
