#include "apiserver/watch/object_index.h"

#include <algorithm>

#include "apiserver/watch/resource_cache.h"

namespace trireme::apiserver {

Result<std::vector<CachedPointer>> ObjectIndex::find(const std::string& term) {
  TRY_ASSIGN(const auto cache, caches_->of(resource_));
  TRY(cache->recent().status());
  const std::lock_guard lock(mutex_);
  const bool is_followed = followed_.lock() == cache;
  const ResourceCache::Delta delta = cache->since(is_followed ? std::optional(indexed_) : std::nullopt);
  if (delta.changes) {
    for (const ChangePointer& change : *delta.changes) apply(change->before, change->after);
  } else {
    keys_.clear();
    ObjectTree::Cursor cursor(delta.snapshot.tree, "", "");
    while (const CachedPointer* object = cursor.next()) apply(nullptr, *object);
    followed_ = cache;
  }
  indexed_ = delta.snapshot.revision;

  std::vector<CachedPointer> objects;
  if (const auto keys = keys_.find(term); keys != keys_.end()) {
    for (const std::string& key : keys->second) objects.push_back(delta.snapshot.tree.find(key));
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
