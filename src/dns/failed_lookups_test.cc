#include "dns/failed_lookups.h"

#include <gtest/gtest.h>

namespace trireme::dns {
namespace {

/// The reason that is noted for a response; empty if there is none.
std::string noted_for(const char* text, uint8_t code = rcode::kNxDomain, uint8_t asked = type::kA) {
  Name domain, name;
  EXPECT_TRUE(parse_name("cluster.local", domain) && parse_name(text, name));
  std::vector<uint8_t> response(kHeaderSize + name.size + 4);
  response[3] = code;
  std::ranges::copy(name.wire(), &response[kHeaderSize]);
  response[response.size() - 3] = asked;
  Records records;
  records.set_namespace("shop", true);
  for (const char* service : {"db", "shop"}) {
    auto object = std::make_shared<api::corev1::Service>();
    object->metadata.namespace_ = "shop";
    object->metadata.name = service;
    object->spec.cluster_ip = "None";
    records.apply(nullptr, std::shared_ptr<const api::corev1::Service>(object));
  }
  const auto failures = std::make_shared<api::RecentFailures>();
  FailedLookups(failures, domain, {"corp.test"}, real_clock()).observe({.ss_family = AF_INET}, response, &records);
  return std::string(failures->list(0).text_at({"0", "reason"}));
}

TEST(FailedLookups, NotesOnlyTheEndOfASearch) {
  for (const char* name : {"db", "api.example.test", "db.shop.svc.cluster.local"})
    EXPECT_EQ(noted_for(name), "NXDOMAIN") << name;
  for (const char* name : {"example.test.shop.svc.cluster.local", "example.test.svc.cluster.local",
                           "example.test.cluster.local", "example.test.CORP.test"})
    EXPECT_EQ(noted_for(name), "") << name;
  EXPECT_EQ(noted_for("db.svc.cluster.local"), api::kSearchContinued);
  EXPECT_EQ(noted_for("example.test", rcode::kServFail), "SERVFAIL");
  EXPECT_EQ(noted_for("example.test", rcode::kNoError), "");
  EXPECT_EQ(noted_for("example.test", rcode::kNxDomain, type::kSrv), "");
}

TEST(FailedLookups, NotesFullNamesOfMembersAndOfUnknownNamespaces) {
  for (const char* name : {"primary.db.shop.svc.cluster.local", "queue-0.queue.shop.svc.cluster.local",
                           "db.typo.svc.cluster.local.cluster.local"})
    EXPECT_EQ(noted_for(name), "NXDOMAIN") << name;
  // Each is a try for a name that may well exist.
  for (const char* name :
       {"db.shop.shop.svc.cluster.local", "s3.test.shop.svc.cluster.local", "db.shop.svc.cluster.local.cluster.local"})
    EXPECT_EQ(noted_for(name), "") << name;
}

}  // namespace
}  // namespace trireme::dns
