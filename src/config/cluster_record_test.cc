#include "config/cluster_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::config {
namespace {

const ClusterRecord kRecorded{"10.244.0.0/16", "10.97.0.0/16", "cluster.local"};

TEST(ClusterRecord, RangesMayGrowAndGetASecondFamily) {
  EXPECT_TRUE(check_compatible(kRecorded, kRecorded).ok());
  EXPECT_TRUE(check_compatible(kRecorded, {"10.240.0.0/12", "10.97.0.0/16,fd00:96::/112", "cluster.local"}).ok());
  EXPECT_TRUE(check_compatible({"", "10.96.0.0/16", "a"}, {"10.1.0.0/16", "10.96.0.0/12", "a"}).ok());
}

TEST(ClusterRecord, AContradictionNamesTheFlagAndItsRecordedValue) {
  const auto refusal = [](const ClusterRecord& wanted) { return check_compatible(kRecorded, wanted).message(); };
  for (const char* pods : {"10.42.0.0/16", "10.244.0.0/17", "fd00:244::/56", "fd00:244::/56,10.244.0.0/16", ""}) {
    EXPECT_THAT(refusal({pods, kRecorded.service_cidr, "cluster.local"}),
                testing::HasSubstr("--cluster-cidr: this cluster has 10.244.0.0/16"));
  }
  // The second one contains the range, but moves the API's address.
  for (const char* services : {"10.43.0.0/16", "10.96.0.0/12"}) {
    EXPECT_THAT(refusal({kRecorded.cluster_cidr, services, "cluster.local"}),
                testing::HasSubstr("--service-cluster-ip-range: this cluster has 10.97.0.0/16"));
  }
  EXPECT_THAT(refusal({kRecorded.cluster_cidr, kRecorded.service_cidr, "other"}),
              testing::HasSubstr("--cluster-domain: this cluster has cluster.local"));
}

TEST(ClusterRecord, IsReadAsWrittenAndNeverInPart) {
  const test::TempFolder folder;
  EXPECT_TRUE(read_cluster_record(folder.path()).status().is(Reason::kNotFound));
  EXPECT_EQ(recorded_node_name(folder.path()), "");
  ASSERT_TRUE(write_cluster_record(folder.path(), kRecorded).ok());
  ASSERT_TRUE(record_node_name(folder.path(), "first").ok());
  EXPECT_EQ(read_cluster_record(folder.path()).value(), kRecorded);
  EXPECT_EQ(recorded_node_name(folder.path()), "first");
  ASSERT_TRUE(linux::write_file(cluster_record_file(folder.path()), R"({"cluster-cidr":"10.)").ok());
  EXPECT_THAT(read_cluster_record(folder.path()).status().message(), testing::HasSubstr("cluster.json is damaged"));
}

}  // namespace
}  // namespace trireme::config
