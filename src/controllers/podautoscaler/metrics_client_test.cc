#include "controllers/podautoscaler/metrics_client.h"

#include <gtest/gtest.h>

#include "client/testing/scripted_transport.h"

namespace trireme::controllers {
namespace {

TEST(MetricsClient, ReadsJsonFromAnAdapterThatHasNoProtobuf) {
  const auto adapter = std::make_shared<client::ScriptedTransport>();
  net::Response answer;
  answer.status = 200;
  answer.body = R"({"apiVersion":"metrics.k8s.io/v1beta1","kind":"PodMetricsList","items":[
      {"metadata":{"name":"web"},"window":"15s","containers":[{"name":"c","usage":{"cpu":"250m"}}]}]})";
  adapter->answer(std::move(answer));
  MetricsClient metrics{client::Client(std::make_shared<client::RawClient>(adapter, "autoscaler"))};

  const auto usage = metrics.resource("default", {}, "cpu", "");
  ASSERT_TRUE(usage.ok()) << usage.status().to_string();
  EXPECT_EQ(usage->at("web").value, 250);
}

}  // namespace
}  // namespace trireme::controllers
