#pragma once

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace trireme::apiserver::admission {

/// Webhooks or policies, found by the resource of a request. Each has a `matcher`. Thread-safe.
template <typename T>
class ByResource {
 public:
  using List = std::vector<std::shared_ptr<const T>>;

  explicit ByResource(List all) : all_(std::move(all)) {}

  /// Those with a rule that names a served resource, such as "pods", in their original order.
  const List& of(std::string_view resource) const {
    if (all_.empty()) return all_;
    const std::lock_guard lock(*mutex_);
    if (const auto known = lists_.find(resource); known != lists_.end()) return known->second;
    List list;
    std::ranges::copy_if(all_, std::back_inserter(list),
                         [&](const auto& each) { return each->matcher.may_match(resource); });
    return lists_.emplace(resource, std::move(list)).first->second;
  }
  /// The position of one of them among all.
  size_t index_of(const std::shared_ptr<const T>& one) const { return std::ranges::find(all_, one) - all_.begin(); }

 private:
  List all_;
  std::unique_ptr<std::mutex> mutex_ = std::make_unique<std::mutex>();
  mutable std::map<std::string, List, std::less<>> lists_;
};

}  // namespace trireme::apiserver::admission
