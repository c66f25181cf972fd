#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "base/result.h"

namespace trireme::scheduler::plugins {

using ResourceClaimPointer = std::shared_ptr<const api::resourcev1::ResourceClaim>;
using ResourceSlicePointer = std::shared_ptr<const api::resourcev1::ResourceSlice>;
using DeviceClassPointer = std::shared_ptr<const api::resourcev1::DeviceClass>;

/// Driver, pool and device.
using DeviceId = std::tuple<std::string, std::string, std::string>;

/// Remembers which devices of a slice a selector matches, as long as the slice is unchanged. Not thread-safe.
class SelectorCache {
 public:
  /// One result for each device of the slice; a failure as a whole when the expression does not compile.
  using Matches = Result<std::vector<Result<bool>>>;
  const Matches& matches(const ResourceSlicePointer& slice, const std::string& expression);
  /// Forgets all other slices.
  void keep(const std::vector<ResourceSlicePointer>& slices);

 private:
  std::map<ResourceSlicePointer, std::map<std::string, Matches>> known_;
};

/// Finds devices for the claims of one pod, node by node. Deterministic: devices are tried in the order of their
/// slices.
class DeviceAllocator {
 public:
  struct Inputs {
    std::vector<ResourceClaimPointer> claims;           ///< Without an allocation.
    std::map<std::string, DeviceClassPointer> classes;  ///< All that the claims name.
    std::vector<ResourceSlicePointer> slices;
    std::set<DeviceId> in_use;
  };
  /// Evaluates the selectors. Fails, with the claim and the selector, when one of them does.
  static Result<DeviceAllocator> create(Inputs inputs, SelectorCache& selectors);

  /// An allocation for each claim, in their order. Conflict when the node cannot have them all; Timeout when the search
  /// took too many steps.
  Result<std::vector<api::resourcev1::AllocationResult>> allocate(const api::corev1::Node& node) const;

 private:
  struct Candidate {
    const api::resourcev1::ResourceSlice* slice;
    const api::resourcev1::Device* device;
    bool in_use;
  };
  /// A request, or one of its alternatives.
  struct Option {
    std::string name;  ///< "request" or "request/alternative".
    DeviceClassPointer device_class;
    int64_t count = 0;  ///< 0: all that match.
    bool admin = false;
    std::map<std::string, std::vector<Candidate>> by_node;  ///< Under "": those that several nodes can reach.
  };
  struct Request {
    size_t claim;
    std::string name;
    std::vector<Option> options;
  };
  class Search;

  template <typename Wanted>
  Status add_option(const Wanted& wanted, std::string name, bool admin, SelectorCache& selectors);

  Inputs inputs_;                                 ///< Its slices are those of each pool's newest generation.
  std::vector<ResourceSlicePointer> incomplete_;  ///< Slices of pools that their driver is still publishing.
  std::vector<Request> requests_;
};

}  // namespace trireme::scheduler::plugins
