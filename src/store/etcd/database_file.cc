#include "store/etcd/database_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <cerrno>
#include <functional>
#include <utility>

#include "base/descriptor.h"
#include "base/hash.h"
#include "etcd.pb.h"
#include "linux/file.h"
#include "net/digest.h"
#include "store/etcd/revision_offset.h"

namespace trireme::store {
namespace {

constexpr uint64_t kBoltMagic = 0xED0CDAED;
constexpr size_t kPageHeadBytes = 16;
constexpr size_t kElementBytes = 16;
constexpr size_t kBucketHeadBytes = 16;
constexpr size_t kRevisionBytes = 17;  ///< Main revision, '_', sub-revision. A deletion has a 't' behind it.
constexpr int kDeepestTree = 32;

Status damaged_database() { return Status::bad_request("it is not a database of etcd, or it is damaged"); }

/// 0 beyond the end.
uint64_t number_at(std::string_view bytes, size_t at, size_t size, bool is_big_endian = false) {
  uint64_t number = 0;
  for (size_t i = 0; at + size <= bytes.size() && i < size; ++i)
    number = number << 8 | static_cast<unsigned char>(bytes[at + (is_big_endian ? i : size - 1 - i)]);
  return number;
}

class BoltFile {
 public:
  using Visit = std::function<Status(std::string_view key, std::string_view value)>;

  explicit BoltFile(std::string_view bytes) : bytes_(bytes), pages_left_(bytes.size() / 512) {}

  /// Chooses the newer of the two valid meta pages.
  Status open() {
    page_bytes_ = number_at(bytes_, kPageHeadBytes + 8, 4);
    if (page_bytes_ < 512 || bytes_.size() < 2 * page_bytes_) return damaged_database();
    uint64_t newest = 0;
    for (const size_t page : {size_t{0}, page_bytes_}) {
      const std::string_view meta = bytes_.substr(page + kPageHeadBytes, 64);
      const bool is_valid =
          number_at(meta, 0, 4) == kBoltMagic && number_at(meta, 56, 8) == fnv1a_64(meta.substr(0, 56));
      if (!is_valid || (root_ != 0 && number_at(meta, 48, 8) < newest)) continue;
      newest = number_at(meta, 48, 8);
      root_ = number_at(meta, 16, 8);
    }
    return root_ != 0 ? Status() : damaged_database();
  }

  /// In the order of the keys.
  Status each_of_bucket(std::string_view name, const Visit& visit) {
    std::string_view bucket;
    TRY(walk(page(root_), 0, [&](std::string_view key, std::string_view value) {
      if (key == name) bucket = value;
      return Status();
    }));
    if (bucket.size() < kBucketHeadBytes) return damaged_database();
    const uint64_t root = number_at(bucket, 0, 8);
    return walk(root == 0 ? bucket.substr(kBucketHeadBytes) : page(root), 0, visit);
  }

 private:
  /// With all that follows it, because a large value overflows into the next pages.
  std::string_view page(uint64_t id) const {
    return id < bytes_.size() / page_bytes_ ? bytes_.substr(id * page_bytes_) : "";
  }

  Status walk(std::string_view node, int depth, const Visit& visit) {
    const uint64_t flags = number_at(node, 8, 2);
    const uint64_t count = number_at(node, 10, 2);
    const bool is_branch = flags == 1;
    // The count of pages ends a file whose branches form a cycle.
    if ((!is_branch && flags != 2) || depth > kDeepestTree || pages_left_-- == 0 ||
        node.size() < kPageHeadBytes + count * kElementBytes)
      return damaged_database();
    for (size_t i = 0; i < count; ++i) {
      const std::string_view element = node.substr(kPageHeadBytes + i * kElementBytes);
      if (is_branch) {
        TRY(walk(page(number_at(element, 8, 8)), depth + 1, visit));
        continue;
      }
      const uint64_t at = number_at(element, 4, 4);
      const uint64_t key_bytes = number_at(element, 8, 4);
      const uint64_t value_bytes = number_at(element, 12, 4);
      visited_bytes_ += key_bytes + value_bytes;
      if (at + key_bytes + value_bytes > element.size() || visited_bytes_ > 2 * bytes_.size())
        return damaged_database();
      TRY(visit(element.substr(at, key_bytes), element.substr(at + key_bytes, value_bytes)));
    }
    return {};
  }

