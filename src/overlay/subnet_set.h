#pragma once

#include <iterator>
#include <set>

#include "base/ip_address.h"

namespace trireme::overlay {

/// Subnets of which no two overlap.
class SubnetSet {
 public:
  /// Adds `subnet` in place of those that it contains, unless one contains it.
  void add(const IpPrefix& subnet) {
    while (const IpPrefix* other = find_overlap(subnet)) {
      if (other->contains(subnet)) return;
      subnets_.erase(subnets_.find(*other));
    }
    subnets_.insert(subnet.masked());
  }

  /// The lowest subnet that overlaps `subnet`, or null.
  const IpPrefix* find_overlap(const IpPrefix& subnet) const {
    const auto next = subnets_.lower_bound(subnet.masked());
    if (next != subnets_.begin() && std::prev(next)->overlaps(subnet)) return &*std::prev(next);
    return next != subnets_.end() && next->overlaps(subnet) ? &*next : nullptr;
  }

 private:
  std::set<IpPrefix> subnets_;
};

}  // namespace trireme::overlay
