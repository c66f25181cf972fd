// Kinds that are asked, not stored: who am I, may I, whose token is this.
// https://kubernetes.io/docs/reference/access-authn-authz/authorization/#checking-api-access

#include "api/defaults/defaults.h"
#include "api/status_convert.h"
#include "api/types/authenticationv1.h"
#include "api/types/authorizationv1.h"
#include "api/types/corev1.h"
#include "apiserver/authn/user_info.h"
#include "apiserver/http/body.h"
#include "apiserver/http/views.h"
#include "apiserver/registry/access_review.h"
#include "apiserver/registry/registry.h"
#include "apiserver/registry/writer.h"

namespace trireme::apiserver {

namespace {

namespace authorizationv1 = api::authorizationv1;
namespace authenticationv1 = api::authenticationv1;

template <typename Extra>
authn::UserInfo user_of(const std::string& name, const std::string& uid, const std::vector<std::string>& groups,
                        const Extra& extra) {
  authn::UserInfo user;
  user.name = name;
  user.uid = uid;
  user.groups = groups;
  for (const auto& [key, values] : extra) user.extra[key] = values;
  return user;
}

/// Asks for `user` what the review's spec says.
template <typename Review>
Status review_access(Review& review, AccessQuestion question, authn::UserInfo user, authz::Authorizer& authorizer) {
  question.metadata = &review.metadata;
  question.resource = review.spec.resource_attributes ? &*review.spec.resource_attributes : nullptr;
  question.path = review.spec.non_resource_attributes ? &*review.spec.non_resource_attributes : nullptr;
  TRY_ASSIGN(Asked asked, read_question(question));
  asked.attributes.user = std::move(user);
  authz::Decision decision = authorizer.authorize(asked.attributes);
  review.status.allowed = decision.allowed();
  review.status.denied = decision.verdict == authz::Decision::Verdict::kDeny;
  review.status.reason = std::move(decision.reason);
  review.status.evaluation_error = std::move(asked.evaluation_error);
  return {};
}

template <typename Review>
Status review_subject(Review& review, std::optional<std::string> ns, authz::Authorizer& authorizer) {
  const auto& spec = review.spec;
  AccessQuestion question{.has_subject = !spec.user.empty() || !spec.groups.empty(), .ns = std::move(ns)};
  return review_access(review, std::move(question), user_of(spec.user, spec.uid, spec.groups, spec.extra), authorizer);
}

void review_rules(authorizationv1::SelfSubjectRulesReview& review, const authn::UserInfo& user,
                  authz::Authorizer& authorizer) {
  authz::UserRules rules = authorizer.rules_for(user, review.spec.namespace_);
  // Upstream does not repeat the question here, unlike other reviews.
  review.metadata = {};
  review.spec = {};
  review.status = {};
  for (authz::ResourceRule& rule : rules.resources) {
    authorizationv1::ResourceRule wire;
    wire.verbs = std::move(rule.verbs);
    wire.api_groups = std::move(rule.groups);
    wire.resources = std::move(rule.resources);
    wire.resource_names = std::move(rule.names);
    review.status.resource_rules.push_back(std::move(wire));
  }
  for (authz::PathRule& rule : rules.paths) {
    authorizationv1::NonResourceRule wire;
    wire.verbs = std::move(rule.verbs);
    wire.non_resource_urls = std::move(rule.paths);
    review.status.non_resource_rules.push_back(std::move(wire));
  }
  review.status.incomplete = rules.incomplete;
  review.status.evaluation_error = std::move(rules.evaluation_error);
}

void review_token(authenticationv1::TokenReview& review, authn::Authenticator* authenticator) {
  review.status = {};  // The status that a client sends is no part of the answer.
  if (authenticator == nullptr) return;
  net::Request request;
  request.headers.add("Authorization", "Bearer " + review.spec.token);
  std::vector<std::string> audiences;
  auto user = authenticator->review(request, review.spec.audiences, audiences);
  if (!user.ok()) {
    review.status.error = user.status().message();
    return;
  }
  if (!user->has_value()) return;
  if (!review.spec.audiences.empty() && audiences.empty()) {
    review.status.error = "tokens of this kind are meant for the API server only";
    return;
  }
  review.status.authenticated = true;
  review.status.audiences = std::move(audiences);
  authn::add_authenticated_group(**user);
  review.status.user = authn::to_api(**user);
}

}  // namespace

void Registry::review(const Context& context, const api::ResourceInfo& resource) {
  if (resource.type == &api::type_info<api::corev1::Binding>()) return bind(context);
  authz::Authorizer& authorizer = *options_.authorizer;
  auto run = [&]() -> Result<api::Object> {
    TRY_ASSIGN(api::Object body, decode_body(*context, context->exchange()->take_body(), *resource.type));
    auto& metadata = body.metadata();
    TRY(settle_namespace(resource, context->info.ns, metadata));
    clear_system_fields(metadata);
    remove_duplicate_owners(metadata, /*admitted=*/false, &context->warnings);
    if (auto* self = body.as<authorizationv1::SelfSubjectAccessReview>()) {
      TRY(review_access(*self, {.names_subject = false}, context->user, authorizer));
    } else if (auto* subject = body.as<authorizationv1::SubjectAccessReview>()) {
      TRY(review_subject(*subject, std::nullopt, authorizer));
    } else if (auto* local = body.as<authorizationv1::LocalSubjectAccessReview>()) {
      TRY(review_subject(*local, context->info.ns, authorizer));
    } else if (auto* rules = body.as<authorizationv1::SelfSubjectRulesReview>()) {
      if (rules->spec.namespace_.empty()) return Status::bad_request("no namespace on request");
      review_rules(*rules, context->user, authorizer);
    } else if (auto* who = body.as<authenticationv1::SelfSubjectReview>()) {
      who->metadata = {};  // The answer is a new object.
      who->metadata.creation_timestamp = api::Time(clock_->now());
      who->status.user_info = authn::to_api(context->user);
    } else if (auto* token = body.as<authenticationv1::TokenReview>()) {
      if (token->spec.token.empty()) return Status::bad_request("token is required for TokenReview in authentication");
      review_token(*token, options_.authenticator.get());
    } else {
      return no_such_resource();
    }
    return body;
  };
  auto reviewed = run();
  if (!reviewed.ok()) return context->fail(reviewed.status());
  respond_fresh(*context, 201, *reviewed, *clock_);
}

}  // namespace trireme::apiserver
