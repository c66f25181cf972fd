#include "apiserver/admission/dynamic/by_resource.h"

#include <gtest/gtest.h>

#include "apiserver/admission/dynamic/matcher.h"

namespace trireme::apiserver::admission {
namespace {

TEST(ByResourceTest, KeepsEveryPatternThatCanMatchInItsOrder) {
  struct Hook {
    std::string pattern;
    Matcher matcher;
  };
  ByResource<Hook>::List all;
  for (const char* pattern : {"*/scale", "pods/exec", "podtemplates", "*", "nodes/pods", "pods", "*/*", "pods/*"}) {
    registration::MatchResources resources;
    resources.resource_rules.emplace_back().rule_with_operations.rule.resources = {"services"};
    resources.resource_rules.emplace_back().rule_with_operations.rule.resources = {"secrets", pattern};
    all.push_back(std::make_shared<const Hook>(Hook{pattern, Matcher(resources)}));
  }
  const ByResource<Hook> hooks(all);
  const auto patterns_for = [&](std::string_view resource) {
    std::string patterns;
    for (const auto& hook : hooks.of(resource)) patterns += hook->pattern + " ";
    return patterns;
  };
  EXPECT_EQ(patterns_for("pods"), "*/scale pods/exec * pods */* pods/* ");
  EXPECT_EQ(patterns_for("widgets"), "*/scale * */* ");
  EXPECT_EQ(hooks.of("services"), all);
}

}  // namespace
}  // namespace trireme::apiserver::admission
