#include "apiserver/authz/coverage.h"

#include <gmock/gmock.h>

namespace trireme::apiserver::authz {
namespace {

std::vector<std::string> numbered_words(size_t count) {
  std::vector<std::string> words;
  for (size_t i = 0; i < count; ++i) words.push_back("w" + std::to_string(i));
  return words;
}

api::rbacv1::PolicyRule wide_rule(size_t count) {
  api::rbacv1::PolicyRule rule;
  rule.verbs = {"get"};
  rule.api_groups = rule.resources = rule.resource_names = numbered_words(count);
  return rule;
}

TEST(Coverage, TheListOfMissingPermissionsIsCutShort) {
  const std::vector<std::string> missing = not_covered({}, {wide_rule(200)});
  EXPECT_LT(missing.size(), 4000U);
  EXPECT_EQ(missing.front(), R"({APIGroups:["w0"], Resources:["w0"], ResourceNames:["w0"], Verbs:["get"]})");
  EXPECT_EQ(missing.back(), "(further permissions are not listed)");
}

TEST(Coverage, AWideRuleIsCoveredByAWildcard) {
  EXPECT_THAT(not_covered({.resources = {{{"*"}, {"*"}, {"*"}, {}}}}, {wide_rule(200)}), testing::IsEmpty());
}

TEST(Coverage, RulesThatTakeTooLongAreNotCovered) {
  const UserRules held{.resources = {{{"get"}, {"*"}, {"*"}, numbered_words(5000)}}};
  EXPECT_THAT(not_covered(held, {wide_rule(5000)}), testing::ElementsAre(testing::HasSubstr("too many combinations")));
}

}  // namespace
}  // namespace trireme::apiserver::authz
