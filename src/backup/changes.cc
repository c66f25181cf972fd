#include "backup/changes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <utility>

#include "backup/backup.h"
#include "backup/entries_codec.h"
#include "base/descriptor.h"
#include "base/log.h"
#include "linux/file.h"
#include "linux/write_all.h"
#include "net/digest.h"

namespace trireme::backup {
namespace {

constexpr size_t kMaxChangeSetBytes = 16 << 20;

/// The last change of each key.
Result<ChangedEntries> read_changes(const std::string& file) {
  ChangedEntries changed;
  std::ifstream input(file, std::ios::binary);
  if (!input) return linux::errno_status("read", file, errno);
  while (input.peek() != EOF) {
    std::string checksum(64, '\0');
    size_t size = 0;
    input.read(checksum.data(), std::ssize(checksum)) >> size;
    std::string set(std::min(size, kMaxChangeSetBytes), '\0');
    if (!input.ignore().read(set.data(), std::ssize(set)) || net::sha256_hex(set) != checksum) {
      log::warning("The last changes of the standby's copy are damaged, and are left out", {{"file", file}});
      break;
    }
    TRY_ASSIGN(std::vector<store::SnapshotEntry> entries, parse_entries(set));
    for (store::SnapshotEntry& entry : entries) changed.insert_or_assign(std::string(entry.key), std::move(entry));
  }
  return changed;
}

}  // namespace

Result<std::vector<store::SnapshotEntry>> IndexingSnapshot::next() {
  TRY_ASSIGN(std::vector<store::SnapshotEntry> entries, inner_.next());
  for (const store::SnapshotEntry& entry : entries) index_.emplace_hint(index_.end(), entry.key, entry.mod_revision);
  return entries;
}

Result<std::string> changes_since(StateIndex& index, store::Snapshot& state) {
  StateIndex before = std::exchange(index, {});
  IndexingSnapshot indexing(state, index);
  std::string changes;
  for (bool has_more = true; has_more && changes.size() <= kMaxChangeSetBytes;) {
    TRY_ASSIGN(const std::vector<store::SnapshotEntry> entries, indexing.next());
    has_more = !entries.empty();
    for (const store::SnapshotEntry& entry : entries) {
      const auto known = before.extract(entry.key);
      if (belongs_in_backup(entry) && (!known || known.mapped() != entry.mod_revision)) append_entry(entry, changes);
    }
  }
  for (const auto& [key, revision] : before) append_entry({key}, changes);
  if (changes.size() > kMaxChangeSetBytes) return Status(Reason::kRequestEntityTooLarge, "too much has changed");
  return changes;
}

Status append_changes(const std::string& file, std::string_view changes) {
  const bool is_new = !linux::exists(file);
  const Descriptor opened(::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  if (!opened.valid()) return linux::errno_status("open", file, errno);
  TRY(linux::write_all(opened.get(), file,
                       fmt::format("{} {}\n{}", net::sha256_hex(changes), changes.size(), changes)));
  if (::fdatasync(opened.get()) != 0) return linux::errno_status("sync", file, errno);
  return is_new ? linux::sync_parent(file) : Status();
}

Status merge_changes(const std::string& from, const std::string& changes_file, const std::string& to) {
  TRY_ASSIGN(ChangedEntries changed, read_changes(changes_file));
  return rewrite_backup(from, std::move(changed), to);
}

}  // namespace trireme::backup
