#pragma once

#include <optional>
#include <string_view>

#include "api/types/corev1.h"
#include "api/validation/field.h"

/// What the controllers of pods have in common.
namespace trireme::api::validation {

/// The selector must be there, be valid, select something and match the template. False if it cannot be parsed.
bool check_template_selector(const Box<metav1::LabelSelector>& selector, const corev1::PodTemplateSpec& pod_template,
                             std::string_view empty_message, const Path& at, ErrorList& errors,
                             std::string_view unusable_message = "invalid label selector");
/// Only the last of these. False, without an error, if the selector cannot be parsed.
bool check_selects_template(const Box<metav1::LabelSelector>& selector, const corev1::PodTemplateSpec& pod_template,
                            const Path& at, ErrorList& errors);
/// A template whose pods always restart.
void check_service_template(const corev1::PodTemplateSpec& pod_template, std::string_view kind, const Path& at,
                            ErrorList& errors);
/// The same without a look at the pod's other fields.
void check_service_restarts(const corev1::PodTemplateSpec& pod_template, std::string_view kind, const Path& at,
                            ErrorList& errors);
/// An integer that is not negative, or a percentage.
void check_int_or_percent(const IntOrString& value, const Path& at, ErrorList& errors);
void check_at_most_all(const IntOrString& value, const Path& at, ErrorList& errors);
BadValue shown(const IntOrString& value);
void check_same_selector(const Box<metav1::LabelSelector>& updated, const Box<metav1::LabelSelector>& old,
                         const Path& at, ErrorList& errors);

}  // namespace trireme::api::validation
