#include <fmt/format.h>

#include <unordered_map>
#include <vector>

#include "api/codec.h"
#include "api/patch/patch.h"
#include "api/status_convert.h"
#include "api/types/admissionv1.h"
#include "apiserver/admission/dynamic/by_resource.h"
#include "apiserver/admission/dynamic/expressions.h"
#include "apiserver/admission/dynamic/webhook_metrics.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/watch/derived.h"
#include "apiserver/webhook/client.h"
#include "apiserver/webhook/waiting.h"
#include "base/log.h"
#include "base/task_pool.h"

namespace trireme::apiserver::admission {
namespace {

using api::admissionv1::AdmissionResponse;

struct Hook {
  template <typename Webhook>
  Hook(const std::string& configuration_name, const Webhook& webhook)
      : key(configuration_name + "/" + webhook.name),
        configuration(configuration_name),
        name(webhook.name),
        target(webhook::Target::of(webhook.client_config)),
        matcher(Matcher::of_webhook(webhook)),
        conditions(compile_conditions(webhook.match_conditions)),
        review_version("admission.k8s.io/" + webhook::review_version(webhook.admission_review_versions)),
        timeout(webhook.timeout_seconds.value_or(10)),
        fails_open(webhook.failure_policy.value_or("") == registration::kIgnore),
        has_side_effects(!webhook.side_effects.value_or("").starts_with(registration::kSideEffectClassNone)) {
    if constexpr (std::same_as<Webhook, registration::MutatingWebhook>) {
      mutates = true;
      reinvoked = webhook.reinvocation_policy.value_or("") == registration::kIfNeededReinvocationPolicy;
    }
  }

  std::string key;  ///< "configuration/name"
  std::string configuration;
  std::string name;
  webhook::Target target;
  Matcher matcher;
  std::vector<Program> conditions;
  std::string review_version;
  std::chrono::seconds timeout;
  bool fails_open;
  bool has_side_effects;
  bool mutates = false;
  bool reinvoked = false;
};

/// Lists webhooks in the order of their configurations' names. It compiles only those that have changed since the last
/// call.
template <typename Configuration>
class HookLister {
 public:
  Result<ByResource<Hook>> operator()(Caches& caches) {
    TRY_ASSIGN(const auto configurations, caches.list<Configuration>());
    Compiled current(configurations.size());
    ByResource<Hook>::List all;
    for (const auto& configuration : configurations) {
      current.insert(last_.extract(configuration));
      const auto [entry, is_new] = current.try_emplace(configuration);
      if (is_new) {
        for (const auto& webhook : configuration->webhooks)
          entry->second.push_back(std::make_shared<const Hook>(configuration->metadata.name, webhook));
      }
      all.insert(all.end(), entry->second.begin(), entry->second.end());
    }
    last_ = std::move(current);
    return ByResource<Hook>(std::move(all));
  }

