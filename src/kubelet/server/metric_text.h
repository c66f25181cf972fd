#pragma once

#include <fmt/format.h>

#include <map>
#include <string>
#include <string_view>

#include "base/metrics.h"

namespace trireme::kubelet {

/// Collects samples in any order, and writes them family by family in Prometheus' text format.
class MetricText {
 public:
  /// `suffix` follows every value: a timestamp.
  explicit MetricText(std::string suffix = {}) : suffix_(std::move(suffix)) {}

  /// `name` and `help` are literals. `labels` come from `metrics::label_text`. A name that ends with "_total" is a
  /// counter's.
  template <typename Number>
  void add(std::string_view name, std::string_view help, std::string_view labels, Number value) {
    std::string& family = families_[name];
    if (family.empty()) metrics::print_head(family, name, name.ends_with("_total") ? "counter" : "gauge", help);
    fmt::format_to(std::back_inserter(family), "{}{} {}{}\n", name, labels, value, suffix_);
  }

  std::string text() const {
    std::string all;
    for (const auto& [name, family] : families_) all += family;
    return all;
  }

 private:
  const std::string suffix_;
  std::map<std::string_view, std::string> families_;
};

inline double in_seconds(uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e9; }

}  // namespace trireme::kubelet
