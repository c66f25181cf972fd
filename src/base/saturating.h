#pragma once

#include <fmt/format.h>

#include <concepts>
#include <cstdint>
#include <limits>
#include <type_traits>

namespace trireme {

class Saturating;

/// An operand of saturating arithmetic.
template <typename T>
concept WholeNumber = std::integral<T> || std::same_as<T, Saturating>;

/// A 64-bit integer whose arithmetic stops at the bounds instead of overflowing: the type of durations, times and
/// amounts that a client can choose. An expression saturates if one of its operands has this type.
///
///   Saturating memory = first.value() + second.value();  // 5Ei + 5Ei is the largest value, not a negative one
///   int32_t pods = (Saturating(replicas) + surge).to<int32_t>();
class Saturating {
 public:
  static constexpr int64_t kMin = std::numeric_limits<int64_t>::min();
  static constexpr int64_t kMax = std::numeric_limits<int64_t>::max();

  constexpr Saturating() = default;
  template <std::integral T>
  constexpr Saturating(T value) {  // NOLINT: implicit by intent
    if (__builtin_add_overflow(+value, 0, &value_)) value_ = kMax;
  }
  /// Rounds towards zero. NaN becomes 0.
  template <std::floating_point T>
  constexpr explicit Saturating(T value) {
    constexpr T kBound = -static_cast<T>(kMin);
    if (value >= kBound) value_ = kMax;
    if (value <= -kBound) value_ = kMin;
    if (value > -kBound && value < kBound) value_ = static_cast<int64_t>(value);
  }

  constexpr operator int64_t() const { return value_; }  // NOLINT: implicit by intent
  /// The nearest value of another integer type.
  template <std::integral T>
  constexpr T to() const {
    T result = 0;
    if (!__builtin_add_overflow(value_, 0, &result)) return result;
    return value_ < 0 ? std::numeric_limits<T>::min() : std::numeric_limits<T>::max();
  }

  constexpr Saturating& operator+=(Saturating other) {
    if (__builtin_add_overflow(value_, other.value_, &value_)) value_ = other.value_ < 0 ? kMin : kMax;
    return *this;
  }
  constexpr Saturating& operator-=(Saturating other) {
    if (__builtin_sub_overflow(value_, other.value_, &value_)) value_ = other.value_ < 0 ? kMax : kMin;
    return *this;
  }
  constexpr Saturating& operator*=(Saturating other) {
    const bool negative = (value_ < 0) != (other.value_ < 0);
    if (__builtin_mul_overflow(value_, other.value_, &value_)) value_ = negative ? kMin : kMax;
    return *this;
  }
  /// A division by zero gives the bound that has the dividend's sign, and 0 / 0 is 0.
  constexpr Saturating& operator/=(Saturating other) {
    if (other.value_ == -1) return *this *= -1;
    if (other.value_ != 0) {
      value_ /= other.value_;
    } else if (value_ != 0) {
      value_ = value_ < 0 ? kMin : kMax;
    }
    return *this;
  }
  /// The remainder of a division by zero is 0.
  constexpr Saturating& operator%=(Saturating other) {
    value_ = other.value_ == 0 || other.value_ == -1 ? 0 : value_ % other.value_;
    return *this;
  }
  constexpr Saturating& operator++() { return *this += 1; }
  constexpr Saturating& operator--() { return *this -= 1; }
  constexpr Saturating operator-() const { return Saturating() -= *this; }

  // These are templates, so that they match better than the built-in operators after a conversion to int64_t.
  friend constexpr Saturating operator+(WholeNumber auto a, WholeNumber auto b) { return Saturating(a) += b; }
  friend constexpr Saturating operator-(WholeNumber auto a, WholeNumber auto b) { return Saturating(a) -= b; }
  friend constexpr Saturating operator*(WholeNumber auto a, WholeNumber auto b) { return Saturating(a) *= b; }
  friend constexpr Saturating operator/(WholeNumber auto a, WholeNumber auto b) { return Saturating(a) /= b; }
  friend constexpr Saturating operator%(WholeNumber auto a, WholeNumber auto b) { return Saturating(a) %= b; }
  friend constexpr int64_t& operator+=(int64_t& sum, Saturating other) { return sum = Saturating(sum) += other; }
  friend constexpr int64_t& operator-=(int64_t& sum, Saturating other) { return sum = Saturating(sum) -= other; }

 private:
  int64_t value_ = 0;
};

}  // namespace trireme

// std::chrono computes in the common type of its operands, so conversions between units saturate too.
template <typename T>
requires std::is_arithmetic_v<T>
struct std::common_type<trireme::Saturating, T> : std::conditional<std::integral<T>, trireme::Saturating, T> {
};
template <typename T>
requires std::is_arithmetic_v<T>
struct std::common_type<T, trireme::Saturating> : std::common_type<trireme::Saturating, T> {
};

template <>
struct std::numeric_limits<trireme::Saturating> : std::numeric_limits<int64_t> {};

template <>
struct fmt::formatter<trireme::Saturating> : fmt::formatter<int64_t> {};