 private:
  using Compiled = std::unordered_map<std::shared_ptr<const Configuration>, ByResource<Hook>::List>;
  Compiled last_;
};

Result<AdmissionResponse> read_response(const Hook& hook, const std::string& uid, const api::Value& answer) {
  TRY_ASSIGN(auto review, api::decode_json<api::admissionv1::AdmissionReview>(api::to_json(answer)));
  if (!review.response) return Status::internal("webhook response was absent");
  AdmissionResponse& response = *review.response;
  if (hook.review_version.ends_with("beta1")) return std::move(response);  // That version demands no more.
  if (response.uid != uid) {
    return Status::internal(fmt::format("expected response.uid=\"{}\", got {}", uid, api::go_quote(response.uid)));
  }
  const std::string_view version = answer.text_at({"apiVersion"});
  if (const std::string_view kind = answer.text_at({"kind"});
      version != hook.review_version || kind != "AdmissionReview") {
    return Status::internal(fmt::format("expected webhook response of {}, Kind=AdmissionReview, got {}, Kind={}",
                                        hook.review_version, version.empty() ? "/" : version, kind));
  }
  const bool patches = !response.patch.empty();
  if (!hook.mutates && (patches || response.patch_type)) {
    return Status::internal(fmt::format("validating webhook may not return response.patch{}", patches ? "" : "Type"));
  }
  if (patches && !response.patch_type)
    return Status::internal("webhook returned response.patch but not response.patchType");
  if (!patches && response.patch_type)
    return Status::internal("webhook returned response.patchType but not response.patch");
  if (patches && *response.patch_type != api::admissionv1::kPatchTypeJSONPatch) {
    return Status::internal(fmt::format("unsupported patch type {}", api::go_quote(*response.patch_type)));
  }
  return std::move(response);
}

Status denial(const Hook& hook, const AdmissionResponse& response) {
  api::metav1::Status status = response.status ? *response.status : api::metav1::Status();
  status.status = api::metav1::kStatusFailure;
  if (status.code < 400 || status.code > 599) status.code = 400;
  const std::string& why = status.message.empty() ? status.reason : status.message;
  status.message = fmt::format("admission webhook \"{}\" denied the request{}", hook.name,
                               why.empty() ? " without explanation" : ": " + why);
  return api::from_metav1(status);
}

/// Tells the audit log of a webhook whose failure was ignored. `place` is "round_0_index_3".
void note_failure(const Hook& hook, const Result<AdmissionResponse>& response, std::string_view phase,
                  std::string_view place, const Attributes& attributes) {
  if (response.ok() || !hook.fails_open) return;
  attributes.annotate(fmt::format("failed-open.{}.webhook.admission.k8s.io/{}", phase, place), hook.name);
}

/// Tells the audit log what a mutating webhook did.
/// https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/#mutating-webhook-auditing-annotations
void note_mutation(const Hook& hook, bool mutated, std::string_view patch, std::string_view place,
                   const Attributes& attributes) {
  const std::string names =
      fmt::format(R"("configuration":{},"webhook":{})", api::to_json(api::Value(hook.configuration)),
                  api::to_json(api::Value(hook.name)));
  attributes.annotate(fmt::format("mutation.webhook.admission.k8s.io/{}", place),
                      fmt::format(R"({{{},"mutated":{}}})", names, mutated));
  const api::Value operations = api::parse_value(patch).value_or(api::Value());
  if (!operations.is_array() || operations.as_array().empty()) return;
  attributes.annotate(fmt::format("patch.webhook.admission.k8s.io/{}", place),
                      fmt::format(R"({{{},"patch":{},"patchType":"JSONPatch"}})", names, api::to_json(operations)));
}

/// What both plugins share: finding the webhooks of a request, calling one, and judging its answer.
template <typename Configuration>
class WebhookPlugin : public Plugin {
 public:
  WebhookPlugin(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer,
                PodConnectors pod_connectors, WebhookUsers users, std::shared_ptr<WebhookMetrics> metrics)
      : hooks_(caches, {&api::resource_of<Configuration>()}, HookLister<Configuration>()),
        metrics_(std::move(metrics)),
        caches_(caches),
        authorizer_(std::move(authorizer)),
        client_(std::move(caches), std::move(pod_connectors), std::move(users)) {}

  bool sees_connections() const override { return true; }

 protected:
  struct Call {
    const Hook* hook = nullptr;  ///< Null: the webhook is not for this request.
    const api::ResourceInfo* version = nullptr;
    const Review* review = nullptr;
    std::chrono::seconds timeout{};
  };

