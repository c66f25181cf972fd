#pragma once

#include <memory>
#include <string_view>

#include "api/types/resourcev1.h"
#include "base/result.h"

namespace trireme::cel {

struct Expression;

/// A compiled selector of a DeviceClass or a ResourceClaim. Immutable; cheap to copy.
class DeviceSelector {
 public:
  /// BadRequest, in upstream's words, for a text that is no condition on `device`. Forbidden for one that may cost too
  /// much. New selectors must pass this.
  static Status check(std::string_view text);
  /// Fails only for a text that is no expression.
  static Result<DeviceSelector> compile(std::string_view text);

  /// Fails when the expression does, for example over an attribute that the device does not have.
  Result<bool> matches(std::string_view driver, const api::resourcev1::Device& device) const;

 private:
  std::shared_ptr<const Expression> expression_;
};

}  // namespace trireme::cel
