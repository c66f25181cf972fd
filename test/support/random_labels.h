#pragma once

#include <random>
#include <string>

#include "api/types/metav1.h"

/// Labels and selectors from a small alphabet, so that they often match: for tests of an index against a scan.
namespace trireme::test {

class RandomLabels {
 public:
  explicit RandomLabels(unsigned seed) : random_(seed) {}

  size_t below(size_t end) { return random_() % end; }
  /// One of `count` words that begin with `prefix`.
  std::string word(const char* prefix, size_t count) { return prefix + std::to_string(below(count)); }

  api::Map<std::string> labels() {
    api::Map<std::string> labels;
    for (size_t left = below(4); left > 0; --left) labels[word("k", 3)] = word("v", 3);
    return labels;
  }

  /// May be empty. Values may be named twice.
  api::metav1::LabelSelector selector() {
    api::metav1::LabelSelector selector;
    if (below(2) == 0) selector.match_labels[word("k", 3)] = word("v", 3);
    for (size_t left = below(3); left > 0; --left) {
      auto& requirement = selector.match_expressions.emplace_back();
      requirement.key = word("k", 3);
      const size_t kind = below(6);
      requirement.operator_ = kind == 0 ? "Exists" : kind == 1 ? "DoesNotExist" : kind == 2 ? "NotIn" : "In";
      if (kind >= 2) requirement.values = {word("v", 3), word("v", 3)};
    }
    return selector;
  }

 private:
  std::mt19937 random_;
};

}  // namespace trireme::test
