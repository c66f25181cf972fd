#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "cel/expression.h"
#include "cel/value.h"

namespace trireme::cel {

/// How much work expressions may do together; shared by all rules of a request. A step is about one operation on a
/// small value.
class Budget {
 public:
  explicit Budget(uint64_t steps) : left_(steps) {}
  /// False when nothing is left.
  bool spend(uint64_t steps) {
    left_ -= std::min(left_, steps);
    return left_ > 0;
  }
  bool exhausted() const { return left_ == 0; }
  /// The error of an evaluation that has spent its budget.
  static Status exceeded() { return {Reason::kForbidden, "operation cancelled: actual cost limit exceeded"}; }

 private:
  uint64_t left_;
};

/// The most steps of one expression, and of all expressions of one request, as upstream's limits.
inline constexpr uint64_t kMaxExpressionCost = 1'000'000;
inline constexpr uint64_t kMaxRequestCost = 10'000'000;

using Variables = std::vector<std::pair<std::string_view, Value>>;

/// The value of an expression. BadRequest says what went wrong, as upstream does ("no such key: a"); Forbidden when the
/// budget is used up, or when the expression alone costs more than kMaxExpressionCost.
Outcome evaluate(const Expression& expression, const Variables& variables, Budget& budget);

}  // namespace trireme::cel
