#include "apiserver/authn/request_header.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace trireme::apiserver::authn {
namespace {

std::string first_value(const net::Headers& headers, const std::vector<std::string>& names) {
  const auto found = std::ranges::find_if(names, [&](const std::string& name) { return !headers.get(name).empty(); });
  return found == names.end() ? "" : std::string(headers.get(*found));
}

}  // namespace

void RequestHeaderAuthenticator::note_proxy(const std::string& address, const std::string& common_name) {
  const std::lock_guard lock(mutex_);
  proxies_.erase(address);
  if (!common_name.empty()) proxies_.emplace(address, common_name);
}

Result<std::optional<UserInfo>> RequestHeaderAuthenticator::authenticate(const net::Request& request) {
  {
    const std::lock_guard lock(mutex_);
    const auto proxy = proxies_.find(request.peer.address);
    if (proxy == proxies_.end()) return std::optional<UserInfo>();
    if (!options_.allowed_names.empty() && std::ranges::count(options_.allowed_names, proxy->second) == 0) {
      return Status::unauthorized(fmt::format("x509: subject with cn={} is not in the allowed list", proxy->second));
    }
  }
  UserInfo user{.name = first_value(request.headers, options_.username_headers),
                .uid = first_value(request.headers, options_.uid_headers)};
  if (user.name.empty()) return std::optional<UserInfo>();
  for (const std::string& header : options_.group_headers) {
    for (const std::string_view group : request.headers.all(header)) user.groups.emplace_back(group);
  }
  for (const auto& [header, value] : request.headers) {
    for (const std::string& prefix : options_.extra_prefixes) {
      if (!same_ignoring_case(std::string_view(header).substr(0, prefix.size()), prefix)) continue;
      const std::string key = lowered(header.substr(prefix.size()));
      user.extra[net::percent_decode(key).value_or(key)].push_back(value);
    }
  }
  return std::optional(std::move(user));
}

}  // namespace trireme::apiserver::authn
