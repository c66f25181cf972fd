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

TEST(RequestMetrics, NamesThatAClientInventsAreNoLabels) {
  Metrics counted({});
  RequestInfo info;
  info.verb = "invented";
  counted.finished(info, false, 403, {});
  info.is_resource = true;
  info.verb = "get";
  info.version = "v1";
  info.resource = "pods";
  for (const bool custom : {false, true}) {
    for (const char* subresource : {"invented", "status"}) {
      info.subresource = subresource;
      counted.finished(info, custom, 403, {});
    }
  }
  EXPECT_THAT(counted.text(), testing::Not(testing::ContainsRegex("invented|INVENTED")));
  EXPECT_THAT(counted.text(), testing::HasSubstr(R"(subresource="status",verb="GET",version="v1"} 2)"));
  EXPECT_THAT(counted.text(), testing::HasSubstr(R"(subresource="",verb="GET",version=""} 2)"));
}

}  // namespace
}  // namespace trireme::apiserver
