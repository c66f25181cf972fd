#include "api/level.h"

#include <gtest/gtest.h>

namespace trireme::api {
namespace {

/// Which of a few resources are served under `items`.
std::string served_under(const std::vector<std::string>& items) {
  Level level;
  if (const Status applied = level.apply_runtime_config(items); !applied.ok()) return applied.message();
  std::string names;
  for (const ResourceInfo& resource : level.served_resources()) {
    for (const char* name : {"secrets", "daemonsets", "deployments", "jobs"}) {
      if (resource.resource == name) names += resource.resource + " ";
    }
  }
  return names;
}

TEST(RuntimeConfig, TheMostSpecificItemDecidesInAnyOrder) {
  ASSERT_LE(resources().size(), Level().switched_off.size());
  EXPECT_EQ(served_under({"api/all=true", "api/beta=false", "x.example.com/v1alpha1"}),
            "secrets daemonsets deployments jobs ");
  EXPECT_EQ(served_under({"batch/v1=false"}), "secrets daemonsets deployments ");
  EXPECT_EQ(served_under({"apps/v1/daemonsets=False", "apps/v1", "api/all=0", "api/v1=true"}), "secrets deployments ");
  EXPECT_EQ(served_under({"v1/secrets=false"}), "daemonsets deployments jobs ");
  EXPECT_EQ(served_under({"batch/v1=no"}), "flag --runtime-config: \"batch/v1=no\" must end with =true or =false");
}

}  // namespace
}  // namespace trireme::api
