#include "store/etcd_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "store/checks.h"
#include "store/etcd/client.h"
#include "store/etcd/feed.h"
#include "store/etcd/key_space.h"
#include "store/etcd/revision_offset.h"
#include "store/lease_book.h"

namespace trireme::store {
namespace {

constexpr std::chrono::milliseconds kFirstContact{10'000};

/// One request for all who ask at the same moment. An answer serves only those who asked before its request began, so
/// that it is no older than any question.
class SharedQuestion {
 public:
  template <typename Ask>
  Result<Revision> answer(Ask ask) {
    std::unique_lock lock(mutex_);
    const std::shared_ptr<Round> round = next_;
    while (!round->answer) {
      if (asking_) {
        answered_.wait(lock);
        continue;
      }
      asking_ = true;
      next_ = std::make_shared<Round>();
      lock.unlock();
      Result<Revision> answer = ask();
      lock.lock();
      round->answer = std::move(answer);
      asking_ = false;
      answered_.notify_all();
    }
    return *round->answer;
  }

 private:
  struct Round {
    std::optional<Result<Revision>> answer;
  };
  std::mutex mutex_;
  std::condition_variable answered_;
  bool asking_ = false;
  std::shared_ptr<Round> next_ = std::make_shared<Round>();
};

class EtcdStore final : public Store {
 public:
  EtcdStore(std::shared_ptr<etcd::Client> client, const EtcdOptions& options)
      : client_(std::move(client)), keys_(options.prefix), feed_(client_, keys_) {
    if (options.compaction_interval <= Duration::zero()) return;
    compactor_ =
        named_thread("store-compactor", [this, clock = options.clock, interval = options.compaction_interval](
                                            const std::stop_token& stop) { compact_often(*clock, interval, stop); });
  }

  Result<RangeResult> range(std::string_view start, std::string_view end, const RangeOptions& options) override {
    const auto [first, last] = keys_.range_to_etcd(start, end);
    const etcd::Feed::Mark before = feed_.mark();
    TRY_ASSIGN(RangeResult result, client_->range(first, last, options));
    for (KeyValue& entry : result.entries) keys_.from_etcd(entry.key);
    TRY(feed_.answered(result.revision, before));
    return result;
  }

  Result<Revision> put(std::string_view key, SharedBytes value, Revision expected, LeaseId lease) override {
    TRY(check_write(key, value));
    TRY(check_held(key));
    const etcd::Feed::Mark before = feed_.mark();
    auto revision = written(client_->put(keys_.to_etcd(key), value, expected, lease), before);
    if (!is_full(revision.status())) return revision;
    // A full etcd refuses before it compares. A starting component must still learn that its object exists.
    const auto found = get(key);
    if (!found.ok() && !found.status().is(Reason::kNotFound)) return revision;
    const Revision actual = found.ok() ? found->mod_revision : 0;
    if (actual == expected) return revision;
    // etcd may carry out the one write that raises its alarm, and still report it as refused.
    const bool was_written = found.ok() && value && *found->value == *value;
    return was_written ? revision.status().with_context("the outcome is unknown") : conflict(key, expected, actual);
  }

  Result<Revision> remove(std::string_view key, Revision expected) override {
    TRY(check_write(key, nullptr));
    TRY(check_held(key));
    if (expected == 0) {  // which etcd would take for "absent", and succeed
      const auto found = get(key);
      if (!found.ok() && !found.status().is(Reason::kNotFound)) return found.status();
      return conflict(key, expected, found.ok() ? found->mod_revision : 0);
    }
    const etcd::Feed::Mark before = feed_.mark();
    return written(client_->remove(keys_.to_etcd(key), expected), before);
  }

  Result<std::unique_ptr<Watch>> watch(std::string_view start, std::string_view end, Revision after,
                                       std::shared_ptr<WatchSink> sink) override {
    TRY_ASSIGN(const std::shared_ptr<WatchHub> hub, feed_.hub(kFirstContact));
    if (after == 0) {
      TRY_ASSIGN(after, current_revision());
    }
    return hub->add(start, end, after, std::move(sink));
  }

  Result<Revision> current_revision() override {
    return question_.answer([this]() -> Result<Revision> {
      const std::string key = keys_.range_to_etcd("", "").first;
      const etcd::Feed::Mark before = feed_.mark();
      TRY_ASSIGN(const RangeResult result, client_->range(key, key + '\0', {.count_only = true}));
      TRY(feed_.answered(result.revision, before));
      return result.revision;
    });
  }

  Status compact(Revision revision) override {
    TRY(client_->compact(revision));
    feed_.compacted(revision);
    return {};
  }

  Result<LeaseId> grant_lease(int64_t ttl_seconds) override {
    TRY(LeaseBook::check_ttl(ttl_seconds));
    return client_->grant_lease(ttl_seconds);
  }

  Status keep_alive(LeaseId lease) override { return client_->keep_alive(lease); }
  Status revoke_lease(LeaseId lease) override { return client_->revoke_lease(lease); }

  Result<int64_t> size_bytes() override { return client_->size_bytes(); }

 private:
  Status check_held(std::string_view key) const {
    if (keys_.holds(key)) return {};
    return Status::bad_request(fmt::format("key \"{}\" is not below /registry", key));
  }

  Result<Revision> written(Result<Revision> revision, etcd::Feed::Mark before) {
    // The write has happened, also if the feed is slow to follow.
    if (revision.ok()) static_cast<void>(feed_.answered(*revision, before));
    return revision;
  }

  /// As upstream's API servers, which share the work: each counts the key `compact_rev_key` up once an interval, and
  /// the one that is first compacts to the revision of an interval ago.
  void compact_often(Clock& clock, Duration interval, const std::stop_token& stop) {
    int64_t version = 0;
    Revision before = 0;
    while (clock.sleep_for(interval, stop)) {
      Revision now = 0;
      const auto first = client_->put_version("compact_rev_key", fmt::to_string(before), version, now);
      Status status = first.status();
      if (first.ok() && *first) {
        ++version;
        if (before > 0) status = compact(before);
      }
      if (!status.ok()) log::warning("etcd was not compacted", {{"revision", before}, {"error", status}});
      if (now > 0) before = now;
    }
  }

  const std::shared_ptr<etcd::Client> client_;
  const etcd::KeySpace keys_;
  SharedQuestion question_;
  etcd::Feed feed_;
  std::jthread compactor_;
};

Result<std::shared_ptr<etcd::Client>> connect(const EtcdOptions& options) {
  return etcd::connect({.endpoints = options.servers,
                        .ca_file = options.ca_file,
                        .certificate_file = options.certificate_file,
                        .key_file = options.key_file});
}

}  // namespace

Result<std::unique_ptr<Store>> etcd_store(const EtcdOptions& options) {
  TRY_ASSIGN(auto client, connect(options));
  return std::unique_ptr<Store>(std::make_unique<EtcdStore>(etcd::with_revision_offset(std::move(client)), options));
}

Status raise_etcd_revisions(const EtcdOptions& options, Revision at_least, Revision gap) {
  TRY_ASSIGN(const auto client, connect(options));
  return etcd::raise_revision_offset(*client, at_least, gap);
}

}  // namespace trireme::store
