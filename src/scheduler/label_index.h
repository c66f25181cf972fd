#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "api/selectors.h"
#include "scheduler/pod_info.h"

namespace trireme::scheduler {

/// The pods of the scheduler's cache by their labels. It keeps hashes only, so it may find a few pods too many.
class LabelIndex {
 public:
  /// `pod` must live until its removal.
  void add(const PodInfo& pod);
  void remove(const PodInfo& pod);
  /// Includes all pods that `selector` matches in `ns`, or in any namespace if that is empty. None if the selector
  /// names no values.
  std::optional<std::vector<const PodInfo*>> candidates(const api::LabelSelector& selector, std::string_view ns) const;

 private:
  using Pods = std::set<std::pair<size_t, const PodInfo*>>;  ///< Each behind the hash of its namespace.
  std::unordered_map<size_t, Pods> by_label_;
};

}  // namespace trireme::scheduler