  const std::string_view bytes_;
  size_t pages_left_;
  size_t visited_bytes_ = 0;
  size_t page_bytes_ = 0;
  uint64_t root_ = 0;
};

/// `etcdctl snapshot save` appends the SHA-256 of the database.
Status check_snapshot_digest(std::string_view bytes) {
  constexpr size_t kDigestBytes = 32;
  if (bytes.size() % 512 != kDigestBytes) return {};
  std::string appended;
  for (const char c : bytes.substr(bytes.size() - kDigestBytes))
    appended += fmt::format("{:02x}", static_cast<unsigned char>(c));
  if (appended == net::sha256_hex(bytes.substr(0, bytes.size() - kDigestBytes))) return {};
  return Status::bad_request("the snapshot is damaged: its checksum does not match");
}

class StateSnapshot final : public Snapshot {
 public:
  explicit StateSnapshot(StoredState state) : state_(std::move(state)) {}
  Revision revision() const override { return state_.revision; }
  Result<std::vector<SnapshotEntry>> next() override {
    std::vector<SnapshotEntry> entries;
    for (auto& [key, entry] : std::exchange(state_.entries, {})) {
      if (key.starts_with("/registry/")) entries.push_back(std::move(entry));
    }
    return entries;
  }

 private:
  StoredState state_;
};

}  // namespace

std::unique_ptr<Snapshot> snapshot_of(StoredState state) { return std::make_unique<StateSnapshot>(std::move(state)); }

Result<StoredState> parse_etcd_database(std::string_view bytes) {
  if (bytes.starts_with("PK\3\4")) return Status::bad_request("it is a zip archive: unzip it first");
  TRY(check_snapshot_digest(bytes));
  BoltFile file(bytes);
  TRY(file.open());
  StoredState state;
  const auto note_revision = [&](std::string_view revision) {
    state.revision = std::max(
        state.revision, static_cast<Revision>(number_at(revision, 0, 8, /*is_big_endian=*/true) & (INT64_MAX >> 1)));
  };
  TRY(file.each_of_bucket("key", [&](std::string_view revision, std::string_view value) {
    etcdserverpb::KeyValue entry;
    if (revision.size() < kRevisionBytes || value.size() > INT32_MAX ||
        !entry.ParseFromArray(value.data(), static_cast<int>(value.size())))
      return damaged_database();
    note_revision(revision);
    state.entries.erase(entry.key());
    if (revision.size() == kRevisionBytes) {
      state.entries[entry.key()] = {entry.key(), std::make_shared<const std::string>(entry.value()),
                                    entry.mod_revision(), entry.lease() == 0 ? 0 : kLeaseSeconds};
    }
    return Status();
  }));
  // A compaction may have removed the last revision, if that was a deletion.
  TRY(file.each_of_bucket("meta", [&](std::string_view key, std::string_view value) {
    if (key == "finishedCompactRev") note_revision(value);
    return Status();
  }));
  if (const auto found = state.entries.find(etcd::kRevisionOffsetKey); found != state.entries.end()) {
    const auto offset = etcd::parse_revision_offset(*found->second.value);
    if (!offset.ok()) return damaged_database();
    state.revision += *offset;
  }
  return state;
}

Result<StoredState> read_etcd_file(const std::string& file) {
  const Descriptor opened(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat info {};
  if (!opened.valid() || ::fstat(opened.get(), &info) != 0) return linux::errno_status("open", file, errno);
  const auto size = static_cast<size_t>(info.st_size);
  void* bytes = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, opened.get(), 0);
  if (bytes == MAP_FAILED) return size == 0 ? damaged_database() : linux::errno_status("map", file, errno);
  auto state = parse_etcd_database({static_cast<const char*>(bytes), size});
  ::munmap(bytes, size);
  return state;
}

}  // namespace trireme::store
