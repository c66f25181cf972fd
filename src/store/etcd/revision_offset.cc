#include "store/etcd/revision_offset.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <utility>

#include "store/checks.h"

namespace trireme::store::etcd {
namespace {

constexpr Revision kUnread = -1;
/// No key has this revision, so a write that expects it fails.
constexpr Revision kNoRevision = -1;

Result<RangeResult> find_offset(Client& plain) {
  return plain.range(kRevisionOffsetKey, std::string(kRevisionOffsetKey) + '\0', {});
}

Result<Revision> offset_in(const RangeResult& found) {
  return found.entries.empty() ? Revision{0} : parse_revision_offset(*found.entries.front().value);
}

void add_offset(KeyValue& entry, Revision offset) {
  entry.mod_revision += offset;
  if (entry.create_revision != 0) entry.create_revision += offset;
}

/// 0 stays 0: it means "the newest", or "from now on".
Result<Revision> readable_in_etcd(Revision revision, Revision offset) {
  if (revision <= 0) return revision;
  TRY(check_read_revision(revision, offset + 1, revision));
  return revision - offset;
}

std::optional<Revision> expected_in_etcd(std::optional<Revision> expected, Revision offset) {
  if (expected.value_or(0) <= 0) return expected;
  return *expected > offset ? *expected - offset : kNoRevision;
}

class OffsetStream final : public WatchStream {
 public:
  OffsetStream(std::unique_ptr<WatchStream> plain, Revision offset) : plain_(std::move(plain)), offset_(offset) {}

  Revision began_at() const override { return plain_->began_at() + offset_; }
  uint64_t cluster() const override { return plain_->cluster(); }
  void request_progress() override { plain_->request_progress(); }
  void cancel() override { plain_->cancel(); }

  Result<Batch> next() override {
    TRY_ASSIGN(Batch batch, plain_->next());
    for (Event& event : batch.events) add_offset(event.entry, offset_);
    batch.revision += offset_;
    return batch;
  }

 private:
  const std::unique_ptr<WatchStream> plain_;
  const Revision offset_;
};

class OffsetClient final : public Client {
 public:
  explicit OffsetClient(std::shared_ptr<Client> plain) : plain_(std::move(plain)) {}

  Result<RangeResult> range(std::string_view start, std::string_view end, const RangeOptions& options) override {
    TRY_ASSIGN(const Revision offset, known_offset());
    RangeOptions in_etcd = options;
    TRY_ASSIGN(in_etcd.revision, readable_in_etcd(options.revision, offset));
    TRY_ASSIGN(RangeResult result, plain_->range(start, end, in_etcd));
    for (KeyValue& entry : result.entries) add_offset(entry, offset);
    result.revision += offset;
    return result;
  }

  Result<Revision> put(std::string_view key, const SharedBytes& value, std::optional<Revision> expected,
                       LeaseId lease) override {
    TRY_ASSIGN(const Revision offset, known_offset());
    TRY_ASSIGN(const Revision revision, plain_->put(key, value, expected_in_etcd(expected, offset), lease));
    return revision + offset;
  }

  Result<Revision> remove(std::string_view key, std::optional<Revision> expected) override {
    TRY_ASSIGN(const Revision offset, known_offset());
    TRY_ASSIGN(const Revision revision, plain_->remove(key, expected_in_etcd(expected, offset)));
    return revision + offset;
  }

  Result<bool> put_version(std::string_view key, std::string_view value, int64_t& version,
                           Revision& revision) override {
    TRY_ASSIGN(const Revision offset, known_offset());
    TRY_ASSIGN(const bool is_written, plain_->put_version(key, value, version, revision));
    revision += offset;
    return is_written;
  }

  Result<LeaseId> grant_lease(int64_t ttl_seconds) override { return plain_->grant_lease(ttl_seconds); }
  Status keep_alive(LeaseId lease) override { return plain_->keep_alive(lease); }
  Status revoke_lease(LeaseId lease) override { return plain_->revoke_lease(lease); }
  Result<int64_t> size_bytes() override { return plain_->size_bytes(); }

  Status compact(Revision revision) override {
    TRY_ASSIGN(const Revision offset, known_offset());
    return offset > 0 && revision <= offset ? Status() : plain_->compact(revision - offset);
  }

  Result<std::unique_ptr<WatchStream>> watch(std::string_view start, std::string_view end, Revision after,
                                             std::stop_token stop) override {
    TRY_ASSIGN(const Revision before, after == 0 ? Result<Revision>(0) : known_offset());
    TRY_ASSIGN(const Revision in_etcd, readable_in_etcd(after, before));
    // The watch comes first, because `stop` can end its wait for an etcd that does not answer.
    TRY_ASSIGN(auto stream, plain_->watch(start, end, in_etcd, std::move(stop)));
    TRY_ASSIGN(const Revision offset, read_offset());
    if (after != 0 && offset != before) return Status::unavailable("etcd was restored or recovered");
    return std::unique_ptr<WatchStream>(std::make_unique<OffsetStream>(std::move(stream), offset));
  }

 private:
  Result<Revision> known_offset() {
    const Revision offset = offset_;
    return offset == kUnread ? read_offset() : offset;
  }

  Result<Revision> read_offset() {
    const auto found = find_offset(*plain_);
    // Only the cluster's own etcd gets an offset, and that one has no users with limited rights.
    if (found.status().is(Reason::kForbidden)) return offset_ = 0;
    TRY(found.status());
    TRY_ASSIGN(const Revision offset, offset_in(*found));
    return offset_ = offset;
  }

  const std::shared_ptr<Client> plain_;
  std::atomic<Revision> offset_ = kUnread;
};

}  // namespace

Result<Revision> parse_revision_offset(std::string_view text) {
  Revision offset = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), offset);
  if (error == std::errc() && end == text.data() + text.size() && offset >= 0 && offset <= INT64_MAX / 4) return offset;
  return Status::internal(fmt::format("etcd's key {} does not hold a revision", kRevisionOffsetKey));
}

std::shared_ptr<Client> with_revision_offset(std::shared_ptr<Client> plain) {
  return std::make_shared<OffsetClient>(std::move(plain));
}

Status raise_revision_offset(Client& plain, Revision at_least, Revision gap) {
  TRY_ASSIGN(const RangeResult found, find_offset(plain));
  TRY_ASSIGN(const Revision offset, offset_in(found));
  const Revision raised = std::max(at_least, offset + found.revision + gap);
  return plain.put(kRevisionOffsetKey, share(fmt::to_string(raised)), std::nullopt).status();
}

}  // namespace trireme::store::etcd