  Result<Call> prepare(const Hook& hook, const Attributes& attributes, Reviews& reviews) {
    TRY_ASSIGN(const api::ResourceInfo* version, hook.matcher.match(attributes, *caches_));
    if (version == nullptr) return Call();
    TRY_ASSIGN(const Review* review, reviews.in(*version));
    if (!hook.conditions.empty()) {
      const auto met = Evaluation(attributes, *review, *authorizer_).meets(hook.conditions);
      if (!met.ok() && !hook.fails_open) return forbidden(attributes, met.status().message());
      if (!met.ok() || !*met) return Call();
    }
    if (attributes.dry_run && hook.has_side_effects) {
      return Status::bad_request(fmt::format("admission webhook \"{}\" does not support dry run", hook.name));
    }
    if (!attributes.deadline) return Call{&hook, version, review, hook.timeout};
    const auto left =
        std::chrono::ceil<std::chrono::seconds>(*attributes.deadline - caches_->options().clock->monotonic());
    if (left.count() <= 0) return Status::timeout("the server was unable to return a response in the time allotted");
    return Call{&hook, version, review, std::min(hook.timeout, left)};
  }

  /// Thread-safe.
  Result<AdmissionResponse> send(const Call& call, Operation operation) {
    const Clock& clock = *caches_->options().clock;
    const Duration began = clock.monotonic();
    auto response = exchange(call);
    const bool denied = response.ok() && !response->allowed;
    metrics_->observe({.name = call.hook->name,
                       .mutating = call.hook->mutates,
                       .operation = operation,
                       .took = clock.monotonic() - began,
                       .code = denied          ? denial(*call.hook, *response).code()
                               : response.ok() ? 200
                                               : 503,
                       .failed = !response.ok(),
                       .rejected = denied || (!response.ok() && !call.hook->fails_open)});
    return response;
  }

  Result<AdmissionResponse> exchange(const Call& call) {
    const std::string uid = api::new_uuid(api::system_random);
    std::string review = call.review->to_json(call.hook->review_version, uid);
    const auto answer = client_.post(call.hook->target, std::move(review), call.timeout);
    if (!answer.ok()) return answer.status().with_context("failed to call webhook");
    auto response = read_response(*call.hook, uid, *answer);
    return response.ok() ? std::move(response) : response.status().with_context("received invalid webhook response");
  }

  /// OK when the request is admitted.
  static Status judge(const Hook& hook, const Result<AdmissionResponse>& response, const Attributes& attributes) {
    if (!response.ok()) {
      if (!hook.fails_open) {
        return api::internal_error(
            fmt::format("failed calling webhook \"{}\": {}", hook.name, response.status().message()));
      }
      log::warning("Ignoring an admission webhook that failed", {{"webhook", hook.name}, {"error", response.status()}});
      return {};
    }
    for (const std::string& warning : response->warnings) attributes.warn(warning);
    for (const auto& [key, value] : response->audit_annotations)
      attributes.annotate(fmt::format("{}/{}", hook.name, key), value);
    return response->allowed ? Status() : denial(hook, *response);
  }

  Derived<ByResource<Hook>> hooks_;
  const std::shared_ptr<WebhookMetrics> metrics_;

 private:
  const std::shared_ptr<Caches> caches_;
  const std::shared_ptr<authz::Authorizer> authorizer_;
  webhook::Client client_;
};

class MutatingWebhooks final : public WebhookPlugin<registration::MutatingWebhookConfiguration> {
 public:
  using WebhookPlugin::WebhookPlugin;
  std::string_view name() const override { return "MutatingAdmissionWebhook"; }

  Status admit(Attributes& attributes) override {
    if (is_exempt(attributes)) return {};
    TRY_ASSIGN(const auto hooks, hooks_.get());
    Reinvocation& again = attributes.reinvocation;
    again.begin(again.webhooks, attributes.object);
    Reviews reviews(attributes);
    for (const auto& hook : hooks->of(attributes.resource->resource)) {
      if (!again.is_due(again.webhooks, hook->key)) continue;
      TRY_ASSIGN(const Call call, prepare(*hook, attributes, reviews));
      if (call.hook == nullptr) continue;
      const auto response = send(call, attributes.operation);
      const Status verdict = judge(*hook, response, attributes);
      const bool patches = verdict.ok() && response.ok() && !response->patch.empty();
      const Result<bool> changed = patches ? patch(call, response->patch, attributes, reviews) : false;
      if (attributes.annotations != nullptr) {
        const std::string place = fmt::format("round_{}_index_{}", again.running ? 1 : 0, hooks->index_of(hook));
        note_failure(*hook, response, "mutating", place, attributes);
        note_mutation(*hook, changed.ok() && *changed, patches && changed.ok() ? response->patch : "", place,
                      attributes);
      }
      TRY(verdict);
      if (!changed.ok()) return api::internal_error(changed.status().message());
      again.record(again.webhooks, hook->key, *changed, hook->reinvoked);
    }
    again.end(again.webhooks, attributes.object);
    return {};
  }

