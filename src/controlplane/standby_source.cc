#include "controlplane/standby_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "controlplane/handover.h"
#include "controlplane/routes.h"
#include "join/control_plane.h"
#include "join/discovery.h"
#include "linux/file.h"

namespace trireme::controlplane {
namespace {

constexpr size_t kLongestUrl = 300;

}  // namespace

StandbySource::StandbySource(config::DataFolder folder, backup::OpenState open,
                             std::function<Status(const std::string& url)> announce, std::shared_ptr<Clock> clock)
    : folder_(std::move(folder)), open_(std::move(open)), announce_(std::move(announce)), clock_(std::move(clock)) {}

void StandbySource::handle(apiserver::Call call) { respond(call, answer(call)); }

Result<net::Response> StandbySource::answer(const apiserver::Call& call) {
  TRY(check_may_have_keys(call.user));
  const net::Request& request = call.exchange->request();
  if (request.method != "POST") return Status(Reason::kMethodNotAllowed, "a standby posts its URL");
  const std::string& url = request.body;
  if (url.size() > kLongestUrl || url.find_first_of(", \n") != url.npos || join::server_url(url).value_or("") != url) {
    return Status::bad_request("the body is not a standby's URL (example: https://192.0.2.2:6443)");
  }
  const std::lock_guard lock(mutex_);
  TRY(announce_(url));
  TRY(remember(url));

  // The digest is read before the backup, so a write between the two only causes one more copy.
  TRY_ASSIGN(const auto before, open_());
  TRY_ASSIGN(std::string version, backup::digest_of(*before));
  for (const std::string& name : join::shared_files()) {
    version += linux::read_file(folder_.pki_folder() + "/" + name).value_or("");
  }
  const std::string tag = fmt::format("\"{:016x}\"", fnv1a_64(version));
  net::Response response;
  response.headers = {{"Content-Type", "application/gzip"}, {"Cache-Control", "no-store"}, {"ETag", tag}};
  if (request.headers.get("If-None-Match") == tag) {
    response.status = 304;
    return response;
  }
  const std::string file = folder_.data_dir + "/for-standby.backup";
  TRY_ASSIGN(const auto state, open_());
  TRY(backup::write_backup(file, *state, folder_, *clock_).status());
  auto copy = linux::read_file(file, join::kMaxStandbyCopyBytes);
  TRY(linux::remove_tree(file));
  TRY_ASSIGN(response.body, std::move(copy));
  response.status = 200;
  return response;
}

Status StandbySource::remember(const std::string& url) {
  const std::string known = linux::read_file(standbys_file()).value_or("");
  if (std::ranges::count(split(known, '\n'), url) > 0) return {};
  log::info("A standby receives copies of the cluster's state and keys", {{"standby", url}});
  return linux::replace_file(standbys_file(), known + url + "\n");
}

Status StandbySource::check_not_replaced() const {
  const std::string known = linux::read_file(standbys_file()).value_or("");
  for (const std::string_view url : split(known, '\n')) {
    if (url.empty()) continue;
    TRY_ASSIGN(const std::string authority, linux::read_file(folder_.pki_folder() + "/ca.crt"));
    if (!join::is_api_server(std::string(url), authority)) continue;
    return Status(Reason::kConflict,
                  fmt::format("the standby {} was promoted and serves this cluster, so the state in {} is out of date. "
                              "`trireme backup FILE` saves it; after `trireme reset` this machine can join again",
                              url, folder_.data_dir));
  }
  return {};
}

}  // namespace trireme::controlplane
