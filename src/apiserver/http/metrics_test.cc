#include "apiserver/http/metrics.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::apiserver {
namespace {

TEST(RequestMetrics, RefusalsUnderLoadAreTerminationsAndRefusedEvictionsAreNot) {
  Metrics counted({});
  RequestInfo info;
  info.is_resource = true;
  info.verb = "create";
  info.version = "v1";
  info.resource = "pods";
  info.subresource = "eviction";
  counted.finished(info, false, 429, {});
  EXPECT_THAT(counted.text(), testing::Not(testing::HasSubstr("terminations_total{")));
  info.subresource.clear();
  counted.finished(info, false, 429, {});
  EXPECT_THAT(counted.text(), testing::HasSubstr(R"(apiserver_request_terminations_total{code="429",)"));
}

}  // namespace
}  // namespace trireme::apiserver
