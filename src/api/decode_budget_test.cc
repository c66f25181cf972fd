#include "api/decode_budget.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/strict_json.h"
#include "api/types/corev1.h"

namespace trireme::api {
namespace {

TEST(DecodeBudget, BothCodecsStopAtTheBudget) {
  corev1::Pod many;
  many.spec.containers.resize(1000);
  std::string proto;
  append_proto(type_info<corev1::Pod>(), &many, proto);
  for (const size_t containers : {size_t{500}, size_t{2000}}) {
    const bool fits = containers > 1000;
    corev1::Pod from_json, from_proto;
    std::vector<std::string> problems;
    DecodeBudget json_budget(containers * sizeof(corev1::Container));
    DecodeBudget proto_budget = json_budget;
    EXPECT_EQ(parse_json_strictly(type_info<corev1::Pod>(), encode_json(many), &from_json, problems,
                                  FirstFault::kOfDocument, &json_budget)
                  .ok(),
              fits);
    EXPECT_EQ(parse_proto(type_info<corev1::Pod>(), proto, &from_proto, proto_budget).ok(), fits);
    EXPECT_EQ(json_budget.exhausted(), !fits);
    EXPECT_EQ(proto_budget.exhausted(), !fits);
    EXPECT_LE(from_json.spec.containers.size(), containers);
    EXPECT_LE(from_proto.spec.containers.size(), containers);
  }
}

TEST(DecodeBudget, CountsAreUpperBoundsOfTheValues) {
  EXPECT_EQ(count_json_values(R"({"a":[1,2,{"b":"[,\",{"}]})"), 6U);
  EXPECT_EQ(count_yaml_values("a:\n- 1\n- b: http://x-y\n-\n"), 6U);
  EXPECT_GE(count_proto_values(std::string("\x22\x00\x22\x00\x22\x00", 6)), 3U);
}

}  // namespace
}  // namespace trireme::api
