#include "controllers/certificates/serving_approver.h"

#include <gtest/gtest.h>

#include "controllers/certificates/server_names.h"

namespace trireme::controllers {
namespace {

using api::corev1::Node;
using Strings = std::vector<std::string>;

Node node(const std::string& name, const std::vector<std::pair<std::string, std::string>>& addresses) {
  Node out;
  out.metadata.name = name;
  for (const auto& [type, address] : addresses) {
    auto& entry = out.status.addresses.emplace_back();
    entry.type = type;
    entry.address = address;
  }
  return out;
}

TEST(ServingNamesTest, AreTheNodesOwnAndNobodyElses) {
  const Node own = node("n1", {{"InternalIP", "192.0.2.1"},
                               {"ExternalIP", "198.51.100.1"},
                               {"InternalIP", "2001:db8::1"},
                               {"Hostname", "n1.example"},
                               {"InternalIP", "192.0.2.9"},
                               {"Hostname", "kubernetes.default.svc"},
                               {"InternalIP", "10.96.0.1"},
                               {"InternalIP", "::ffff:10.96.0.1"},
                               {"InternalIP", "::ffff:192.0.2.9"},
                               {"InternalIP", "127.0.0.1"},
                               {"InternalIP", "::ffff:127.0.0.1"},
                               {"InternalIP", "::1"}});
  const std::vector<std::shared_ptr<const Node>> all{std::make_shared<Node>(own),
                                                     std::make_shared<Node>(node("n2", {{"InternalIP", "192.0.2.9"}}))};
  const ReservedNames reserved{{"10.96.0.1"}};
  struct Case {
    const char* what;
    Strings dns;
    Strings addresses;
    const char* refusal;  ///< Null: it may.
  };
  const Case cases[] = {
      {"its name and its addresses", {"n1"}, {"192.0.2.1", "198.51.100.1", "2001:db8::1"}, nullptr},
      {"an address written otherwise", {"n1"}, {"2001:DB8:0::1"}, nullptr},
      {"its name alone", {"n1"}, {}, nullptr},
      {"another's name", {"n2"}, {"192.0.2.1"}, "the DNS name n2 is not the node's"},
      {"the API server's name", {"kubernetes.default"}, {}, "the DNS name kubernetes.default is not the node's"},
      {"one that it has written into its status",
       {"kubernetes.default.svc"},
       {},
       "the DNS name kubernetes.default.svc is not the node's"},
      {"an address as a name", {"192.0.2.1"}, {}, "the DNS name 192.0.2.1 is not the node's"},
      {"a name as an address", {}, {"n1.example"}, "the address n1.example is not in the node's status"},
      {"an unknown address", {"n1"}, {"192.0.2.7"}, "the address 192.0.2.7 is not in the node's status"},
      {"one that another node has, too", {"n1"}, {"192.0.2.9"}, "the address 192.0.2.9 is also that of node n2"},
      {"a service's", {"n1"}, {"10.96.0.1"}, "the address 10.96.0.1 is the cluster's own"},
      {"a service's in disguise", {}, {"::ffff:10.96.0.1"}, "the address ::ffff:10.96.0.1 is the cluster's own"},
      {"another node's in disguise", {}, {"::ffff:192.0.2.9"}, "the address ::ffff:192.0.2.9 is also that of node n2"},
      {"loopback", {}, {"127.0.0.1"}, "the address 127.0.0.1 is no node's alone"},
      {"loopback of IPv6", {}, {"::1"}, "the address ::1 is no node's alone"},
      {"loopback in disguise", {}, {"::ffff:127.0.0.1"}, "the address ::ffff:127.0.0.1 is no node's alone"},
  };
  for (const Case& each : cases) {
    net::CertificateInfo info;
    info.dns_names = each.dns;
    info.ip_addresses = each.addresses;
    const Status status = check_serving_names(info, own, all, reserved);
    if (each.refusal) {
      EXPECT_EQ(status.message(), each.refusal) << each.what;
    } else {
      EXPECT_TRUE(status.ok()) << each.what << ": " << status.message();
    }
  }
}

TEST(ServingNamesTest, ANodeNamedAsTheApiServerSpeaksNotForIt) {
  for (const char* name :
       {"localhost", "kubernetes", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"}) {
    net::CertificateInfo info;
    info.dns_names = {name};
    EXPECT_FALSE(check_serving_names(info, node(name, {}), {}, {}).ok()) << name;
  }
}

TEST(ServingNamesTest, CoverNoNameOfAServerOrAService) {
  const ReservedNames reserved{{"API.Example.com.", "*.lb.example.com", "kubernetes.default.svc.corp.internal",
                                "198.51.100.7", "web.shop", "*.web.shop"}};
  const NodePointers others{std::make_shared<Node>(node("n2", {{"ExternalDNS", "N2.example.com."}}))};
  const auto approved = [&](const std::string& name) {
    net::CertificateInfo info;
    info.dns_names = {name};
    return check_serving_names(info, node(name, {{"InternalIP", "198.51.100.7"}}), others, reserved).ok();
  };
  for (const char* name :
       {"api.example.com", "api.example.com.", "API.example.com", "eu.lb.example.com", "*.example.com", "hook.ns.svc",
        "a.hook.ns.svc", "hook.ns.svc.other", "x.cluster.local", "corp.internal", "x.corp.internal", "web.shop",
        "web-0.web.shop", "10-0-0-1.ns.pod", "a.localhost", "198.51.100.7", "n2.example.com"}) {
    EXPECT_FALSE(approved(name)) << name;
  }
  for (const char* name : {"n1", "web", "n1.example.com", "a.b.lb.example.com", "svc", "mycorp.internal"})
    EXPECT_TRUE(approved(name)) << name;
}

TEST(ServingNamesTest, CoverNoAddressThatAServiceMayGet) {
  const ReservedNames reserved{{"10.96.0.0/12", "fd00:10:96::/112"}, *parse_ranges({"203.0.113.5-203.0.113.9"})};
  const auto approved = [&](const std::string& address) {
    net::CertificateInfo info;
    info.ip_addresses = {address};
    return check_serving_names(info, node("n1", {{"InternalIP", address}}), {}, reserved).ok();
  };
  for (const char* address : {"10.97.3.4", "::ffff:10.97.3.4", "fd00:10:96::5", "203.0.113.9"})
    EXPECT_FALSE(approved(address)) << address;
  EXPECT_TRUE(approved("203.0.113.10"));
}

TEST(ServerNamesTest, LeaveOutServersThatHaveLeft) {
  api::corev1::ConfigMap map;
  map.data["192.0.2.1_6443"] = "a,192.0.2.1";
  map.data["_2001_db8__2__6443"] = "b";
  EXPECT_EQ(read_server_names(map, {}), (Strings{"a", "192.0.2.1", "b"}));
  EXPECT_EQ(read_server_names(map, {"https://[2001:db8::2]:6443"}), (Strings{"a", "192.0.2.1"}));
}

}  // namespace
}  // namespace trireme::controllers
