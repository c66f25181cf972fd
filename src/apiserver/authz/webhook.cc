#include "apiserver/authz/webhook.h"

#include "api/selectors.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/webhook/client.h"
#include "apiserver/webhook/remote.h"
#include "base/cut_off.h"
#include "base/log.h"

namespace trireme::apiserver::authz {
namespace {

api::Value requirement_value(const std::string& key, std::string_view operation,
                             const std::vector<std::string>& values) {
  api::Value requirement = api::Value::Map{{"key", key}, {"operator", operation}};
  if (!values.empty()) requirement["values"] = api::Value::Array(values.begin(), values.end());
  return requirement;
}

/// A requirement that cannot be expressed is left out, which makes the question wider, never narrower.
void add_selectors(const Attributes& attributes, api::Value& resource) {
  using Operator = api::SelectorOperator;
  const auto add = [&](const char* selector, api::Value requirement) {
    api::Value& requirements = resource[selector]["requirements"];
    if (!requirements.is_array()) requirements = api::Value::array();
    requirements.push_back(std::move(requirement));
  };
  if (const auto fields = api::FieldSelector::parse(attributes.field_selector); fields.ok()) {
    for (const api::FieldRequirement& each : fields->requirements()) {
      add("fieldSelector", requirement_value(each.field, each.equals ? "In" : "NotIn", {each.value}));
    }
  }
  const auto labels = api::LabelSelector::parse(attributes.label_selector);
  if (!labels.ok()) return;
  for (const api::LabelRequirement& each : labels->requirements()) {
    if (each.op == Operator::kGreaterThan || each.op == Operator::kLessThan) continue;
    const std::string_view operation = each.op == Operator::kExists                                     ? "Exists"
                                       : each.op == Operator::kDoesNotExist                             ? "DoesNotExist"
                                       : each.op == Operator::kNotEquals || each.op == Operator::kNotIn ? "NotIn"
                                                                                                        : "In";
    add("labelSelector", requirement_value(each.key, operation, each.values));
  }
}

/// A SubjectAccessReviewSpec of version v1, with its empty members, which conditions may then compare.
api::Value review_spec(const Attributes& attributes) {
  api::Value spec;
  spec["user"] = attributes.user.name;
  spec["uid"] = attributes.user.uid;
  spec["groups"] = api::Value::Array(attributes.user.groups.begin(), attributes.user.groups.end());
  spec["extra"] = api::Value::object();
  for (const auto& [key, values] : attributes.user.extra)
    spec["extra"][key] = api::Value::Array(values.begin(), values.end());
  if (!attributes.is_resource) {
    spec["nonResourceAttributes"] = api::Value::Map{{"path", attributes.path}, {"verb", attributes.verb}};
    return spec;
  }
  spec["resourceAttributes"] = api::Value::Map{{"namespace", attributes.namespace_},
                                               {"verb", attributes.verb},
                                               {"group", attributes.group},
                                               {"version", attributes.version},
                                               {"resource", attributes.resource},
                                               {"subresource", attributes.subresource},
                                               {"name", attributes.name}};
  add_selectors(attributes, spec["resourceAttributes"]);
  return spec;
}

/// As upstream sends it: a policy may take an empty namespace for one that is set.
api::Value without_empty_members(const api::Value& object) {
  api::Value kept = api::Value::object();
  for (const auto& [name, member] : object.as_object()) {
    if (member == api::Value("") || member == api::Value::object() || member == api::Value(api::Value::Array()))
      continue;
    kept[name] = name == "resourceAttributes" ? without_empty_members(member) : member;
  }
  return kept;
}

class WebhookAuthorizer final : public Authorizer {
 public:
  WebhookAuthorizer(WebhookSettings settings, webhook::Remote remote, std::shared_ptr<Clock> clock)
      : settings_(std::move(settings)), remote_(std::move(remote)), clock_(std::move(clock)) {}

  Decision authorize(const Attributes& attributes) override {
    auto decision = decide(review_spec(attributes));
    if (decision.ok()) return std::move(*decision);
    log::warning("The authorization webhook failed", {{"user", attributes.user.name}, {"error", decision.status()}});
    constexpr const char* kReason = "the authorization webhook failed";
    return settings_.denies_on_failure || is_cut_off() ? Decision::deny(kReason) : Decision::no_opinion(kReason);
  }

  UserRules rules_for(const authn::UserInfo&, std::string_view) override {
    return {.incomplete = true, .evaluation_error = "webhook authorizer does not support user rule resolution"};
  }

