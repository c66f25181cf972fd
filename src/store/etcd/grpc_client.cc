#include <fmt/format.h>
#include <grpc/support/log.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <utility>

#include "base/cut_off.h"
#include "base/doubling.h"
#include "base/log.h"
#include "etcd.grpc.pb.h"
#include "net/transport.h"
#include "store/checks.h"
#include "store/etcd/client.h"
#include "store/etcd/tls_credentials.h"
#include "store/etcd/tls_files.h"

namespace trireme::store::etcd {
namespace {

namespace wire = ::etcdserverpb;
using std::chrono::milliseconds;

/// As upstream's API server: a connection without an answer to a ping is given up.
constexpr milliseconds kKeepAliveTime{30'000};
constexpr milliseconds kKeepAliveTimeout{10'000};
constexpr milliseconds kConnectTimeout{2'000};
constexpr Duration kReadPatience = std::chrono::seconds(3);
constexpr milliseconds kFirstBackOff{100};
constexpr milliseconds kLongestBackOff{1'000};

/// etcd limits a page by its entries only, and each may have 1.5 MiB. So a range begins with a small page, and each
/// further page aims at kRangePageBytes, by the sizes in the page before it.
constexpr int64_t kSmallPage = 16;
constexpr int64_t kPageGrowth = 4;
constexpr int64_t kLongestPage = 1000;
constexpr std::size_t kRangePageBytes = 4u << 20;
constexpr int kRangeTries = 3;

constexpr std::string_view kEveryKey("\0", 1);  ///< As a key the smallest, as a range's end "without an end".

void forward_log(gpr_log_func_args* line) { log::debug("gRPC", {{"message", line->message}}); }

std::string wire_key(std::string_view key) { return std::string(key.empty() ? kEveryKey : key); }

std::chrono::system_clock::time_point deadline_after(Duration duration) {
  return std::chrono::system_clock::now() + duration;
}

KeyValue from_wire(wire::KeyValue& entry, bool with_value = true) {
  return {.key = std::move(*entry.mutable_key()),
          .value = with_value ? share(std::move(*entry.mutable_value())) : nullptr,
          .create_revision = entry.create_revision(),
          .mod_revision = entry.mod_revision(),
          .lease = entry.lease()};
}

Event from_wire(wire::Event& event) {
  const bool deleted = event.type() == wire::Event::DELETE;
  return {.type = deleted ? Event::Type::kDelete : Event::Type::kPut,
          .entry = from_wire(*event.mutable_kv(), !deleted)};
}

/// One member's connection, which gRPC makes when it is needed and again after it was lost.
struct Link {
  explicit Link(const std::shared_ptr<grpc::Channel>& channel)
      : kv(wire::KV::NewStub(channel)),
        watch(wire::Watch::NewStub(channel)),
        lease(wire::Lease::NewStub(channel)),
        maintenance(wire::Maintenance::NewStub(channel)),
        auth(wire::Auth::NewStub(channel)) {}

  const std::unique_ptr<wire::KV::Stub> kv;
  const std::unique_ptr<wire::Watch::Stub> watch;
  const std::unique_ptr<wire::Lease::Stub> lease;
  const std::unique_ptr<wire::Maintenance::Stub> maintenance;
  const std::unique_ptr<wire::Auth::Stub> auth;
};

/// One member of the cluster. Thread-safe.
class Member {
 public:
  Member(std::string url, std::string target, std::shared_ptr<TlsFiles> files)
      : url_(std::move(url)), target_(std::move(target)), files_(std::move(files)) {}

  const std::string& url() const { return url_; }

  /// The connection; or why there is none, while a new attempt would come too soon after one that failed.
  Result<std::shared_ptr<Link>> link() {
    const TlsFiles::Content content = files_ ? files_->current() : nullptr;
    const std::lock_guard lock(mutex_);
    if (link_ && content == content_) return link_;
    if (content == content_ && std::chrono::steady_clock::now() < next_try_) return failure_;
    // gRPC would connect again by itself, but only while a thread waits in one of its calls.
    link_ = std::make_shared<Link>(grpc::CreateCustomChannel(target_, credentials(content), arguments()));
    content_ = content;
    return link_;
  }

  void succeeded() {
    if (pause_.load(std::memory_order_relaxed) != kFirstBackOff) pause_ = kFirstBackOff;
  }

  /// A call on `link` has timed out, so the next one connects again; calls under way continue. Pings do not find every
  /// silent connection, because etcd permits them only during a call.
  void retire(const std::shared_ptr<Link>& link) {
    const std::lock_guard lock(mutex_);
    if (link == link_) link_ = nullptr;
  }

  /// `link` could not be established. Returns why.
  Status failed(const std::shared_ptr<Link>& link, const std::string& message) {
    {
      const std::lock_guard lock(mutex_);
      if (link != link_ && !failure_.ok()) return failure_;
    }
    Status failure = explain(message);
    const std::lock_guard lock(mutex_);
    if (link == link_) {
      link_ = nullptr;
      failure_ = failure;
      next_try_ = std::chrono::steady_clock::now() + pause_.load();
      pause_ = doubled(pause_.load(), kLongestBackOff);
    }
    return failure;
  }

 private:
  /// Why the member could not be reached. gRPC tells little of what comes after connecting: an ordinary request tells
  /// more.
  Status explain(const std::string& message) const {
    const std::size_t refused = message.find("Failed to connect to remote host: ");
    if (refused != std::string::npos) return unreachable(message.substr(message.find(": ", refused) + 2));
    const bool silent = message.contains("shutdown") || message.contains("DNS");
    if (Status found = silent ? Status() : probe(); !found.ok()) return found.with_context(url_);
    return unreachable(message);
  }

  Status unreachable(const std::string& why) const {
    return Status::unavailable(fmt::format("{}: etcd cannot be reached: {}", url_, why));
  }

  static std::shared_ptr<grpc::ChannelCredentials> credentials(const TlsFiles::Content& content) {
    return content ? tls_credentials(*content) : grpc::InsecureChannelCredentials();
  }

  static grpc::ChannelArguments arguments() {
    const auto count = [](milliseconds time) { return static_cast<int>(time.count()); };
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);  // pages and fragments keep messages small
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, count(kKeepAliveTime));
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, count(kKeepAliveTimeout));
    arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, count(kConnectTimeout));
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);  // gRPC 1.51 aborts there on an answer without grpc-status.
    arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // a new certificate makes a new connection
    return arguments;
  }

