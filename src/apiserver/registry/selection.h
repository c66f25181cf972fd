#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/scheme.h"
#include "api/selectors.h"
#include "apiserver/extensions/definitions.h"
#include "apiserver/http/request_info.h"
#include "apiserver/watch/resource_cache.h"
#include "base/result.h"

namespace trireme::apiserver {

/// Which objects a list, watch or deletecollection is about: namespace, name, labelSelector and fieldSelector.
class Selection {
 public:
  /// BadRequest for malformed selectors and fields that the kind does not offer.
  static Result<Selection> parse(const api::ResourceInfo& resource, std::string_view ns, const Query& query,
                                 std::string_view prefix, extensions::CustomVersionPointer custom = nullptr);

  /// Whether the selectors read labels or fields that a conversion webhook may change. `convert` and `pick` then wait
  /// for that webhook.
  bool needs_conversion() const { return needs_conversion_; }
  /// Replaces stored objects by what the selectors have to see.
  Status convert(std::span<CachedPointer> objects) const;
  /// Whether an object within the scope is selected. An object that still needs its conversion is not.
  bool matches(const api::Object& object) const;
  /// The selected objects of `cursor`, as `convert` leaves them: the first `limit`, or all for 0. Fails if a conversion
  /// fails.
  Result<std::vector<CachedPointer>> pick(ObjectTree::Cursor cursor, size_t limit) const;
  bool selects_all() const { return labels_.empty() && fields_.empty(); }
  const api::LabelSelector& labels() const { return labels_; }
  const WatchScope& scope() const { return scope_; }
  /// The keys that can match: [start, end).
  std::string start() const;
  std::string end() const;
  /// What it asks for that an index can answer.
  std::vector<IndexedCondition> conditions() const;
  /// How many conditions it has, those included that no index answers.
  size_t size() const { return labels_.requirements().size() + fields_.requirements().size(); }

 private:
  api::LabelSelector labels_;
  api::FieldSelector fields_;
  WatchScope scope_;
  extensions::CustomVersionPointer custom_;
  bool needs_conversion_ = false;
};

/// Upstream's paging token: the revision and the key, below the resource's prefix, to go on from.
struct ContinueToken {
  store::Revision revision = 0;  ///< -1: not consistent with earlier pages, use the newest.
  std::string start;

  std::string encode() const;
  /// BadRequest.
  static Result<ContinueToken> decode(std::string_view token);
};

}  // namespace trireme::apiserver
