#include "apiserver/server/impersonation.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/status_convert.h"
#include "api/validation/meta.h"
#include "base/text.h"

namespace trireme::apiserver {
namespace {

constexpr std::string_view kUnconstrained = "impersonate";
constexpr std::string_view kAsAssociatedNode = "impersonate:associated-node";
constexpr std::string_view kAsArbitraryNode = "impersonate:arbitrary-node";
constexpr std::string_view kAsServiceAccount = "impersonate:serviceaccount";
constexpr std::string_view kAsUserInfo = "impersonate:user-info";

/// A user name as the resource by which it is authorized.
struct NamedUser {
  std::string_view resource = "users";
  std::string_view ns = {};
  std::string_view name;

  static NamedUser of(std::string_view user, bool knows_nodes) {
    const std::vector<std::string_view> parts = split(user, ':');
    if (parts.size() < 3 || parts[0] != "system" || !api::check_dns1123_subdomain(parts.back()).empty())
      return {.name = user};
    if (parts.size() == 3 && parts[1] == "node" && knows_nodes) return {"nodes", "", parts[2]};
    const bool account =
        parts.size() == 4 && parts[1] == "serviceaccount" && api::check_dns1123_label(parts[2]).empty();
    return account ? NamedUser{"serviceaccounts", parts[2], parts[3]} : NamedUser{.name = user};
  }
};

/// Why no constrained mode allows these groups or extras; empty if the authorizer decides.
std::string never_allowed(const authn::UserInfo& wanted) {
  if (wanted.in_group("")) return "impersonating the empty string group is not allowed";
  if (wanted.in_group(authn::kMastersGroup)) return "impersonating the system:masters group is not allowed";
  for (const auto& [key, values] : wanted.extra) {
    api::validation::ErrorList errors;
    api::validation::check_domain_prefixed_path(key, SIZE_MAX, {}, errors);
    if (!errors.empty()) return "impersonating an invalid key in extra is not allowed: " + api::go_quote(key);
    if (key != lowered(key)) return "impersonating a non-lowercase key in extra is not allowed: " + api::go_quote(key);
    if (std::ranges::count(values, "") > 0) return "impersonating the empty string value in extra is not allowed";
  }
  return "";
}

/// Authorizes each part of the identity by `verb`.
Result<authn::UserInfo> assume(authz::Authorizer& authorizer, const authn::UserInfo& requester, std::string_view verb,
                               authn::UserInfo wanted) {
  constexpr std::string_view kAuthentication = "authentication.k8s.io";
  const bool constrained = verb != kUnconstrained;
  const std::string_view group = constrained ? kAuthentication : "";
  authz::Attributes needed{.user = requester, .verb = std::string(verb), .version = "v1", .is_resource = true};
  const auto require = [&](std::string_view of_group, const NamedUser& part, std::string_view subresource = {}) {
    needed.group = of_group;
    needed.resource = part.resource;
    needed.subresource = subresource;
    needed.namespace_ = part.ns;
    needed.name = part.name;
    return authz::require(authorizer, needed);
  };
  NamedUser user = NamedUser::of(wanted.name, /*knows_nodes=*/constrained);
  if (verb == kAsAssociatedNode) user.name = "*";
  TRY(require(group, user));
  if (const std::string why = constrained ? never_allowed(wanted) : ""; !why.empty())
    return authz::forbidden(needed, why);
  if (!wanted.uid.empty()) TRY(require(kAuthentication, {"uids", "", wanted.uid}));
  for (const std::string& each : wanted.groups) TRY(require(group, {"groups", "", each}));
  for (const auto& [key, values] : wanted.extra) {
    for (const std::string& value : values) TRY(require(kAuthentication, {"userextras", "", value}, key));
  }
  if (user.resource == "nodes") wanted.groups = {"system:nodes"};
  if (user.resource == "serviceaccounts" && wanted.groups.empty()) {
    wanted.groups = {"system:serviceaccounts", fmt::format("system:serviceaccounts:{}", user.ns)};
  }
  authn::add_authenticated_group(wanted);
  if (wanted.name == authn::kAnonymous && !wanted.in_group(authn::kUnauthenticatedGroup))
    wanted.groups.emplace_back(authn::kUnauthenticatedGroup);
  if (constrained) wanted.impersonation_constraint = verb;
  return wanted;
}

/// The verbs of the constrained modes that cover `wanted`, in the order in which they are tried.
std::vector<std::string_view> modes_for(const authn::UserInfo& wanted, const authn::UserInfo& requester) {
  const NamedUser user = NamedUser::of(wanted.name, /*knows_nodes=*/true);
  if (user.resource == "users") return {kAsUserInfo};
  if (!wanted.uid.empty() || !wanted.groups.empty() || !wanted.extra.empty()) return {};
  if (user.resource == "serviceaccounts") return {kAsServiceAccount};
  if (user.name == authn::associated_node(requester)) return {kAsAssociatedNode, kAsArbitraryNode};
  return {kAsArbitraryNode};
}

}  // namespace

Result<std::optional<authn::UserInfo>> requested_identity(const net::Headers& headers) {
  constexpr std::string_view kExtra = "impersonate-extra-";
  authn::UserInfo wanted;
  wanted.name = headers.get("Impersonate-User");
  wanted.uid = headers.get("Impersonate-Uid");
  for (const std::string_view group : headers.all("Impersonate-Group")) wanted.groups.emplace_back(group);
  for (const auto& [header, value] : headers) {
    if (header.size() < kExtra.size() || !same_ignoring_case(std::string_view(header).substr(0, kExtra.size()), kExtra))
      continue;
    TRY_ASSIGN(const std::string key, net::percent_decode(lowered(header).substr(kExtra.size())));
    wanted.extra[key].push_back(value);
  }
  if (!wanted.name.empty()) return std::optional(std::move(wanted));
  if (wanted.groups.empty() && wanted.extra.empty() && !headers.has("Impersonate-Uid"))
    return std::optional<authn::UserInfo>();
  return Status::bad_request("requested groups, uid or extra without impersonating a user");
}

Result<authn::UserInfo> impersonate(authz::Authorizer& authorizer, const authz::Attributes& request,
                                    const authn::UserInfo& wanted, bool constrained) {
  // The verb `impersonate` comes first, because the constrained modes can give the identity other groups.
  auto unconstrained = assume(authorizer, request.user, kUnconstrained, wanted);
  if (unconstrained.ok() || !constrained) return unconstrained;
  Status refusal;
  for (const std::string_view mode : modes_for(wanted, request.user)) {
    authz::Attributes action = request;
    action.verb = fmt::format("impersonate-on{}:{}", mode.substr(kUnconstrained.size()), request.verb);
    if (!authorizer.authorize(action).allowed()) continue;
    auto assumed = assume(authorizer, request.user, mode, wanted);
    if (assumed.ok()) return assumed;
    if (refusal.ok()) refusal = assumed.status();
  }
  return refusal.ok() ? unconstrained : refusal;
}

}  // namespace trireme::apiserver
