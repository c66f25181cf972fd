#include "apiserver/audit/sinks.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstring>
#include <deque>
#include <filesystem>
#include <set>
#include <thread>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/thread_name.h"

namespace trireme::apiserver::audit {
namespace {

namespace fs = std::filesystem;

class LogSink final : public Sink {
 public:
  LogSink(LogSettings settings, std::shared_ptr<Clock> clock)
      : settings_(std::move(settings)), clock_(std::move(clock)) {}

  Status open() {
    const int opened = to_file() ? ::open(settings_.path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)
                                 : ::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    if (opened < 0)
      return Status::bad_request(fmt::format("cannot open the audit log {}: {}", settings_.path, std::strerror(errno)));
    file_ = Descriptor(opened);
    return {};
  }

  bool write(const api::Value& event, bool before_request) override {
    const std::string line = api::to_json(event) + '\n';
    const std::lock_guard lock(mutex_);
    if (to_file() && settings_.max_megabytes > 0 && ::lseek(file_.get(), 0, SEEK_END) >= settings_.max_megabytes << 20)
      rotate();
    const bool failed = ::write(file_.get(), line.data(), line.size()) != std::ssize(line);
    if (failed && !failing_)
      log::error("Cannot write the audit log", {{"path", settings_.path}, {"error", std::strerror(errno)}});
    failing_ = failed;
    return !(failed && before_request && settings_.mode == Mode::kBlockingStrict);
  }

 private:
  bool to_file() const { return settings_.path != "-"; }

  void rotate() {
    const fs::path path = fs::absolute(settings_.path);
    const std::string stem = path.stem().string() + "-";
    const auto backup_at = [&](WallTime time) {
      const auto millis = std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
      return fmt::format("{}{:%Y-%m-%dT%H-%M-%S}.{:03}{}", stem, fmt::gmtime(static_cast<std::time_t>(millis / 1000)),
                         millis % 1000, path.extension().string());
    };
    const std::string newest = backup_at(clock_->now());
    std::error_code ignored;
    fs::rename(path, path.parent_path() / newest, ignored);
    if (const Status opened = open(); !opened.ok()) log::error("Cannot rotate the audit log", {{"error", opened}});
    std::set<std::string, std::greater<>> backups;
    for (const auto& entry : fs::directory_iterator(path.parent_path(), ignored)) {
      const std::string name = entry.path().filename();
      if (name.starts_with(stem + "2") && name.size() == newest.size() &&
          entry.path().extension() == fs::path(newest).extension())
        backups.insert(name);
    }
    const std::string oldest =
        settings_.max_age_days > 0 ? backup_at(clock_->now() - std::chrono::days(settings_.max_age_days)) : "";
    int64_t count = 0;
    for (const std::string& name : backups) {
      if (name < oldest || (settings_.max_backups > 0 && ++count > settings_.max_backups))
        fs::remove(path.parent_path() / name, ignored);
    }
  }

  const LogSettings settings_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  Descriptor file_;
  bool failing_ = false;
};

class WebhookSink final : public Sink {
 public:
  WebhookSink(webhook::Remote remote, Mode mode, std::shared_ptr<Clock> clock)
      : remote_(std::move(remote)), mode_(mode), clock_(std::move(clock)) {}

  bool write(const api::Value& event, bool before_request) override {
    const bool blocks = before_request && mode_ != Mode::kBatch;
    if (blocks && remote_.send(event_list(api::Value::Array(1, event))).ok()) return true;
    std::string json = api::to_json(event);
    const std::lock_guard lock(mutex_);
    if (waiting_bytes_ + json.size() > kMaxWaitingBytes) {
      ++dropped_;
    } else {
      waiting_bytes_ += json.size();
      waiting_.push_back(std::move(json));
    }
    return !blocks || mode_ != Mode::kBlockingStrict;
  }

 private:
  static constexpr size_t kMaxWaitingBytes = size_t{32} << 20;
  static constexpr size_t kBatch = 400;
  static constexpr size_t kBatchBytes = size_t{1} << 20;

  static api::Value event_list(api::Value::Array events) {
    return api::Value::Map{{"apiVersion", "audit.k8s.io/v1"}, {"kind", "EventList"}, {"items", std::move(events)}};
  }

  void run(const std::stop_token& stop) {
    for (bool last = false; !last;) {
      last = !clock_->sleep_for(std::chrono::seconds(1), stop);
      while (send_batch()) continue;
    }
  }

  /// Whether any events were sent.
  bool send_batch() {
    api::Value list = event_list({});
    api::Value::Array& items = list["items"].as_array();
    std::unique_lock lock(mutex_);
    for (size_t bytes = 0; items.size() < std::min(waiting_.size(), kBatch) && bytes < kBatchBytes;) {
      bytes += waiting_[items.size()].size();
      items.push_back(api::parse_value(waiting_[items.size()]).value_or(api::Value()));
    }
    if (dropped_ > 0)
      log::error("Dropped audit events that the webhook did not take", {{"count", std::exchange(dropped_, 0)}});
    if (items.empty()) return false;
    lock.unlock();
    const Status sent = remote_.send(list);
    if (!sent.ok() && !failing_) log::error("Cannot send audit events; retrying", {{"error", sent}});
    failing_ = !sent.ok();
    if (failing_) return false;
    lock.lock();
    for (size_t i = 0; i < items.size(); ++i) {
      waiting_bytes_ -= waiting_.front().size();
      waiting_.pop_front();
    }
    return true;
  }

  const webhook::Remote remote_;
  const Mode mode_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::deque<std::string> waiting_;
  size_t waiting_bytes_ = 0;
  int64_t dropped_ = 0;
  bool failing_ = false;
  std::jthread sender_ = named_thread("audit", [this](const std::stop_token& stop) { run(stop); });
};

}  // namespace

Result<std::unique_ptr<Sink>> log_sink(LogSettings settings, std::shared_ptr<Clock> clock) {
  std::error_code ignored;  // `open` says what is wrong
  fs::create_directories(fs::path(settings.path).parent_path(), ignored);
  auto sink = std::make_unique<LogSink>(std::move(settings), std::move(clock));
  TRY(sink->open());
  return std::unique_ptr<Sink>(std::move(sink));
}

std::unique_ptr<Sink> webhook_sink(webhook::Remote remote, Mode mode, std::shared_ptr<Clock> clock) {
  return std::make_unique<WebhookSink>(std::move(remote), mode, std::move(clock));
}

}  // namespace trireme::apiserver::audit
