#include "apiserver/http/request_info.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/selectors.h"
#include "base/text.h"
#include "net/http.h"

namespace trireme::apiserver {

namespace {

Result<std::vector<std::string>> split_path(std::string_view path) {
  std::vector<std::string> parts;
  parts.reserve(8);  // ordinary paths have fewer
  while (path.starts_with('/')) path.remove_prefix(1);
  while (path.ends_with('/')) path.remove_suffix(1);
  while (!path.empty()) {
    size_t slash = path.find('/');
    TRY_ASSIGN(std::string part, net::percent_decode(path.substr(0, slash)));
    parts.push_back(std::move(part));
    if (slash == std::string_view::npos) break;
    path.remove_prefix(slash + 1);
  }
  return parts;
}

std::string verb_of(std::string_view method) {
  if (method == "POST") return "create";
  if (method == "GET" || method == "HEAD") return "get";
  if (method == "PUT") return "update";
  if (method == "PATCH") return "patch";
  if (method == "DELETE") return "delete";
  return "";
}

}  // namespace

Result<RequestInfo> parse_request_info(std::string_view method, std::string_view path, const Query& query) {
  RequestInfo info;
  info.verb = lowered(method);
  TRY_ASSIGN(info.path, net::percent_decode(path));
  TRY_ASSIGN(std::vector<std::string> parts, split_path(path));

  if (parts.size() < 3 || (parts[0] != "api" && parts[0] != "apis")) return info;
  size_t next = 1;
  if (parts[0] == "apis") {
    if (parts.size() < 4) return info;
    info.group = parts[next++];
  }
  info.api_prefix = parts[0];
  info.is_resource = true;
  info.version = parts[next++];
  info.verb = verb_of(method);
  if (parts[next] == "watch" && next + 1 < parts.size()) {
    info.verb = "watch";
    info.watch_path = true;
    ++next;
  }

  if (parts[next] == "namespaces" && next + 1 < parts.size()) {
    info.ns = parts[next + 1];
    bool of_the_namespace = next + 2 >= parts.size() || parts[next + 2] == "status" || parts[next + 2] == "finalize";
    if (!of_the_namespace) next += 2;
  }
  parts.erase(parts.begin(), parts.begin() + static_cast<std::ptrdiff_t>(next));
  info.parts = std::move(parts);
  info.resource = info.parts[0];
  if (info.parts.size() > 1) info.name = info.parts[1];
  if (info.parts.size() > 2) info.subresource = info.parts[2];

  if (info.name.empty() && info.verb == "get") {
    info.verb = query.flag("watch") ? "watch" : "list";
  }
  if (info.name.empty() && info.verb == "delete") info.verb = "deletecollection";
  if (info.name.empty() && (info.verb == "list" || info.verb == "watch" || info.verb == "deletecollection")) {
    info.field_selector = query.get("fieldSelector");
    info.label_selector = query.get("labelSelector");
    // A list or watch that is narrowed to one name is authorized as that name.
    auto selector = api::FieldSelector::parse(info.field_selector);
    if (selector.ok() && info.verb != "deletecollection") {
      if (const std::string* name = selector->exact("metadata.name")) info.name = *name;
    }
  }
  return info;
}

bool is_answered_elsewhere(const RequestInfo& info) {
  constexpr std::array<std::string_view, 5> kSubresources = {"attach", "exec", "log", "portforward", "proxy"};
  return std::ranges::find(kSubresources, info.subresource) != kSubresources.end();
}

authz::Attributes attributes_of(const RequestInfo& info, const authn::UserInfo& user) {
  authz::Attributes attributes;
  attributes.user = user;
  attributes.verb = info.verb;
  attributes.group = info.group;
  attributes.version = info.version;
  attributes.resource = info.resource;
  attributes.subresource = info.subresource;
  attributes.namespace_ = info.ns;
  attributes.name = info.name;
  attributes.field_selector = info.field_selector;
  attributes.label_selector = info.label_selector;
  attributes.path = info.path;
  attributes.is_resource = info.is_resource;
  return attributes;
}

}  // namespace trireme::apiserver
