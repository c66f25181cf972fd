#include "kubelet/server/access.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace trireme::kubelet {
namespace {

/// The subresources of the Node of which the caller needs one.
std::vector<std::string> subresources_for(const std::string& resource) {
  if (resource == "stats" || resource == "metrics" || resource == "checkpoint") return {resource};
  if (resource == "pods" || resource == "runningpods") return {"pods", "proxy"};
  if (resource == "healthz" || resource == "configz") return {resource, "proxy"};
  if (resource == "flagz") return {"configz", "proxy"};
  if (resource == "statusz") return {resource};
  if (resource == "logs") return {"log"};
  return {"proxy"};
}

}  // namespace

bool is_stream(std::string_view resource) {
  return resource == "exec" || resource == "attach" || resource == "portForward";
}

ServerAccess::ServerAccess(const KubeletOptions& options, const client::Client& client, std::shared_ptr<Clock> clock)
    : options_(options),
      reviews_(client, client, std::move(clock),
               {options.token_cache_ttl, options.authorized_cache_ttl, options.unauthorized_cache_ttl, {}}) {}

Status ServerAccess::check(const net::Request& request, const std::string& resource) {
  const auto& certificate = request.peer.certificate;
  if (certificate && std::ranges::count(options_.server_allowed_names, certificate->common_name) > 0) return {};
  if (!certificate && !options_.authentication_token_webhook) return Status::unauthorized("Unauthorized");
  TRY_ASSIGN(const auto user, reviews_.authenticate(request));
  if (user.name == "system:anonymous") return Status::unauthorized("Unauthorized");
  // A WebSocket opens with a GET, which must not let a client with the right to read run commands.
  const std::string verb = request.method == "GET" && !is_stream(resource) ? "get" : "create";
  const std::vector<std::string> subresources = subresources_for(resource);
  for (const std::string& subresource : subresources) {
    const Status allowed = reviews_.authorize_node(user, verb, options_.node_name, subresource);
    if (!allowed.is(Reason::kForbidden)) return allowed;
  }
  return {Reason::kForbidden, fmt::format("Forbidden (user={}, verb={}, resource=nodes, subresource(s)=[{}])",
                                          user.name, verb, join_texts(subresources, " "))};
}

}  // namespace trireme::kubelet