  Status probe() const {
    net::HttpTransportOptions options{.base_url = url_, .timeout = std::chrono::seconds(2)};
    options.connect_timeout = options.timeout;
    if (const TlsFiles::Content content = files_ ? files_->current() : nullptr) options.tls = *content;
    TRY_ASSIGN(const auto transport, net::http_transport(std::move(options)));
    const Status status = transport->round_trip({.target = "/health"}).status();
    const auto says = [&](std::string_view words) { return status.message().contains(words); };
    std::string_view hint;
    if (says("failed to verify certificate")) hint = "etcd's certificate is not trusted";
    if (says("alert bad certificate") || says("alert certificate required") || says("alert unknown ca")) {
      hint = "etcd does not trust the client certificate, or wants one";
    }
    if (says("wrong version number")) hint = "etcd does not speak TLS there";
    if (!files_ && says("closed before an answer")) hint = "does etcd speak TLS there?";
    return hint.empty() ? status : status.with_context(hint);
  }

  const std::string url_;
  const std::string target_;
  const std::shared_ptr<TlsFiles> files_;  ///< Null without TLS.
  std::atomic<milliseconds> pause_ = kFirstBackOff;
  std::mutex mutex_;
  std::shared_ptr<Link> link_;  ///< Null after it failed.
  TlsFiles::Content content_;
  Status failure_;  ///< The last.
  std::chrono::steady_clock::time_point next_try_{};
};

enum class Effect { kReads, kWrites };

/// A failed request: what to tell the caller, and whether another member may be asked instead.
struct Failure {
  Status status;
  bool ask_another = false;
};

bool has_text(const grpc::Status& status, std::string_view text) { return status.error_message().contains(text); }

/// False only where it is certain that no member has seen the request.
bool was_sent(const grpc::Status& status) {
  return !has_text(status, "failed to connect to all addresses") && !has_text(status, "DNS resolution failed");
}

/// etcd's answers that say what to do; null for all others. It has no codes of its own: texts tell them apart.
const Failure* known_failure(const grpc::Status& status) {
  struct Known {
    std::string_view text;
    Failure failure;
  };
  static const Known kKnown[] = {
      {"required revision has been compacted", {Status(Reason::kExpired, "the revision was compacted")}},
      {"required revision is a future revision", {Status::bad_request("the revision is yet to come")}},
      {"requested lease not found", {Status::not_found("etcd has no such lease")}},
      {"request is too large",
       {Status(Reason::kRequestEntityTooLarge, "the object is above etcd's limit (--max-request-bytes)")}},
      {"larger than max",
       {Status(Reason::kRequestEntityTooLarge, "the object is above etcd's limit (--max-request-bytes)")}},
      {"database space exceeded",
       {store_full("etcd's database is full: delete objects. The cluster's own etcd then resumes by itself "
                   "(--store-quota); compact and defragment another one (--quota-backend-bytes), then run "
                   "\"etcdctl alarm disarm\"")}},
      {"too many requests", {Status::unavailable("etcd has too many requests to do")}},
      {"no leader", {Status::unavailable("etcd has no leader: most of its members are down or cut off"), true}},
      {"not supported for learner", {Status::unavailable("this member of etcd only learns yet"), true}},
  };
  const auto* known = std::ranges::find_if(kKnown, [&](const Known& each) { return has_text(status, each.text); });
  return known == std::end(kKnown) ? nullptr : &known->failure;
}

/// What `status`, a failure, means for a request that was sent to `member`.
Failure interpret(const grpc::Status& status, Effect effect, const Member& member) {
  if (const Failure* known = known_failure(status))
    return {known->status.with_context(member.url()), known->ask_another};
  const std::string text = fmt::format("{}: {}", member.url(), status.error_message());
  switch (status.error_code()) {
    case grpc::StatusCode::PERMISSION_DENIED:
    case grpc::StatusCode::UNAUTHENTICATED:
      return {Status(Reason::kForbidden, text)};
    case grpc::StatusCode::INVALID_ARGUMENT:
    case grpc::StatusCode::FAILED_PRECONDITION:
      return {Status::bad_request(text)};
    default:
      if (effect == Effect::kReads) return {Status::unavailable(text), true};
      return {Status::timeout("etcd did not acknowledge the write, whose outcome is unknown: " + text)};
  }
}

class GrpcWatch final : public WatchStream {
 public:
  GrpcWatch(std::shared_ptr<Member> member, const std::string& token, std::stop_token stop)
      : member_(std::move(member)), on_stop_(std::move(stop), [this] { context_.TryCancel(); }) {
    context_.AddMetadata("hasleader", "true");  // a member that is cut off ends the stream
    if (!token.empty()) context_.AddMetadata("token", token);
  }
  ~GrpcWatch() override {
    context_.TryCancel();
    if (stream_ && !finished_) (void)stream_->Finish();
  }

