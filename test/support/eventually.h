#pragma once

#include <chrono>
#include <thread>

namespace trireme::test {

/// Polls a condition in real time, for changes that no event reports and no virtual clock drives.
///
///     constexpr test::Eventually eventually{.limit = std::chrono::seconds(10)};
///     EXPECT_TRUE(eventually([&] { return linux::exists(path); }));
struct Eventually {
  std::chrono::milliseconds limit = std::chrono::seconds(20);
  std::chrono::milliseconds pause{10};  ///< Between two checks. With zero, the thread only yields.

  /// Whether `holds` returned true within `limit`.
  template <typename Condition>
  bool operator()(Condition&& holds) const {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    while (!holds()) {
      if (std::chrono::steady_clock::now() > deadline) return false;
      if (pause.count() == 0) std::this_thread::yield();
      std::this_thread::sleep_for(pause);
    }
    return true;
  }
};

}  // namespace trireme::test
