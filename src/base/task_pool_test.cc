#include "base/task_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <barrier>
#include <future>
#include <numeric>
#include <thread>
#include <utility>
#include <vector>

#include "support/eventually.h"

namespace trireme {
namespace {

TEST(TaskGroupTest, StartersThatFillThePoolDoNotWaitForEachOther) {
  std::atomic<int> done = 0;
  {
    TaskPool pool(2);
    for (int i = 0; i < 8; ++i) {
      pool.post([&] {
        TaskGroup group(pool);
        for (int j = 0; j < 4; ++j) group.post([&] { ++done; });
      });
    }
    while (done < 32) std::this_thread::yield();
  }
  EXPECT_EQ(done, 32);
}

TEST(TaskGroupTest, APoolThatHasStoppedLosesNoTask) {
  TaskPool pool(2);
  pool.shut_down();
  int done = 0;
  TaskGroup group(pool);
  for (int i = 0; i < 3; ++i) group.post([&] { ++done; });
  group.wait();
  EXPECT_EQ(done, 3);
}

TEST(TaskPoolTest, EveryTaskOfAnUnlimitedPoolRunsWhileTheOthersWait) {
  constexpr int kTasks = 100;
  std::barrier all_at_once(kTasks + 1);  // It outlives the pool's threads.
  TaskPool pool(TaskPool::kUnlimited);
  for (int i = 0; i < kTasks; ++i) pool.post([&] { all_at_once.arrive_and_wait(); });
  all_at_once.arrive_and_wait();
}

TEST(TaskChainTest, TasksRunInOrderAndOneAtATime) {
  TaskPool pool(8);
  std::vector<int> order;  // without a lock: a thread sanitizer sees two tasks at once, too
  {
    TaskChain chain(pool);
    std::promise<void> last;
    for (int i = 0; i < 100; ++i) chain.post([&, i] { order.push_back(i); });
    chain.post([&] { last.set_value(); });
    last.get_future().wait();
  }
  std::vector<int> expected(100);
  std::iota(expected.begin(), expected.end(), 0);
  EXPECT_EQ(order, expected);
}

TEST(TaskChainTest, AStopWaitsForTheRunningTaskAndDropsTheRest) {
  TaskPool pool(2);
  TaskChain chain(pool);
  std::promise<void> begun;
  std::promise<void> may_end;
  std::atomic<bool> ended = false;
  bool second = false;
  chain.post([&] {
    begun.set_value();
    may_end.get_future().wait();
    ended = true;
  });
  chain.post([&] { second = true; });
  begun.get_future().wait();
  EXPECT_EQ(chain.waiting(), 1U);
  std::jthread stopper([&] { chain.stop(); });
  while (chain.waiting() > 0) std::this_thread::yield();
  EXPECT_FALSE(ended);
  may_end.set_value();
  stopper.join();
  EXPECT_TRUE(ended);
  chain.post([&] { second = true; });
  pool.shut_down();
  EXPECT_FALSE(second);
}

TEST(TaskPoolWaiting, ATaskThatWaitsForAnotherProgramLetsTheNextOneRun) {
  std::promise<void> answered;
  const std::shared_future<void> answer = answered.get_future();
  TaskPool pool(1);
  pool.post([&] {
    const TaskPool::Waiting waiting;
    answer.wait_for(std::chrono::seconds(20));
  });
  pool.post([&] { answered.set_value(); });
  EXPECT_EQ(answer.wait_for(std::chrono::seconds(10)), std::future_status::ready);
}

TEST(TaskPoolWaiting, ThreadsOverTheLimitAreKeptForTheNextBurst) {
  constexpr int kTasks = 8;
  std::atomic<int> started = 0;
  std::atomic<int> ended = 0;
  std::barrier all_at_once(kTasks + 1);
  TaskPool pool(1);
  for (int burst = 1; burst <= 20; ++burst) {
    for (int i = 0; i < kTasks; ++i) {
      pool.post([&] {
        thread_local bool is_counted = false;
        if (!std::exchange(is_counted, true)) ++started;
        {
          const TaskPool::Waiting waiting;
          all_at_once.arrive_and_wait();
        }
        ++ended;
      });
    }
    all_at_once.arrive_and_wait();
    // The pool replaces a thread that still waits.
    ASSERT_TRUE(test::Eventually{}([&] { return ended == burst * kTasks; }));
  }
  EXPECT_EQ(started, kTasks);
}

TEST(TaskPoolWaiting, IdleThreadsDoNotRaiseTheLimit) {
  constexpr int kTasks = 8;
  std::barrier all_at_once(kTasks + 1);
  int done = 0;
  std::atomic<int> at_once = 0;
  {
    TaskPool pool(1);
    for (int i = 0; i < kTasks; ++i) {
      pool.post([&] {
        const TaskPool::Waiting waiting;
        all_at_once.arrive_and_wait();
      });
    }
    all_at_once.arrive_and_wait();
    for (int i = 0; i < 1000; ++i) {
      pool.post([&] {
        EXPECT_EQ(++at_once, 1);
        std::this_thread::yield();
        ++done;
        --at_once;
      });
    }
  }
  EXPECT_EQ(done, 1000);
}

}  // namespace
}  // namespace trireme