  Status start(const wire::WatchRequest& request, Duration timeout) {
    TRY_ASSIGN(link_, member_->link());
    const auto timer = real_clock()->call_after(timeout, [this] {
      member_->retire(link_);
      context_.TryCancel();
    });
    stream_ = link_->watch->Watch(&context_);
    stream_->Write(request);
    wire::WatchResponse response;
    if (!stream_->Read(&response)) return finish();
    cluster_ = response.header().cluster_id();
    began_at_ = response.header().revision();
    return response.canceled() ? cancelled(response) : Status();
  }

  Revision began_at() const override { return began_at_; }
  uint64_t cluster() const override { return cluster_; }

  Result<Batch> next() override {
    for (;;) {
      wire::WatchResponse response;
      if (!stream_->Read(&response)) return finish();
      if (response.canceled()) return cancelled(response);
      if (response.events().empty() && !response.fragment()) {
        if (held_.empty()) return Batch{{}, response.header().revision()};
        return Batch{std::exchange(held_, {}), held_revision_};
      }
      Batch batch;
      batch.events = std::exchange(held_, {});
      for (wire::Event& event : *response.mutable_events()) batch.events.push_back(from_wire(event));
      if (batch.events.empty()) continue;
      const Revision last = batch.events.back().entry.mod_revision;
      if (!response.fragment()) {
        batch.revision = last;
        return batch;
      }
      // The last revision may go on in the next fragment.
      const auto split =
          std::ranges::find_if(batch.events, [&](const Event& event) { return event.entry.mod_revision == last; });
      held_.assign(std::make_move_iterator(split), std::make_move_iterator(batch.events.end()));
      held_revision_ = last;
      batch.events.erase(split, batch.events.end());
      if (batch.events.empty()) continue;
      batch.revision = batch.events.back().entry.mod_revision;
      return batch;
    }
  }

