#include "apiserver/admission/admission.h"

#include "api/status_convert.h"
#include "api/validation/equal.h"

namespace trireme::apiserver::admission {
namespace {

bool is_asked(const Plugin& plugin, const Attributes& attributes) {
  return attributes.operation != Operation::kConnect || plugin.sees_connections();
}

}  // namespace

void Reinvocation::begin(Mutators& mutators, const api::Object* object) const {
  if (!running || mutators.invoked.empty() || object == nullptr) return;
  if (!api::validation::semantic_equal(object->type(), object->data(), mutators.output.data()))
    mutators.outdated.merge(mutators.invoked);
}

void Reinvocation::record(Mutators& mutators, std::string key, bool changed, bool wants_reinvocation) {
  wanted |= changed;
  if (changed) mutators.outdated.merge(mutators.invoked);
  if (wants_reinvocation) mutators.invoked.insert(std::move(key));
}

void Reinvocation::end(Mutators& mutators, const api::Object* object) const {
  if (!running && !mutators.invoked.empty() && object != nullptr) mutators.output = object->clone();
}

Status Chain::admit(Attributes& attributes) const {
  for (const auto& plugin : plugins_) {
    if (is_asked(*plugin, attributes)) TRY(plugin->admit(attributes));
  }
  if (!attributes.reinvocation.wanted || std::exchange(attributes.reinvocation.running, true)) return {};
  return admit(attributes);
}

Status Chain::validate(const Attributes& attributes) const {
  for (const auto& plugin : plugins_) {
    if (is_asked(*plugin, attributes)) TRY(plugin->validate(attributes));
  }
  return {};
}

void Chain::print_metrics(std::string& out) const {
  for (const auto& plugin : plugins_) plugin->print_metrics(out);
}

std::string shown_name(const Attributes& attributes) {
  if (!attributes.name.empty()) return attributes.name;
  if (attributes.object == nullptr) return "Unknown";
  const api::metav1::ObjectMeta& metadata = attributes.object->metadata();
  if (!metadata.name.empty()) return metadata.name;
  return metadata.generate_name.empty() ? "Unknown" : metadata.generate_name;
}

Status forbidden(const Attributes& attributes, std::string_view reason) {
  return api::forbidden(*attributes.resource, shown_name(attributes), reason);
}

}  // namespace trireme::apiserver::admission
