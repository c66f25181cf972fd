#include <gtest/gtest.h>

#include "kubelet/probes/handlers.h"
#include "support/broken_grpc_server.h"

namespace trireme::kubelet {
namespace {

TEST(GrpcProbe, FailsWhenTheAnswerHasNoStatus) {
  const test::BrokenGrpcServer server;
  api::corev1::GRPCAction action;
  action.port = server.port();
  EXPECT_FALSE(run_grpc(action, "127.0.0.1", std::chrono::seconds(30)).success);
}

}  // namespace
}  // namespace trireme::kubelet