  void request_progress() override {
    wire::WatchRequest request;
    request.mutable_progress_request();
    const std::lock_guard lock(write_mutex_);
    stream_->Write(request);
  }

  void cancel() override { context_.TryCancel(); }

 private:
  Status finish() {
    finished_ = true;
    const grpc::Status status = stream_->Finish();
    if (status.ok()) return Status::unavailable(member_->url() + ": etcd ended the watch");
    if (!was_sent(status)) return member_->failed(link_, status.error_message());
    return interpret(status, Effect::kReads, *member_).status;
  }

  Status cancelled(const wire::WatchResponse& response) const {
    const std::string& reason = response.cancel_reason();
    if (response.compact_revision() > 0) {
      return {Reason::kExpired,
              fmt::format("{}: etcd has compacted its history up to {}", member_->url(), response.compact_revision())};
    }
    const std::string text = fmt::format("{}: etcd cancelled the watch: {}", member_->url(), reason);
    const bool denied = reason.contains("permission denied");
    return {denied ? Reason::kForbidden : Reason::kServiceUnavailable, text};
  }

  const std::shared_ptr<Member> member_;
  std::shared_ptr<Link> link_;
  grpc::ClientContext context_;
  const std::stop_callback<std::function<void()>> on_stop_;
  std::unique_ptr<grpc::ClientReaderWriter<wire::WatchRequest, wire::WatchResponse>> stream_;
  std::mutex write_mutex_;
  Revision began_at_ = 0;
  uint64_t cluster_ = 0;
  bool finished_ = false;
  std::vector<Event> held_;  ///< Of a revision that may not be complete.
  Revision held_revision_ = 0;
};

class GrpcClient final : public Client {
 public:
  GrpcClient(ClientOptions options, std::vector<std::shared_ptr<Member>> members)
      : options_(std::move(options)), members_(std::move(members)) {}

  Result<RangeResult> range(std::string_view start, std::string_view end, const RangeOptions& options) override {
    for (int tries = 1;; ++tries) {
      auto result = read_pages(start, end, options);
      // While the pages of the newest revision were read, it became old enough to be compacted.
      if (result.ok() || !result.status().is(Reason::kExpired) || options.revision != 0 || tries == kRangeTries) {
        return result;
      }
    }
  }

  Result<Revision> put(std::string_view key, const SharedBytes& value, std::optional<Revision> expected,
                       LeaseId lease) override {
    wire::TxnRequest request;
    if (expected) expect_revision(request, key, *expected);
    wire::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(std::string(key));
    if (value) put.set_value(*value);
    put.set_lease(lease);
    return transact(request, key, expected.value_or(0));
  }

  Result<Revision> remove(std::string_view key, std::optional<Revision> expected) override {
    wire::TxnRequest request;
    if (expected) expect_revision(request, key, *expected);
    request.add_success()->mutable_request_delete_range()->set_key(std::string(key));
    return transact(request, key, expected.value_or(0));
  }

