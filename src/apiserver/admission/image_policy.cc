#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {
namespace {

constexpr std::string_view kImageAuditPrefix = "imagepolicywebhook.image-policy.k8s.io/";

api::Value image_review(const api::corev1::Pod& pod, const Attributes& attributes) {
  api::Value review;
  review["apiVersion"] = "imagepolicy.k8s.io/v1alpha1";
  review["kind"] = "ImageReview";
  api::Value& spec = review["spec"];
  spec["namespace"] = attributes.ns;
  spec["containers"] = api::Value::array();
  const auto add = [&](const std::string& image) {
    api::Value container;
    container["image"] = image;
    spec["containers"].push_back(std::move(container));
  };
  if (attributes.subresource.empty()) {
    for (const auto& each : pod.spec.containers) add(each.image);
    for (const auto& each : pod.spec.init_containers) add(each.image);
  } else {
    for (const auto& each : pod.spec.ephemeral_containers) add(each.ephemeral_container_common.image);
  }
  for (const auto& [key, value] : pod.metadata.annotations) {
    if (key.contains(".image-policy.k8s.io/")) spec["annotations"][key] = value;
  }
  return review;
}

bool allows_images(const api::Value& answer) {
  const api::Value* allowed = answer.at_path({"status", "allowed"});
  return allowed != nullptr && *allowed == api::Value(true);
}

class ImagePolicyWebhook final : public Plugin {
 public:
  ImagePolicyWebhook(ImagePolicy policy, std::shared_ptr<Clock> clock)
      : policy_(std::move(policy)), clock_(std::move(clock)) {}
  std::string_view name() const override { return "ImagePolicyWebhook"; }

  Status validate(const Attributes& attributes) override {
    const auto* pod = attributes.object != nullptr ? attributes.object->as<api::corev1::Pod>() : nullptr;
    if (pod == nullptr || (!attributes.subresource.empty() && attributes.subresource != "ephemeralcontainers"))
      return {};
    const auto answer = ask(image_review(*pod, attributes));
    if (!answer.ok()) {
      if (!policy_.default_allow) return forbidden(attributes, answer.status().message());
      attributes.annotate(std::string(kImageAuditPrefix) + "failed-open", "true");
      return {};
    }
    if (const api::Value* notes = answer->at_path({"status", "auditAnnotations"});
        notes != nullptr && notes->is_object()) {
      for (const auto& [key, value] : notes->as_object())
        attributes.annotate(std::string(kImageAuditPrefix) + key, std::string(value.string_or_empty()));
    }
    if (allows_images(*answer)) return {};
    const std::string reason(answer->text_at({"status", "reason"}));
    return forbidden(attributes, reason.empty() ? "one or more images rejected by webhook backend"
                                                : "image policy webhook backend denied one or more images: " + reason);
  }

 private:
  Result<api::Value> ask(const api::Value& review) {
    constexpr size_t kLongestCached = 2048;
    std::string question = api::to_json(review);
    if (auto known = answers_.find(question, clock_->monotonic())) return std::move(*known);
    TRY_ASSIGN(api::Value answer, policy_.remote->post(review));
    if (question.size() <= kLongestCached) {
      answers_.add(std::move(question), answer,
                   clock_->monotonic() + (allows_images(answer) ? policy_.allow_ttl : policy_.deny_ttl));
    }
    return answer;
  }

  const ImagePolicy policy_;
  const std::shared_ptr<Clock> clock_;
  webhook::AnswerCache<api::Value> answers_;
};

}  // namespace

std::shared_ptr<Plugin> image_policy_plugin(ImagePolicy policy, std::shared_ptr<Clock> clock) {
  return std::make_shared<ImagePolicyWebhook>(std::move(policy), std::move(clock));
}

}  // namespace trireme::apiserver::admission
