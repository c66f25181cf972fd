#include "explain/explanation.h"

#include <algorithm>

#include "base/text.h"

namespace trireme::explain {

Explanation healthy(std::string cause, std::string remedy) {
  return {Health::kHealthy, std::move(cause), std::move(remedy)};
}

Explanation only_ready(std::string cause, std::string remedy) {
  return {.health = Health::kHealthy, .cause = std::move(cause), .remedy = std::move(remedy), .is_only_ready = true};
}

Explanation unchecked(std::string cause) { return {Health::kUnknown, std::move(cause)}; }

Explanation as_note(Explanation finding) {
  finding.health = Health::kUnknown;
  finding.is_note = true;
  for (Hop& hop : finding.hops) hop.health = std::min(hop.health, Health::kUnknown);
  return finding;
}

Explanation progressing(std::string cause, std::string remedy) {
  return {Health::kProgressing, std::move(cause), std::move(remedy)};
}

Explanation trouble(std::string cause, std::string remedy) {
  return {Health::kTrouble, std::move(cause), std::move(remedy)};
}

Explanation caused_by(ObjectName culprit, Explanation inner, const std::string& lead) {
  inner.culprit = std::move(culprit);
  if (!lead.empty()) inner.cause = lead + " " + inner.cause;
  return inner;
}

void keep_worse(std::optional<Explanation>& worst, std::optional<Explanation> other) {
  if (other && (!worst || std::pair(other->health, other->is_note) > std::pair(worst->health, worst->is_note)))
    worst = std::move(other);
}

void combine(std::optional<Explanation>& worst, std::optional<Explanation> other) {
  if (!other) return;
  if (!worst || std::pair(other->health, other->is_note) > std::pair(worst->health, worst->is_note)) worst.swap(other);
  if (!other || worst->health == Health::kProgressing || (!other->is_trouble() && !other->is_note)) return;
  append(worst->cause, other->cause);
  append(worst->remedy, other->remedy);
  for (Suspect& suspect : other->suspects) {
    if (!suspect.until) suspect.until = other->since;
    worst->suspects.push_back(std::move(suspect));
  }
}

void append(std::string& text, std::string_view sentences) {
  if (!text.contains(sentences)) text.append(text.empty() ? "" : " ").append(sentences);
}

std::string clause(std::string_view message) {
  std::string text(trimmed(message));
  std::replace_if(
      text.begin(), text.end(), [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  while (text.ends_with('.') || text.ends_with(':')) text.pop_back();
  return text + ".";
}

api::Value as_value(const ObjectName& name) {
  return api::Value::Map{{"resource", name.resource}, {"kind", name.kind}, {"namespace", name.ns}, {"name", name.name}};
}

api::Value as_value(const Explanation& explanation) {
  constexpr const char* kNames[] = {"healthy", "unknown", "progressing", "trouble"};
  const bool is_only_ready = explanation.health == Health::kHealthy && explanation.is_only_ready;
  api::Value value =
      api::Value::Map{{"healthy", explanation.healthy()},
                      {"health", is_only_ready ? "ready" : kNames[static_cast<size_t>(explanation.health)]},
                      {"cause", explanation.cause},
                      {"remedy", explanation.remedy}};
  if (explanation.culprit) value["culprit"] = as_value(*explanation.culprit);
  if (explanation.is_note) value["note"] = true;
  if (!explanation.runs.is_null()) value["runs"] = explanation.runs;
  if (!explanation.hops.empty()) value["hops"] = api::Value::array();
  for (const Hop& hop : explanation.hops) {
    api::Value entry =
        api::Value::Map{{"name", hop.name}, {"health", kNames[static_cast<size_t>(hop.health)]}, {"text", hop.text}};
    if (hop.object) entry["object"] = as_value(*hop.object);
    value["hops"].push_back(std::move(entry));
  }
  return value;
}

}  // namespace trireme::explain