  Result<bool> put_version(std::string_view key, std::string_view value, int64_t& version,
                           Revision& revision) override {
    wire::TxnRequest request;
    wire::Compare& compare = *request.add_compare();
    compare.set_target(wire::Compare::VERSION);
    compare.set_key(std::string(key));
    compare.set_version(version);
    wire::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(std::string(key));
    put.set_value(std::string(value));
    request.add_failure()->mutable_request_range()->set_key(std::string(key));
    TRY_ASSIGN(const wire::TxnResponse response, txn(request, Effect::kWrites));
    revision = response.header().revision();
    if (response.succeeded()) return true;
    const wire::RangeResponse& found = response.responses(0).response_range();
    version = found.kvs().empty() ? 0 : found.kvs(0).version();
    return false;
  }

  Result<LeaseId> grant_lease(int64_t ttl_seconds) override {
    wire::LeaseGrantRequest request;
    request.set_ttl(ttl_seconds);
    // A lease that nobody learns of ends by itself: asking twice does no harm.
    TRY_ASSIGN(const auto response,
               call<wire::LeaseGrantResponse>(Effect::kReads, [&](Link& link, auto* context, auto* out) {
                 return link.lease->LeaseGrant(context, request, out);
               }));
    if (!response.error().empty()) return Status::unavailable("etcd granted no lease: " + response.error());
    return response.id();
  }

  Status keep_alive(LeaseId lease) override {
    wire::LeaseKeepAliveRequest request;
    request.set_id(lease);
    TRY_ASSIGN(const auto response,
               call<wire::LeaseKeepAliveResponse>(Effect::kReads, [&](Link& link, auto* context, auto* out) {
                 const auto stream = link.lease->LeaseKeepAlive(context);
                 const bool answered = stream->Write(request) && stream->Read(out);
                 stream->WritesDone();
                 const grpc::Status status = stream->Finish();
                 return answered ? grpc::Status::OK : status;
               }));
    return response.ttl() > 0 ? Status() : lease_not_found(lease);
  }

  Status revoke_lease(LeaseId lease) override {
    wire::LeaseRevokeRequest request;
    request.set_id(lease);
    return call<wire::LeaseRevokeResponse>(
               Effect::kWrites,
               [&](Link& link, auto* context, auto* out) { return link.lease->LeaseRevoke(context, request, out); })
        .status();
  }

  Status compact(Revision revision) override {
    wire::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    const Status status = call<wire::CompactionResponse>(Effect::kReads, [&](Link& link, auto* context, auto* out) {
                            return link.kv->Compact(context, request, out);
                          }).status();
    return status.is(Reason::kExpired) ? Status() : status;
  }

  Result<int64_t> size_bytes() override {
    TRY_ASSIGN(const auto response,
               call<wire::StatusResponse>(Effect::kReads, [](Link& link, auto* context, auto* out) {
                 return link.maintenance->Status(context, {}, out);
               }));
    return response.dbsizeinuse() > 0 ? response.dbsizeinuse() : response.dbsize();
  }

  Result<std::unique_ptr<WatchStream>> watch(std::string_view start, std::string_view end, Revision after,
                                             std::stop_token stop) override {
    wire::WatchRequest request;
    wire::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(wire_key(start));
    create.set_range_end(wire_key(end));
    if (after > 0) create.set_start_revision(after + 1);
    create.set_progress_notify(true);
    create.set_fragment(true);
    Status last;
    const std::size_t first = current_;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const std::size_t index = (first + i) % members_.size();
      for (const bool again : {false, true}) {
        auto stream = std::make_unique<GrpcWatch>(members_[index], token(), stop);
        last = stream->start(request, options_.timeout);
        if (last.ok()) return std::unique_ptr<WatchStream>(std::move(stream));
        const bool stale_token = last.is(Reason::kForbidden) && !options_.username.empty() && !again;
        if (!stale_token || !authenticate(*members_[index]).ok()) break;
      }
      if (last.is(Reason::kExpired) || last.is(Reason::kForbidden) || stop.stop_requested()) return last;
    }
    return last;
  }

 private:
  static void expect_revision(wire::TxnRequest& request, std::string_view key, Revision expected) {
    wire::Compare& compare = *request.add_compare();
    compare.set_target(wire::Compare::MOD);
    compare.set_key(std::string(key));
    compare.set_mod_revision(expected);
    wire::RangeRequest& actual = *request.add_failure()->mutable_request_range();
    actual.set_key(std::string(key));
    actual.set_keys_only(true);
  }

