#include "apiserver/admission/pod_template.h"

#include "api/types/appsv1.h"
#include "api/types/batchv1.h"

namespace trireme::apiserver::admission {

TemplateView template_of(const api::Object& object) {
  const auto of = [](const api::corev1::PodTemplateSpec& each, std::string_view path = "spec.template.spec") {
    return TemplateView{&each.metadata, &each.spec, path};
  };
  if (const auto* each = object.as<api::appsv1::Deployment>()) return of(each->spec.template_);
  if (const auto* each = object.as<api::appsv1::ReplicaSet>()) return of(each->spec.template_);
  if (const auto* each = object.as<api::appsv1::StatefulSet>()) return of(each->spec.template_);
  if (const auto* each = object.as<api::appsv1::DaemonSet>()) return of(each->spec.template_);
  if (const auto* each = object.as<api::batchv1::Job>()) return of(each->spec.template_);
  if (const auto* each = object.as<api::batchv1::CronJob>()) {
    return of(each->spec.job_template.spec.template_, "spec.jobTemplate.spec.template.spec");
  }
  if (const auto* each = object.as<api::corev1::PodTemplate>()) return of(each->template_, "template.spec");
  const auto* controller = object.as<api::corev1::ReplicationController>();
  return controller != nullptr && controller->spec.template_ ? of(*controller->spec.template_) : TemplateView();
}

}  // namespace trireme::apiserver::admission
