#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "scheduler/node_info.h"

namespace trireme::scheduler::plugins {

/// A node must have the label `key` with one of `values`. An empty key requires nothing.
struct RequiredLabel {
  std::string_view key;
  std::span<const std::string> values;
};

/// Objects by a label that they require of a node, so that a filter does not test every object against every node.
template <typename T>
class ByNodeLabel {
 public:
  using Pointer = std::shared_ptr<const T>;

  /// `label` refers to strings of `object`.
  void add(const Pointer& object, RequiredLabel label = {}) {
    if (label.key.empty()) unrestricted_.push_back(objects_.size());
    for (const std::string& value : label.values) by_label_[label.key].emplace(value, objects_.size());
    objects_.push_back(object);
  }

  /// The objects whose label the node has, in the order in which they were added. Valid until the next call.
  std::span<const Pointer> for_node(const NodeInfo& node) const {
    if (by_label_.empty()) return objects_;
    std::vector<size_t> places = unrestricted_;
    for (const auto& [key, by_value] : by_label_) {
      const std::string* value = node.label(key);
      if (value == nullptr) continue;
      for (auto [each, end] = by_value.equal_range(*value); each != end; ++each) places.push_back(each->second);
    }
    std::ranges::sort(places);
    found_.clear();
    for (const size_t place : places) found_.push_back(objects_[place]);
    return found_;
  }

 private:
  std::vector<Pointer> objects_;
  std::vector<size_t> unrestricted_;  ///< Places in `objects_`, as are the values below.
  std::map<std::string_view, std::unordered_multimap<std::string_view, size_t>> by_label_;
  mutable std::vector<Pointer> found_;
};

}  // namespace trireme::scheduler::plugins
