#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/defaults/defaults.h"
#include "api/status_convert.h"
#include "api/types/authenticationv1.h"
#include "api/types/corev1.h"
#include "api/validation/field.h"
#include "apiserver/authn/service_account.h"
#include "apiserver/discovery/subresources.h"
#include "apiserver/http/body.h"
#include "apiserver/registry/registry.h"
#include "base/text.h"

namespace trireme::apiserver {

namespace {

/// Every verb a subresource's path could be asked for, as discovery names them.
std::string_view discovery_verb(std::string_view verb) { return verb == "deletecollection" ? "delete" : verb; }

template <typename Options>
Options stream_options(const Query& query) {
  Options options;
  options.stdin = query.flag("stdin");
  options.stdout = query.flag("stdout");
  options.stderr = query.flag("stderr");
  options.tty = query.flag("tty");
  options.container = query.get("container");
  return options;
}

template <typename Options>
api::Object proxy_options(const RequestInfo& info) {
  Options options;
  options.path = fmt::format("/{}", join_texts(std::span(info.parts).subspan(3), "/"));
  return api::Object::of(std::move(options));
}

Result<api::Object> port_forward_options(const Query& query) {
  api::corev1::PodPortForwardOptions options;
  for (const std::string& list : query.all("ports")) {
    for (const std::string_view text : split_list(list)) {
      uint16_t port = 0;
      const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
      if (error != std::errc() || end != text.data() + text.size()) {
        return Status::bad_request(fmt::format("cannot convert to []int32: {} is not a port", api::go_quote(text)));
      }
      options.ports.push_back(port);
    }
  }
  return api::Object::of(std::move(options));
}

/// What admission sees of a request that connects to a pod, a service or a node; null for other requests.
Result<api::Object> connection_options(const RequestContext& context) {
  namespace corev1 = api::corev1;
  const RequestInfo& info = context.info;
  if (info.subresource == "attach") return api::Object::of(stream_options<corev1::PodAttachOptions>(context.query));
  if (info.subresource == "exec") {
    auto options = stream_options<corev1::PodExecOptions>(context.query);
    options.command = context.query.all("command");
    return api::Object::of(std::move(options));
  }
  if (info.subresource == "portforward") return port_forward_options(context.query);
  if (info.subresource != "proxy") return api::Object();
  if (info.resource == "pods") return proxy_options<corev1::PodProxyOptions>(info);
  return info.resource == "nodes" ? proxy_options<corev1::NodeProxyOptions>(info)
                                  : proxy_options<corev1::ServiceProxyOptions>(info);
}

Status not_yet(const RequestInfo& info) {
  return Status(Reason::kMethodNotAllowed,
                fmt::format("the server does not support {}/{} yet", info.resource, info.subresource))
      .with_code(501);
}

}  // namespace

void Registry::serve_subresource(const Context& context, const api::ResourceInfo& resource) {
  const RequestInfo& info = context->info;
  const std::string& name = info.subresource;
  auto known = subresources_of(resource);
  auto found = std::find_if(known.begin(), known.end(), [&](const Subresource& each) { return each.name == name; });
  if (found == known.end()) return context->fail(no_such_resource());
  bool deep = info.parts.size() > 3;
  if (deep && name != "proxy") return context->fail(no_such_resource());
  Result<api::Object> options = connection_options(*context);
  if (!options.ok()) return context->fail(options.status());
  if (*options) {
    const auto request = write_request(context, resource);
    const Status admitted = request.ok() ? writer_->admit_connection(*request, std::move(*options)) : request.status();
    if (!admitted.ok()) return context->fail(admitted);
  }
  if (name == "proxy") return streaming_.proxy(context, resource);  // takes every method there is
  std::string_view verb = discovery_verb(info.verb);
  if (std::find(found->verbs.begin(), found->verbs.end(), verb) == found->verbs.end()) {
    return context->fail(method_not_allowed());
  }
  if (name == "scale") return scale(context, resource);
  if (name == "binding") return bind(context);
  if (name == "eviction") return evict(context);
  if (name == "token") return issue_token(context);
  if (name == "log") return streaming_.log(context);
  if (name == "exec" || name == "attach") return streaming_.run(context);
  if (name == "portforward") return streaming_.port_forward(context);
  bool own_kind = found->kind == resource.kind && found->group == resource.group;
  if (!own_kind) return context->fail(not_yet(info));
  if (verb == "get") return reader_.get(*context, resource);
  if (verb == "update") return update(context, resource);
  if (verb == "patch") return patch(context, resource);
  context->fail(method_not_allowed());
}

namespace {

constexpr int64_t kMinTokenSeconds = 600;
constexpr int64_t kMaxTokenSeconds = int64_t{1} << 32;
constexpr int64_t kExtendedTokenSeconds = int64_t{365} * 24 * 3600;

}  // namespace

void Registry::issue_token(const Context& context) {
  using api::authenticationv1::TokenRequest;
  if (!options_.token_issuer) return context->fail(not_yet(context->info));
  auto run = [&]() -> Result<TokenRequest> {
    TRY_ASSIGN(api::Object body,
               decode_body(*context, context->exchange()->take_body(), api::type_info<TokenRequest>()));
    TRY_ASSIGN(WriteRequest admitted, write_request(context, api::resource_of<api::corev1::ServiceAccount>()));
    TRY(writer_->admit_body(admitted, body));
    TokenRequest request = std::move(*body.as<TokenRequest>());
    const std::string& ns = context->info.ns;
    TRY_ASSIGN(auto account, options_.caches->get<api::corev1::ServiceAccount>(ns, context->info.name));
    if (!request.metadata.uid.empty() && request.metadata.uid != account->metadata.uid) {
      return api::conflict(
          {"authentication.k8s.io", "TokenRequest"}, context->info.name,
          fmt::format("the UID in the token request ({}) does not match the UID of the service account ({})",
                      request.metadata.uid, account->metadata.uid));
    }
    int64_t seconds = request.spec.expiration_seconds.value_or(3600);
    if (seconds < kMinTokenSeconds || seconds > kMaxTokenSeconds) {
      api::validation::ErrorList errors;
      errors.invalid(api::validation::Path("spec.expirationSeconds"), seconds,
                     seconds < kMinTokenSeconds ? "may not specify a duration less than 10 minutes"
                                                : "may not specify a duration larger than 2^32 seconds");
      return api::invalid("authentication.k8s.io", "TokenRequest", "", errors.take());
    }
    const int64_t longest = std::chrono::duration_cast<std::chrono::seconds>(options_.max_token_lifetime).count();
    if (longest > 0 && seconds > longest) {
      context->warnings.add(
          fmt::format("requested expiration of {} seconds shortened to {} seconds", seconds, longest));
      seconds = longest;
    }
    authn::TokenParameters parameters{.ns = ns,
                                      .service_account = account->metadata.name,
                                      .service_account_uid = account->metadata.uid,
                                      .audiences = request.spec.audiences,
                                      .expiration_seconds = seconds};
    if (request.spec.bound_object_ref) {
      const auto& bound = *request.spec.bound_object_ref;
      std::string uid;
      if (bound.kind == "Pod" && bound.api_version == "v1") {
        TRY_ASSIGN(auto pod, options_.caches->get<api::corev1::Pod>(ns, bound.name));
        if (pod->spec.service_account_name != account->metadata.name) {
          return Status::bad_request(
              fmt::format("cannot bind token for serviceaccount \"{}\" to pod running with different serviceaccount "
                          "name.",
                          account->metadata.name));
        }
        uid = pod->metadata.uid;
        parameters.node_name = pod->spec.node_name;
        if (auto node = options_.caches->get<api::corev1::Node>("", pod->spec.node_name); node.ok()) {
          parameters.node_uid = (*node)->metadata.uid;
        }
      } else if (bound.kind == "Secret" && bound.api_version == "v1") {
        TRY_ASSIGN(auto secret, options_.caches->get<api::corev1::Secret>(ns, bound.name));
        uid = secret->metadata.uid;
      } else if (bound.kind == "Node" && bound.api_version == "v1") {
        TRY_ASSIGN(auto node, options_.caches->get<api::corev1::Node>("", bound.name));
        uid = node->metadata.uid;
      } else {
        const char* core = bound.api_version.contains('/') ? "" : "/";  // The group's name is empty.
        return Status::bad_request(
            fmt::format("cannot bind token to object of type {}{}, Kind={}", core, bound.api_version, bound.kind));
      }
      if (!bound.uid.empty() && bound.uid != uid) {
        return api::conflict({"", "serviceaccounts"}, context->info.name,
                             fmt::format("the UID in the bound object reference ({}) does not match the UID in record. "
                                         "The object might have been deleted and then recreated",
                                         bound.uid));
      }
      parameters.bound_kind = bound.kind;
      parameters.bound_name = bound.name;
      parameters.bound_uid = uid;
      // Many programs read their pod's token once and never again. As upstream, the kubelet is told to renew it within
      // the hour, and the old one stays good as long as the pod is there, up to a year.
      if (options_.extend_pod_tokens && bound.kind == "Pod" && seconds == authn::kPodTokenSeconds &&
          request.spec.audiences.empty()) {
        parameters.expiration_seconds = kExtendedTokenSeconds;
        parameters.warn_after_seconds = seconds;
      }
    }
    TRY_ASSIGN(authn::IssuedToken issued, options_.token_issuer->issue(parameters));
    request.metadata.name = account->metadata.name;
    request.metadata.namespace_ = ns;
    request.metadata.uid = account->metadata.uid;
    request.metadata.creation_timestamp = api::Time(clock_->now());
    request.spec.audiences = issued.audiences;
    request.spec.expiration_seconds = seconds;
    request.status.token = std::move(issued.token);
    request.status.expiration_timestamp =
        api::Time(issued.expiration - Seconds(parameters.expiration_seconds - seconds));
    return request;
  };
  auto issued = run();
  if (!issued.ok()) return context->fail(issued.status());
  context->respond_kind(201, *issued);
}

}  // namespace trireme::apiserver
