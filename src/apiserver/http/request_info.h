#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apiserver/authn/authn.h"
#include "apiserver/authz/authz.h"
#include "base/result.h"
#include "net/query.h"

namespace trireme::apiserver {

using net::Query;

/// What a URL and method ask for. Forms: /api/v1/…, /apis/GROUP/VERSION/…, with namespaces/NS, a name, a subresource,
/// and the older /api/v1/watch/… prefix; anything else is a path without a resource.
struct RequestInfo {
  bool is_resource = false;
  std::string path;  ///< Decoded.
  std::string verb;  ///< get list watch create update patch delete deletecollection, or the HTTP method in lower case
  std::string api_prefix;  ///< "api" or "apis"
  std::string group;
  std::string version;
  std::string ns;
  std::string resource;
  std::string subresource;
  std::string name;
  std::string field_selector;      ///< Of a collection, as given.
  std::string label_selector;      ///< Likewise.
  std::vector<std::string> parts;  ///< From the resource on.
  bool watch_path = false;         ///< The /watch/ form.
};

/// BadRequest when the path's escapes are malformed.
Result<RequestInfo> parse_request_info(std::string_view method, std::string_view path, const Query& query);

/// Whether a kubelet, a pod or a service answers, in a form and for a time of its own: logs, attach, exec, port
/// forwarding and proxies.
bool is_answered_elsewhere(const RequestInfo& info);

authz::Attributes attributes_of(const RequestInfo& info, const authn::UserInfo& user);

}  // namespace trireme::apiserver
