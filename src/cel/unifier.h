#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "cel/type.h"

namespace trireme::cel {

/// Decides whether types fit each other, and remembers what that requires of type variables. The rules are those of
/// cel-go's checker. Used by one thread.
class Unifier {
 public:
  Type new_variable();
  /// Whether each of `given` fits its `wanted` type. A failure leaves the variables as they were.
  bool unify(std::span<const Type> given, std::span<const Type> wanted);
  bool unify(const Type& given, const Type& wanted) { return unify(std::span(&given, 1), std::span(&wanted, 1)); }
  /// `type` with what is known of its variables. With `finally`, the unknown ones become dyn. So do the innermost parts
  /// of a very large type.
  Type resolve(const Type& type, bool finally = false) const;
  /// The less specific of two types that fit.
  static const Type& most_general(const Type& a, const Type& b);
  /// Whether the work was too much to continue; no types fit after that.
  bool exhausted() const { return steps_left_ <= 0; }

 private:
  bool fits(const Type& given, const Type& wanted);
  bool all_fit(std::span<const Type> given, std::span<const Type> wanted);
  bool bind(const Type& variable, const Type& type);
  bool occurs(const Type& variable, const Type& within);
  Type resolve(const Type& type, bool finally, int& parts_left) const;

  std::vector<std::optional<Type>> bindings_;                     ///< By the variables' numbers.
  std::vector<std::pair<size_t, std::optional<Type>>> replaced_;  ///< By the `unify` under way.
  int steps_left_ = 2'000'000;
};

/// The type of an expression that has an error. It fits every type, so that one mistake is reported once.
inline constexpr std::string_view kErrorType = "!error!";

}  // namespace trireme::cel