  Result<wire::TxnResponse> txn(const wire::TxnRequest& request, Effect effect) {
    return call<wire::TxnResponse>(
        effect, [&](Link& link, auto* context, auto* out) { return link.kv->Txn(context, request, out); });
  }

  Result<Revision> transact(const wire::TxnRequest& request, std::string_view key, Revision expected) {
    TRY_ASSIGN(const wire::TxnResponse response, txn(request, Effect::kWrites));
    if (response.succeeded()) return response.header().revision();
    const wire::RangeResponse& found = response.responses(0).response_range();
    return conflict(key, expected, found.kvs().empty() ? 0 : found.kvs(0).mod_revision());
  }

  Result<RangeResult> read_pages(std::string_view start, std::string_view end, const RangeOptions& options) {
    wire::RangeRequest request;
    request.set_key(wire_key(start));
    request.set_range_end(wire_key(end));
    request.set_revision(options.revision);
    request.set_count_only(options.count_only);
    request.set_keys_only(options.keys_only);
    RangeResult result;
    int64_t page = options.keys_only ? kLongestPage : kSmallPage;
    for (;;) {
      const int64_t left = options.limit > 0 ? options.limit - static_cast<int64_t>(result.entries.size()) : page;
      request.set_limit(options.count_only ? 0 : std::min(page, left));
      auto answer = call<wire::RangeResponse>(
          Effect::kReads, [&](Link& link, auto* context, auto* out) { return link.kv->Range(context, request, out); });
      // Large values after small ones can make a page too slow or too large for etcd.
      const bool too_much =
          answer.status().is(Reason::kServiceUnavailable) || answer.status().is(Reason::kRequestEntityTooLarge);
      if (too_much && !options.keys_only && request.limit() > kSmallPage) {
        page = kSmallPage;
        continue;
      }
      TRY_ASSIGN(auto response, std::move(answer));
      if (result.revision == 0) {
        result.revision = response.header().revision();
        result.count = response.count();
        if (options.revision == 0) request.set_revision(result.revision);
      }
      std::size_t bytes = 0;
      for (wire::KeyValue& entry : *response.mutable_kvs()) {
        bytes += entry.key().size() + entry.value().size();
        result.entries.push_back(from_wire(entry, !options.keys_only));
      }
      const bool complete = options.limit > 0 && static_cast<int64_t>(result.entries.size()) >= options.limit;
      if (!response.more() || response.kvs().empty() || complete) return result;
      request.set_key(result.entries.back().key + '\0');
      const std::size_t average = std::max<std::size_t>(bytes / static_cast<std::size_t>(response.kvs_size()), 1);
      page = std::clamp<int64_t>(static_cast<int64_t>(kRangePageBytes / average), 1,
                                 std::min(page * kPageGrowth, kLongestPage));
    }
  }

  std::string token() {
    const std::lock_guard lock(token_mutex_);
    return token_;
  }

  Status authenticate(Member& member) {
    wire::AuthenticateRequest request;
    request.set_name(options_.username);
    request.set_password(options_.password);
    wire::AuthenticateResponse response;
    grpc::ClientContext context;
    const std::stop_callback cancel(cut_off(), [&] { context.TryCancel(); });
    context.set_deadline(deadline_after(options_.timeout));
    TRY_ASSIGN(const std::shared_ptr<Link> link, member.link());
    const grpc::Status status = link->auth->Authenticate(&context, request, &response);
    if (!status.ok()) return interpret(status, Effect::kReads, member).status;
    const std::lock_guard lock(token_mutex_);
    token_ = response.token();
    return {};
  }

