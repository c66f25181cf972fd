#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "cri.grpc.pb.h"
#include "kubelet/cri/grpc_call.h"
#include "kubelet/cri/grpc_convert.h"
#include "kubelet/cri/runtime.h"
#include "support/eventually.h"
#include "support/temp_folder.h"

namespace trireme::kubelet::cri {
namespace {

/// Counts the calls of one method, and withholds their answers while `is_held`.
struct HeldCalls {
  grpc::Status answer(const grpc::ServerContext& context) {
    ++count;
    while (is_held && !context.IsCancelled()) std::this_thread::sleep_for(std::chrono::milliseconds(2));
    return grpc::Status::OK;
  }

  std::atomic<bool> is_held = true;
  std::atomic<int> count = 0;
};

struct SilentRuntime final : wire::RuntimeService::Service {
  grpc::Status Status(grpc::ServerContext* context, const wire::StatusRequest* /*request*/,
                      wire::StatusResponse* /*response*/) override {
    return statuses.answer(*context);
  }
  grpc::Status ExecSync(grpc::ServerContext* context, const wire::ExecSyncRequest* /*request*/,
                        wire::ExecSyncResponse* /*response*/) override {
    return commands.answer(*context);
  }

  HeldCalls statuses;
  HeldCalls commands;
};

class SilentConnectionTest : public testing::Test {
 protected:
  ~SilentConnectionTest() override { stop_.request_stop(); }

  void start_command(Duration silent_after, Seconds timeout) {
    runtime_ = grpc_runtime("unix://" + socket_, {}, silent_after);
    command_ = std::async(std::launch::async, [this, timeout] {
      return runtime_->exec_sync("app", {"drain"}, timeout, stop_.get_token()).status();
    });
  }

  const test::TempFolder folder_;
  const std::string socket_ = folder_.path() + "/runtime.sock";
  SilentRuntime first_;
  SilentRuntime second_;
  const std::shared_ptr<grpc::Server> server_ = serve_locally(socket_, first_).value();
  std::shared_ptr<Runtime> runtime_;
  std::stop_source stop_;
  std::future<Status> command_;
};

TEST_F(SilentConnectionTest, ACommandEndsUnansweredWhenANewConnectionAnswers) {
  start_command(std::chrono::milliseconds(100), Seconds(1));
  ASSERT_TRUE(test::Eventually{}([&] { return first_.commands.count == 2; })) << "the command, and the runtime's check";
  second_.statuses.is_held = second_.commands.is_held = false;
  const auto successor = serve_locally(socket_, second_).value();

  ASSERT_TRUE(runtime_->status().ok());
  ASSERT_EQ(command_.wait_for(Seconds(30)), std::future_status::ready);
  EXPECT_TRUE(command_.get().is(Reason::kServiceUnavailable));
  EXPECT_EQ(second_.commands.count, 0) << "the caller decides whether the command runs again";
  EXPECT_TRUE(runtime_->exec_sync("app", {"drain"}, Seconds(0), {}).ok());
}

TEST_F(SilentConnectionTest, ACommandOutlastsAPauseOfTheRuntime) {
  start_command(Seconds(3), Seconds(0));
  ASSERT_TRUE(test::Eventually{}([&] { return first_.commands.count == 1; }));
  auto status = std::async(std::launch::async, [&] { return runtime_->status().status(); });
  EXPECT_TRUE(test::Eventually{}([&] { return first_.statuses.count == 2; })) << "the second is on a new connection";
  first_.statuses.is_held = false;

  EXPECT_TRUE(status.get().ok());
  first_.commands.is_held = false;
  EXPECT_TRUE(command_.get().ok());
  EXPECT_EQ(first_.commands.count, 1);
}

}  // namespace
}  // namespace trireme::kubelet::cri
