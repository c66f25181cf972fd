#include "cel/checker.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/apiextensionsv1.h"
#include "cel/cost.h"

namespace trireme::cel {
namespace {

Type self_type() {
  const auto props = api::decode_json<api::apiextensionsv1::JSONSchemaProps>(R"({"type":"object","properties":{
      "count":{"type":"integer"},"text":{"type":"string"},
      "names":{"type":"array","maxItems":10,"items":{"type":"string","maxLength":25}}}})");
  return *type_of(**api::structural::compile(*props), "self", /*is_resource=*/false);
}

/// The type, or the first line of the errors.
std::string type_or_error(std::string_view text) {
  const auto type = check_text(text, {{"self", self_type()}});
  const std::string shown = type.ok() ? type->to_string() : type.status().message();
  return shown.substr(0, shown.find('\n'));
}

uint64_t cost_of(std::string_view text) {
  const Type self = self_type();
  const Expression expression = *parse(text);
  return estimate_cost(*check(expression, text, {{"self", self}}), self);
}

TEST(CheckerTest, InfersTypesThroughMacrosAndLiterals) {
  EXPECT_EQ(type_or_error("self.names.map(n, n.size())"), "list(int)");
  EXPECT_EQ(type_or_error("[] + [{'a': self.?count}]"), "list(map(string, optional_type(int)))");
  EXPECT_EQ(type_or_error("dyn(self).anything + 1"), "int");
}

TEST(CheckerTest, NamesTheFaultAndItsPlace) {
  EXPECT_EQ(type_or_error("self.cuont > 1"), "ERROR: <input>:1:5: undefined field 'cuont'");
  EXPECT_EQ(type_or_error("selv"), "ERROR: <input>:1:1: undeclared reference to 'selv' (in container '')");
  EXPECT_EQ(type_or_error("self.count == 'a'"),
            "ERROR: <input>:1:12: found no matching overload for '_==_' applied to '(int, string)'");
  EXPECT_EQ(type_or_error("[1, 'a']"), "ERROR: <input>:1:5: expected type 'int' but found 'string'");
  EXPECT_EQ(type_or_error("self.text.matches('(')"), "ERROR: <input>:1:19: invalid matches argument");
}

TEST(CheckerTest, RefusesLiteralPatternsThatCannotWork) {
  EXPECT_EQ(type_or_error("self.text.find('(')"), "ERROR: <input>:1:16: invalid find argument");
  EXPECT_EQ(type_or_error("self.text.findAll('(?=a)', 2)"), "ERROR: <input>:1:19: invalid findAll argument");
  EXPECT_EQ(type_or_error("'%d'.format([self.text])"),
            "ERROR: <input>:1:12: error during formatting: clause %d cannot be used on string");
  EXPECT_EQ(type_or_error("'%s %s'.format([1])"), "ERROR: <input>:1:15: index 1 out of range");
  EXPECT_EQ(type_or_error("'%s'.format([1, 2])"),
            "ERROR: <input>:1:12: too many arguments supplied to string.format (expected 1, got 2)");
  EXPECT_EQ(type_or_error("'%d%% %.1f %s'.format([self.count, dyn(self.text), self.names])"), "string");
}

TEST(CheckerTest, BindsOnlyWhereThatIsDeclared) {
  EXPECT_EQ(type_or_error("cel.bind(a, 1, a)"),
            "ERROR: <input>:1:9: undeclared reference to 'cel.bind' (in container '')");
  EXPECT_TRUE(check_text("cel.bind(a, 1, a)", {{"cel.bind", Type()}}).ok());
}

TEST(CheckerTest, TypesThatDoubleInEachStepStaySmall) {
  std::string text = "[1]";
  for (int i = 0; i < 100; ++i) text += ".map(a, {a: a})";
  EXPECT_LT(type_or_error(text).size(), 2000U);
}

TEST(CostTest, GrowsWithTheLimitsOfTheSchema) {
  EXPECT_EQ(cost_of("self.count > 1"), 3U);
  EXPECT_EQ(cost_of("self.names.all(n, n.contains('a'))"), 143U);
  EXPECT_EQ(cost_of("self.text.contains('a')"), 314'575U);
}

}  // namespace
}  // namespace trireme::cel