  /// Asks the members in turn: `invoke(link, context, response)`.
  template <typename Response, typename Invoke>
  Result<Response> call(Effect effect, Invoke invoke) {
    Status last;
    const std::size_t first = current_;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const std::size_t index = (first + i) % members_.size();
      Member& member = *members_[index];
      for (bool authenticated = false;;) {
        if (is_cut_off()) return Status::unavailable(kCutOffMessage);
        const auto link = member.link();
        if (!link.ok()) {
          last = link.status();
          break;
        }
        grpc::ClientContext context;
        const std::stop_callback cancel(cut_off(), [&] { context.TryCancel(); });
        // Reading is safe to try elsewhere soon: a member that was cut off says nothing.
        const bool may_go_on = effect == Effect::kReads && i + 1 < members_.size();
        context.set_deadline(deadline_after(may_go_on ? std::min(kReadPatience, options_.timeout) : options_.timeout));
        context.AddMetadata("hasleader", "true");  // without one the member refuses at once
        if (const std::string token = this->token(); !token.empty()) context.AddMetadata("token", token);
        Response response;
        const grpc::Status status = invoke(**link, &context, &response);
        if (status.ok()) {
          current_ = index;
          member.succeeded();
          return response;
        }
        if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) member.retire(*link);
        const bool wants_token = status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
                                 has_text(status, "user name is empty") || has_text(status, "permission denied");
        if (wants_token && !options_.username.empty() && !authenticated) {
          authenticated = true;
          if (last = authenticate(member); last.ok()) continue;
          break;
        }
        const Failure failure = was_sent(status) ? interpret(status, effect, member)
                                                 : Failure{member.failed(*link, status.error_message()), true};
        if (!failure.ask_another) {
          // The next request begins with another member, in case this one hangs.
          if (failure.status.is(Reason::kTimeout)) current_ = (index + 1) % members_.size();
          return failure.status;
        }
        last = failure.status;
        break;
      }
    }
    return last;
  }

  const ClientOptions options_;
  const std::vector<std::shared_ptr<Member>> members_;
  std::atomic<std::size_t> current_ = 0;  ///< The member that answered last.
  std::mutex token_mutex_;
  std::string token_;
};

/// gRPC's name for an endpoint, and whether it speaks TLS. etcd's own client takes addresses without a scheme, too.
struct Target {
  std::string name;
  bool tls = false;
};

Result<Target> parse_endpoint(std::string_view url, bool has_certificates) {
  const auto bad = [&] {
    return Status::bad_request(
        fmt::format("\"{}\" is not the URL of an etcd endpoint (example: https://10.0.0.1:2379)", url));
  };
  Target target{.tls = has_certificates};
  std::string_view rest = url;
  if (const std::size_t scheme = url.find("://"); scheme != std::string_view::npos) {
    const std::string_view name = url.substr(0, scheme);
    rest = url.substr(scheme + 3);
    if (name == "unix") return Target{fmt::format("unix:{}", rest)};
    if (name != "http" && name != "https") return bad();
    target.tls = name == "https";
  }
  while (rest.ends_with('/')) rest.remove_suffix(1);
  const std::size_t colon = rest.rfind(':');
  const bool has_port = colon != std::string_view::npos && colon + 1 < rest.size() &&
                        rest.substr(colon + 1).find_first_not_of("0123456789") == std::string_view::npos;
  if (!has_port || colon == 0 || rest.contains('/')) return bad();
  target.name = fmt::format("dns:///{}", rest);
  return target;
}

}  // namespace

Result<std::shared_ptr<Client>> connect(ClientOptions options) {
  if (options.endpoints.empty()) return Status::bad_request("there is no etcd endpoint");
  TRY_ASSIGN(std::shared_ptr<TlsFiles> files, TlsFiles::load(options));
  const bool has_certificates = !options.ca_file.empty() || !options.certificate_file.empty();
  std::vector<std::shared_ptr<Member>> members;
  for (std::string& url : options.endpoints) {
    TRY_ASSIGN(Target target, parse_endpoint(url, has_certificates));
    if (!url.contains("://")) url.insert(0, target.tls ? "https://" : "http://");
    while (url.ends_with('/')) url.pop_back();
    members.push_back(std::make_shared<Member>(url, std::move(target.name), target.tls ? files : nullptr));
  }
  gpr_set_log_function(forward_log);
  return std::shared_ptr<Client>(std::make_shared<GrpcClient>(std::move(options), std::move(members)));
}

}  // namespace trireme::store::etcd
