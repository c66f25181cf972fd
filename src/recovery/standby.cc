#include "recovery/standby.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "api/value.h"
#include "backup/backup.h"
#include "backup/changes.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "join/control_plane.h"
#include "linux/file.h"
#include "pki/pki.h"

namespace trireme::recovery {
namespace {

/// A whole copy makes a promotion independent of the changes, and an earlier release knows nothing else. This rate of
/// them, 256 MB a day, does not wear out a memory card.
constexpr int64_t kCopyBytesPerSecond = 3000;
constexpr std::string_view kChangesPrefix = "changes-";

/// The name ties the changes to their copy, so that a power cut cannot pair them with another.
std::string changes_file(const std::string& folder, const backup::BackupInfo& copy) {
  return fmt::format("{}/{}{}", folder, kChangesPrefix, copy.revision);
}

std::string copy_file(const std::string& folder) { return folder + "/state.backup"; }

/// The URL of `server` with another host.
std::string with_host(const std::string& server, const std::string& address) {
  const std::string port = server.substr(server.rfind(':'));
  return !address.contains(':') ? "https://" + address + port : "https://[" + address + "]" + port;
}

Status refusal_of(const net::Response& response) {
  if (response.status == 401 || response.status == 403) {
    return Status(Reason::kForbidden,
                  "the server gives no copy to this machine: `trireme token create --standby --print-join-command` on "
                  "the server prints a command that works");
  }
  const auto status = api::parse_value(response.body);
  const api::Value* message = status.ok() ? status->find("message") : nullptr;
  return Status::unavailable(
      fmt::format("the server answers {}: {}", response.status, message ? message->string_or_empty() : "no reason"));
}

/// The body may take any time, as long as it does not pause for `idle_timeout`.
Result<net::Response> download(net::Transport& transport, const net::Request& request, Duration idle_timeout,
                               const std::stop_token& stop) {
  TRY_ASSIGN(const auto stream, transport.open(request, stop));
  net::Response response;
  response.status = stream->status();
  response.headers = stream->headers();
  for (;;) {
    TRY_ASSIGN(const std::string part, stream->read(stop, idle_timeout));
    if (part.empty()) return response;
    if (response.body.size() + part.size() > join::kMaxStandbyCopyBytes)
      return Status::unavailable("the copy exceeds 1 GiB");
    response.body += part;
  }
}

}  // namespace

Result<std::unique_ptr<Standby>> Standby::start(StandbyOptions options, std::shared_ptr<Clock> clock) {
  if (options.interval < std::chrono::seconds(1)) return Status::bad_request("flag --standby-interval: at least 1s");
  TRY(linux::make_dirs(options.folder + "/pki", 0700));
  std::unique_ptr<Standby> standby(new Standby(std::move(options), std::move(clock)));
  if (!linux::exists(copy_file(standby->options_.folder))) TRY(standby->fetch({}));
  standby->thread_ = named_thread("standby", [raw = standby.get()](const std::stop_token& stop) { raw->run(stop); });
  return standby;
}

void Standby::run(const std::stop_token& stop) {
  bool failing = false;
  do {
    const Status fetched = fetch(stop);
    if (stop.stop_requested()) return;
    if (!fetched.ok() && !failing) {
      log::warning("The standby's copy is no longer updated; if the server is lost, run `trireme promote`",
                   {{"error", fetched}});
    }
    if (fetched.ok() && failing) log::info("The standby's copy is up to date again");
    failing = !fetched.ok();
    if (!failing) confirmed_at_ = clock_->monotonic();
  } while (clock_->sleep_for(options_.interval, stop));
}

Status Standby::check_current() const {
  constexpr Duration kMaxDelay = std::chrono::seconds(30);
  if (clock_->monotonic() - confirmed_at_.load() <= options_.interval + kMaxDelay) return {};
  return Status::unavailable("the copy of the cluster's state is no longer updated from " + options_.server());
}

/// A copy has the authority's key, so the standby issues its own client certificate, and follows rotations.
Status Standby::connect() {
  net::HttpTransportOptions http;
  http.base_url = options_.server();
  http.max_idle_connections = 0;  // A kept connection that has gone silent would cost the whole timeout.
  http.timeout = answer_timeout_;
  http.tls.ca_pem = options_.authority_pem;
  if (!offers_token_) {
    TRY_ASSIGN(pki::Pki pki, pki::Pki::open(options_.folder + "/pki", *clock_));
    TRY_ASSIGN(const net::CertifiedKey pair, pki.ensure({.name = "standby",
                                                         .common_name = "system:trireme-standby:" + options_.node_name,
                                                         .organizations = {std::string(join::kServerTokenGroup)}}));
    http.tls = {.ca_pem = pki.authority_pem(), .certificate_pem = pair.certificate_pem, .key_pem = pair.key_pem};
  }
  TRY_ASSIGN(transport_, net::http_transport(std::move(http)));
  return {};
}

Status Standby::fetch(const std::stop_token& stop) {
  const std::string file = copy_file(options_.folder);
  if (!linux::exists(file)) offers_token_ = true;
  if (!transport_) TRY(connect());
  net::Request request;
  request.method = "POST";
  request.target = join::kStandbyPath;
  request.body = with_host(options_.server(), options_.own_address);
  if (offers_token_) request.headers.set("Authorization", "Bearer " + options_.token);
  if (!tag_.empty() && !is_whole_copy_due()) request.headers.set("If-None-Match", tag_);
  request.headers.set("A-IM", join::kStandbyChanges);
  const Duration began = clock_->monotonic();
  const auto response = download(*transport_, request, options_.idle_timeout, stop);
  if (response.ok() && response->status == 304) {
    const std::string& newest = changes_bytes_ > 0 ? changes_file_ : file;
    return ::utimensat(AT_FDCWD, newest.c_str(), nullptr, 0) == 0 ? Status()
                                                                  : linux::errno_status("touch", newest, errno);
  }
  if (response.ok() && response->status == 226 && !tag_.empty()) {
    tag_.clear();  // After a failure, only a whole copy may follow.
    TRY(backup::append_changes(changes_file_, response->body));
    changes_bytes_ += response->body.size() + 1;
    tag_ = response->headers.get("ETag");
    return {};
  }
  // The server makes the whole copy before it answers, so a large state needs a longer timeout.
  answer_timeout_ = std::clamp(3 * (clock_->monotonic() - began), options_.idle_timeout, kMaxAnswerTimeout);
  transport_.reset();
  tag_.clear();
  const bool has_copy = response.ok() && response->status == 200;
  // After a restore with other keys, only the token of a new join works. Tokens expire, so the two take turns.
  offers_token_ = !has_copy && !offers_token_ && !options_.token.empty();
  TRY(response.status());
  if (!has_copy) return refusal_of(*response);
  TRY(keep(response->body));
  tag_ = response->headers.get("ETag");
  return {};
}

bool Standby::is_whole_copy_due() const {
  const auto affordable = static_cast<size_t>(
      std::chrono::floor<std::chrono::seconds>(clock_->monotonic() - backup_at_).count() * kCopyBytesPerSecond);
  return changes_bytes_ > 0 && (affordable >= backup_bytes_ || changes_bytes_ > 4 * backup_bytes_);
}

/// The previous copy stays until the new one was read to its end.
Status Standby::keep(const std::string& copy) {
  const std::string file = copy_file(options_.folder);
  const std::string unchecked = file + ".unchecked";
  TRY(linux::replace_file(unchecked, copy));
  std::vector<std::pair<std::string, std::string>> keys;
  backup::BackupVisitor visitor;
  visitor.certificate = [&](const std::string& name, std::string_view data) {
    if (std::ranges::count(join::shared_files(), name) > 0 && !name.starts_with("etcd/")) keys.emplace_back(name, data);
    return Status();
  };
  TRY_ASSIGN(const backup::BackupSummary summary, backup::read_backup(unchecked, visitor));
  if (std::ranges::count(keys, "ca.key", &std::pair<std::string, std::string>::first) == 0) {
    return Status::bad_request(
        "a standby needs the key of the cluster's certificate authority, which is kept elsewhere");
  }
  for (const auto& [name, data] : keys) {
    const std::string path = options_.folder + "/pki/" + name;
    TRY(linux::update_file(path, data));
  }
  TRY(linux::move_durably(unchecked, file));
  for (const std::string& name : linux::list_dir(options_.folder)) {
    if (name.starts_with(kChangesPrefix)) TRY(linux::remove_tree(options_.folder + "/" + name));
  }
  changes_file_ = changes_file(options_.folder, summary.info);
  changes_bytes_ = 0;
  backup_bytes_ = copy.size();
  backup_at_ = clock_->monotonic();
  return {};
}

std::string standby_copy(const config::DataFolder& data) { return copy_file(data.standby_folder()); }

Result<std::string> standby_changes(const config::DataFolder& data) {
  TRY_ASSIGN(const backup::BackupInfo copy, backup::read_backup_info(standby_copy(data)));
  return changes_file(data.standby_folder(), copy);
}

}  // namespace trireme::recovery
