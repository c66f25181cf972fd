#include "node/portmap_rules.h"

#include <gtest/gtest.h>

#include "api/value.h"
#include "base/base64.h"

namespace trireme::node {
namespace {

std::string cached(const std::string& plugins, const std::string& capabilities) {
  return R"({"kind": "cniCacheV1", "containerId": "abc", "ifName": "eth0", "config": ")" +
         base64_encode(R"({"cniVersion": "0.4.0", "name": "trireme", "plugins": )" + plugins + "}") +
         R"(", "capabilityArgs": )" + capabilities +
         R"(, "result": {"interfaces": [{"name": "veth1"}, {"name": "eth0", "sandbox": "/run/netns/a"}]}})";
}

constexpr const char* kPlugins = R"([{"type": "bridge"}, {"type": "portmap", "snat": true}])";
constexpr const char* kMappings = R"({"portMappings": [{"HostPort": 6379, "ContainerPort": 6379, "Protocol": "tcp"}]})";

TEST(PortmapCall, RepeatsWhatTheCniLibraryPassed) {
  const auto call = portmap_call(cached(kPlugins, kMappings));
  ASSERT_TRUE(call);
  EXPECT_EQ(call->sandbox_id, "abc");
  EXPECT_EQ(call->interface, "eth0");
  EXPECT_EQ(call->network_namespace, "/run/netns/a");
  EXPECT_EQ(*api::parse_value(call->input), *api::parse_value(R"({
      "type": "portmap", "snat": true, "name": "trireme", "cniVersion": "0.4.0",
      "runtimeConfig": {"portMappings": [{"HostPort": 6379, "ContainerPort": 6379, "Protocol": "tcp"}]},
      "prevResult": {"interfaces": [{"name": "veth1"}, {"name": "eth0", "sandbox": "/run/netns/a"}]}})"));
}

TEST(PortmapCall, IsNoneWithoutHostPortsOrThePlugin) {
  EXPECT_FALSE(portmap_call(cached(kPlugins, R"({"portMappings": []})")));
  EXPECT_FALSE(portmap_call(cached(R"([{"type": "cilium-cni"}])", kMappings)));
  EXPECT_FALSE(portmap_call(cached("7", kMappings)));
  EXPECT_FALSE(portmap_call(""));
}

}  // namespace
}  // namespace trireme::node