 private:
  Result<Decision> decide(api::Value spec) {
    Status failure;
    for (const cel::Setting& condition : settings_.conditions) {
      const cel::Outcome held = condition.evaluate(spec);
      if (held.ok() && *held == cel::Value(false)) return Decision::no_opinion();
      if (!held.ok()) failure = held.status();
    }
    TRY(failure);
    std::string digest = authn::token_digest(api::to_json(spec));
    if (auto known = answers_.find(digest, clock_->monotonic())) return std::move(*known);
    if (settings_.version == "v1beta1") {
      spec["group"] = std::move(spec["groups"]);
      spec.erase("groups");
    }
    const api::Value review = api::Value::Map{{"apiVersion", "authorization.k8s.io/" + settings_.version},
                                              {"kind", "SubjectAccessReview"},
                                              {"spec", without_empty_members(spec)}};
    TRY_ASSIGN(const api::Value answer, remote_.post_with_retries(review, *clock_));
    const auto says = [&](std::string_view name) {
      const api::Value* flag = answer.at_path({"status", name});
      return flag != nullptr && *flag == api::Value(true);
    };
    Decision decision = Decision::no_opinion(std::string(answer.text_at({"status", "reason"})));
    if (says("allowed")) decision.verdict = Decision::Verdict::kAllow;
    if (says("denied")) decision.verdict = Decision::Verdict::kDeny;
    const Duration ttl = decision.allowed() ? settings_.authorized_ttl : settings_.unauthorized_ttl;
    answers_.add(std::move(digest), decision, clock_->monotonic() + ttl);
    return decision;
  }

  const WebhookSettings settings_;
  const webhook::Remote remote_;
  const std::shared_ptr<Clock> clock_;
  webhook::AnswerCache<Decision> answers_;
};

void read_webhook(api::ConfigReader& reader, WebhookSettings& settings) {
  reader.read("timeout", settings.timeout);
  reader.read("authorizedTTL", settings.authorized_ttl);
  reader.read("unauthorizedTTL", settings.unauthorized_ttl);
  for (const auto& [name, ttl] : {std::pair("cacheAuthorizedRequests", &settings.authorized_ttl),
                                  {"cacheUnauthorizedRequests", &settings.unauthorized_ttl}}) {
    bool cached = true;
    reader.read(name, cached);
    if (!cached) *ttl = Duration::zero();
  }
  reader.read("subjectAccessReviewVersion", settings.version);
  reader.take("matchConditionSubjectAccessReviewVersion");  // v1 is the only one
  std::string policy;
  reader.read("failurePolicy", policy);
  if (policy != "Deny" && policy != "NoOpinion")
    reader.errors().invalid(reader.at("failurePolicy"), policy, "must be NoOpinion or Deny");
  settings.denies_on_failure = policy == "Deny";
  reader.object("connectionInfo", [&](api::ConfigReader& connection) {
    connection.take("type");
    connection.read("kubeConfigFile", settings.kubeconfig_file);
  });
  reader.objects("matchConditions", [&](api::ConfigReader& condition) {
    settings.conditions.push_back(cel::Setting::read(condition, "expression", "request"));
    if (settings.conditions.back().text().empty()) condition.errors().required(condition.at("expression"));
  });
}

}  // namespace

Result<std::shared_ptr<Authorizer>> webhook_authorizer(WebhookSettings settings, std::shared_ptr<Clock> clock) {
  if (settings.kubeconfig_file.empty()) return Status::bad_request("the authorizer Webhook needs a kubeconfig file");
  TRY_ASSIGN(webhook::Remote remote, webhook::Remote::from_kubeconfig(settings.kubeconfig_file, settings.timeout));
  return std::shared_ptr<Authorizer>(
      std::make_shared<WebhookAuthorizer>(std::move(settings), std::move(remote), std::move(clock)));
}

Result<std::vector<Mode>> read_modes(const std::string& file) {
  std::vector<Mode> modes;
  TRY(api::read_config_file(file, [&](api::ConfigReader& root) {
    root.read_kind(
        {"apiserver.config.k8s.io/v1", "apiserver.config.k8s.io/v1beta1", "apiserver.config.k8s.io/v1alpha1"},
        "AuthorizationConfiguration");
    root.objects("authorizers", [&](api::ConfigReader& reader) {
      Mode& mode = modes.emplace_back();
      reader.read("type", mode.type);
      reader.take("name");
      reader.object("webhook", [&](api::ConfigReader& webhook) { read_webhook(webhook, mode.webhook); });
    });
    if (modes.empty())
      root.errors().required(root.at("authorizers"), "at least one authorization mode must be defined");
  }));
  return modes;
}

}  // namespace trireme::apiserver::authz
