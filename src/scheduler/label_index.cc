#include "scheduler/label_index.h"

#include "api/selector_index.h"

namespace trireme::scheduler {
namespace {

size_t text_hash(std::string_view text) { return std::hash<std::string_view>()(text); }
size_t label_hash(std::string_view key, std::string_view value) { return text_hash(key) * 31 + text_hash(value); }

}  // namespace

void LabelIndex::add(const PodInfo& pod) {
  const size_t ns = text_hash(pod.pod->metadata.namespace_);
  for (const auto& [key, value] : pod.pod->metadata.labels) by_label_[label_hash(key, value)].emplace(ns, &pod);
}

void LabelIndex::remove(const PodInfo& pod) {
  const size_t ns = text_hash(pod.pod->metadata.namespace_);
  for (const auto& [key, value] : pod.pod->metadata.labels) {
    const size_t label = label_hash(key, value);
    Pods& pods = by_label_[label];
    pods.erase({ns, &pod});
    if (pods.empty()) by_label_.erase(label);
  }
}

std::optional<std::vector<const PodInfo*>> LabelIndex::candidates(const api::LabelSelector& selector,
                                                                  std::string_view ns) const {
  std::vector<const PodInfo*> found;
  if (selector == api::LabelSelector::nothing()) return found;
  const auto pods_of = [this](std::string_view key, std::string_view value) -> const Pods& {
    static const Pods none;
    const auto pods = by_label_.find(label_hash(key, value));
    return pods != by_label_.end() ? pods->second : none;
  };
  const api::LabelRequirement* rarest = api::rarest_requirement(
      selector, [&](std::string_view key, std::string_view value) { return pods_of(key, value).size(); });
  if (rarest == nullptr) return std::nullopt;
  const size_t wanted = text_hash(ns);
  for (const std::string& value : rarest->values) {
    const Pods& pods = pods_of(rarest->key, value);
    auto each = ns.empty() ? pods.begin() : pods.lower_bound({wanted, nullptr});
    for (; each != pods.end() && (ns.empty() || each->first == wanted); ++each) found.push_back(each->second);
  }
  return found;
}

}  // namespace trireme::scheduler
