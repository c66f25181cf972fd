#include "apiserver/watch/object_index.h"

#include <algorithm>

namespace trireme::apiserver {

ObjectIndex::ObjectIndex(std::shared_ptr<Caches> caches, const api::ResourceInfo& resource, TermsOf terms_of)
    : terms_of_(std::move(terms_of)),
      follower_(
          std::move(caches), resource, [this] { keys_.clear(); }, std::bind_front(&ObjectIndex::apply, this)) {}

Result<std::vector<CachedPointer>> ObjectIndex::find(const std::string& term) {
  TRY_ASSIGN(const auto cache, follower_.recent_cache());
  const std::lock_guard lock(mutex_);
  const ObjectTree tree = follower_.catch_up(cache);
  std::vector<CachedPointer> objects;
  if (const auto keys = keys_.find(term); keys != keys_.end()) {
    for (const std::string& key : keys->second) objects.push_back(tree.find(key));
  }
  return objects;
}

void ObjectIndex::apply(const CachedPointer& before, const CachedPointer& after) {
  const auto terms = [this](const CachedPointer& object) {
    return object ? terms_of_(object->outline()) : std::vector<std::string>();
  };
  const std::vector<std::string> old_terms = terms(before);
  const std::vector<std::string> new_terms = terms(after);
  if (old_terms == new_terms) return;
  // An object may have a term twice.
  for (const std::string& term : old_terms) {
    std::vector<std::string>& keys = keys_[term];
    const auto place = std::ranges::lower_bound(keys, before->key());
    if (place != keys.end() && *place == before->key()) keys.erase(place);
    if (keys.empty()) keys_.erase(term);
  }
  for (const std::string& term : new_terms) {
    std::vector<std::string>& keys = keys_[term];
    const auto place = std::ranges::lower_bound(keys, after->key());
    if (place == keys.end() || *place != after->key()) keys.insert(place, after->key());
  }
}

}  // namespace trireme::apiserver