 private:
  /// Whether the object has changed.
  static Result<bool> patch(const Call& call, const std::string& text, const Attributes& attributes, Reviews& reviews) {
    TRY_ASSIGN(const api::Value operations, api::parse_value(text));
    if (operations.is_null() || operations == api::Value::array()) return false;
    if (attributes.object == nullptr) {
      return Status::internal(fmt::format(
          "admission webhook \"{}\" attempted to modify the object, which is not supported for this operation",
          call.hook->name));
    }
    TRY_ASSIGN(const api::Value* object, call.review->object.whole());
    TRY_ASSIGN(const api::Value patched, api::apply_json_patch(*object, operations));
    TRY_ASSIGN(const bool changed, reviews.replace_object(*call.version, patched));
    if (!changed || attributes.operation != Operation::kConnect) return changed;
    return Status::internal(
        fmt::format("admission webhook \"{}\" may not change the options of a connection", call.hook->name));
  }
};

class ValidatingWebhooks final : public WebhookPlugin<registration::ValidatingWebhookConfiguration> {
 public:
  using WebhookPlugin::WebhookPlugin;
  std::string_view name() const override { return "ValidatingAdmissionWebhook"; }
  /// Those of mutating webhooks, too.
  void print_metrics(std::string& out) const override { metrics_->print(out); }

  Status validate(const Attributes& attributes) override {
    if (is_exempt(attributes)) return {};
    TRY_ASSIGN(const auto hooks, hooks_.get());
    Reviews reviews(attributes);
    std::vector<Call> calls;
    for (const auto& hook : hooks->of(attributes.resource->resource)) {
      TRY_ASSIGN(const Call call, prepare(*hook, attributes, reviews));
      if (call.hook != nullptr) calls.push_back(call);
    }
    if (calls.empty()) return {};
    std::vector<Result<AdmissionResponse>> responses(calls.size(), AdmissionResponse());
    {
      const webhook::Waiting waiting;
      TaskGroup others(pool_);
      for (size_t i = 1; i < calls.size(); ++i)
        others.post([&, i] { responses[i] = send(calls[i], attributes.operation); });
      responses[0] = send(calls[0], attributes.operation);
    }
    Status first;
    for (size_t i = 0; i < calls.size(); ++i) {
      const Status verdict = judge(*calls[i].hook, responses[i], attributes);
      note_failure(*calls[i].hook, responses[i], "validating", fmt::format("round_0_index_{}", i), attributes);
      if (first.ok()) first = verdict;
    }
    return first;
  }

 private:
  TaskPool pool_{8, "webhook"};
};

}  // namespace

WebhookPlugins webhook_plugins(const std::shared_ptr<Caches>& caches,
                               const std::shared_ptr<authz::Authorizer>& authorizer,
                               const Configuration& configuration) {
  const auto metrics = std::make_shared<WebhookMetrics>();
  return {std::make_shared<MutatingWebhooks>(caches, authorizer, configuration.pod_connectors,
                                             configuration.mutating_webhook_users, metrics),
          std::make_shared<ValidatingWebhooks>(caches, authorizer, configuration.pod_connectors,
                                               configuration.validating_webhook_users, metrics)};
}

}  // namespace trireme::apiserver::admission
