#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/apiextensionsv1.h"
#include "cel/evaluate.h"
#include "cel/functions.h"

namespace trireme::cel {
namespace {

constexpr std::string_view kObject = R"({"name":"web","replicas":3,"min":1,"max":5,"ratio":2,"list":["a","b","c"],
  "map":{"a-b":"1","x":"y"},"ports":[{"name":"http","port":80},{"name":"dns","port":53}],"at":"2026-01-02T03:04:05Z"})";

constexpr std::string_view kSchema = R"({"type":"object","x-kubernetes-preserve-unknown-fields":true,
  "properties":{"ratio":{"type":"number"},"at":{"type":"string","format":"date-time"}}})";

/// The value as JSON, or what went wrong.
std::string run(std::string_view text) {
  const auto object = api::parse_value(kObject);
  const auto schema = api::structural::compile(*api::decode_json<api::apiextensionsv1::JSONSchemaProps>(kSchema));
  const auto expression = parse(text);
  if (!expression.ok()) return expression.status().message();
  Budget budget(100'000);
  const auto value = evaluate(*expression, Variables{{"self", Value::of(*object, schema->get())}}, budget);
  if (!value.ok()) return value.status().message();
  if (const auto* number = value->as<uint64_t>()) return std::to_string(*number) + "u";
  const auto json = to_json_value(*value);
  return json.ok() ? api::to_json(*json) : json.status().message();
}

struct Case {
  const char* expression;
  const char* expected;
};

class Expressions : public testing::TestWithParam<Case> {};

TEST_P(Expressions, HaveTheValue) {
  EXPECT_EQ(run(GetParam().expression), GetParam().expected) << GetParam().expression;
}

constexpr Case kOperators[] = {
    {"1 + 2 * 3 - 4 / 2 % 3", "5"},
    {"-7 / 2", "-3"},
    {"-(1 + 2)", "-3"},
    {"7u + 1u", "8u"},
    {"0x10 + 1", "17"},
    {"1.5e3 + .5", "1500.5"},
    {"9223372036854775807 + 1", "integer overflow"},
    {"1 / 0", "division by zero"},
    {"1 == 1.0 && 1u == 1", "true"},
    {"1 < 2 && 'a' < 'b' && !(2 <= 1)", "true"},
    {"true ? 1 : 2", "1"},
    {"false || 1 / 0 == 1 || true", "true"},
    {"true && 1 / 0 == 1", "division by zero"},
    {"1 in [1, 2] && !(3 in [1, 2]) && 'x' in {'x': 1}", "true"},
    {"[1] + [2, 3]", "[1,2,3]"},
    {"'a' + \"b\" + r'\\n' + '\\n\\u00e9'", "\"ab\\\\n\\né\""},
    {"{'a': 1, 'b': [2]}", "{\"a\":1,\"b\":[2]}"},
    {"1 + 'a'", "no such overload"},
};
INSTANTIATE_TEST_SUITE_P(Operators, Expressions, testing::ValuesIn(kOperators));

constexpr Case kObjects[] = {
    {"self.min <= self.replicas && self.replicas <= self.max", "true"},
    {"self.ratio / 4.0", "0.5"},
    {"self.map.a__dash__b", "\"1\""},
    {"self.map['a-b']", "\"1\""},
    {"has(self.name) && !has(self.other)", "true"},
    {"self.other", "no such key: other"},
    {"self.list[3]", "index out of bounds: 3"},
    {"self.?other.orValue('none')", "\"none\""},
    {"self.list[?5].hasValue()", "false"},
    {"self.at.getFullYear() == 2026 && self.at.getMonth() == 0", "true"},
    {"self.at + duration('24h') > timestamp('2026-01-03T00:00:00Z')", "true"},
    {"timestamp('9999-12-31T23:59:59Z') > timestamp('3000-01-01T00:00:00Z')", "true"},
    {"string(timestamp('0001-01-01T00:00:01Z') - duration('1ns'))", "\"0001-01-01T00:00:00.999999999Z\""},
    {"string(timestamp('0001-01-01T00:00:00Z'))", "\"0001-01-01T00:00:00Z\""},
    {"timestamp('9999-12-31T23:59:59Z').getDayOfYear('-01:00')", "364"},
    {"timestamp('9999-12-31T23:59:59Z') + duration('1s')", "timestamp overflow"},
    {"timestamp('9999-12-31T23:59:59Z') - self.at", "integer overflow"},
    {"self.list[dyn(1u)] + self.list[dyn(2.0)]", "\"bc\""},
    {"self.list[dyn(0.1)]", "unsupported index in list"},
    {"string(b'\\xff')", "invalid UTF-8 in bytes, cannot convert to string"},
    {"1e-324 == 0.0", "true"},
    {"'%s'.format([[double('NaN')]]) == '[\"NaN\"]'", "true"},
    {"self.name.split('e', dyn('1'))", "no such overload"},
    {"self.ports.all(p, p.port < 100)", "true"},
    {"self.ports.exists(p, p.name == 'dns')", "true"},
    {"self.ports.exists_one(p, p.port > 60)", "true"},
    {"self.ports.filter(p, p.port > 60).map(p, p.name)", "[\"http\"]"},
    {"self.ports.map(p, p.port > 60, p.port)", "[80]"},
    {"self.map.all(k, self.map[k] != '')", "true"},
    {"self.list.exists(x, x == 'c' || 1 / 0 == 1)", "true"},
    {"size(self.list) + self.name.size()", "6"},
    {"type(self.replicas) == int", "true"},
};
INSTANTIATE_TEST_SUITE_P(Objects, Expressions, testing::ValuesIn(kObjects));

constexpr Case kFunctions[] = {
    {"cel.bind(a, 2, cel.bind(b, a + 1, a * b))", "6"},
    {"semver('1.10.0').isGreaterThan(semver('1.9.0')) && !isSemver('1.2')", "true"},
    {"'a.b.c'.split('.').join('-')", "\"a-b-c\""},
    {"'héllo'.substring(1, 3) + 'x'.upperAscii()", "\"élX\""},
    {"'aXbX'.replace('X', '', 1).indexOf('X')", "2"},
    {"'abc123'.find('[0-9]+') + 'a1b2'.findAll('[0-9]').join()", "\"12312\""},
    {"'web-1'.matches('^[a-z]+-[0-9]$')", "true"},
    {"'('.matches('(')", "error parsing regexp: missing ): ("},
    {"[3, 1, 2].min() + [3, 1, 2].max() + [3, 1, 2].sum()", "10"},
    {"lists.range(4).slice(1, 4).reverse() == [3, 2, 1]", "true"},
    {"[[2, 1], [2]].flatten().distinct().sort() == [1, 2]", "true"},
    {"['ccc', 'a', 'bb'].sortBy(x, x.size()) == ['a', 'bb', 'ccc']", "true"},
    {"[1, 2].isSorted() && !['b', 'a'].isSorted()", "true"},
    {"sets.contains([1, 2, 3], [2]) && sets.equivalent([1, 1, 2], [2, 1]) && !sets.intersects([1], [2])", "true"},
    {"quantity('1Gi').isGreaterThan(quantity('500Mi')) && quantity('1500m').compareTo(quantity('1.5')) == 0", "true"},
    {"quantity('2k').asInteger() + (isQuantity('x') ? 1 : 0)", "2000"},
    {"url('https://[::1]:8443/a?b=c').getPort() + url('https://x.example/p').getHostname()", "\"8443x.example\""},
    {"isURL('no url')", "false"},
    {"cidr('10.0.0.0/8').containsIP('10.1.2.3') && ip('::1').isLoopback() && ip('10.0.0.1').family() == 4", "true"},
    {"format.dns1123Label().validate('Not_valid').hasValue() && !format.dns1123Label().validate('ok').hasValue()",
     "true"},
    {"int('12') + int(3.9) + int('x')", "type conversion error from 'string' to 'int'"},
    {"['a:b'].all(ip, ip.contains(':'))", "true"},
    {"'%s has %d at %.1f'.format([self.list, 3, 0.25 * 2.0])", R"("[\"a\", \"b\", \"c\"] has 3 at 0.5")"},
    {"self.at.getHours('-08:00') + self.at.getHours('Europe/Zurich')", "23"},
    {"optional.of(1).orValue(1 / 0)", "1"},
    {"string(1) + string(true)", "\"1true\""},
};
INSTANTIATE_TEST_SUITE_P(Functions, Expressions, testing::ValuesIn(kFunctions));

constexpr Case kErrors[] = {
    {"self.", "ERROR: <input>:1:6: Syntax error: unexpected end of the expression\n | self.\n | .....^"},
    {"1 +\n* 2", "ERROR: <input>:2:1: Syntax error: unexpected '*'\n | * 2\n | ^"},
    {"'abc", "ERROR: <input>:1:1: Syntax error: a text has no end\n | 'abc\n | ^"},
    {"has(self)", "ERROR: <input>:1:5: invalid argument to has() macro\n | has(self)\n | ....^"},
};
INSTANTIATE_TEST_SUITE_P(Errors, Expressions, testing::ValuesIn(kErrors));

TEST(Limits, HoldForEveryExpression) {
  EXPECT_EQ(run("[1,2,3,4,5,6,7,8,9,0].all(a, [1,2,3,4,5,6,7,8,9,0].all(b, [1,2,3,4,5,6,7,8,9,0].all(c, "
                "[1,2,3,4,5,6,7,8,9,0].all(d, [1,2,3,4,5,6,7,8,9,0].all(e, a + b + c + d + e >= 0)))))"),
            "operation cancelled: actual cost limit exceeded");
  EXPECT_NE(run(std::string(1000, '(') + "1").find("recursion limit"), std::string::npos);
  EXPECT_NE(run(std::string(1000, '!') + "true").find("recursion limit"), std::string::npos);
  EXPECT_NE(run(std::string(200'000, ' ')).find("exceeds limit"), std::string::npos);
}

std::string repeated(std::string_view text, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) all += text;
  return all;
}

TEST(Limits, StopValuesThatDoubleInEachStep) {
  constexpr std::string_view kExceeded = "operation cancelled: actual cost limit exceeded";
  EXPECT_EQ(run("[1]" + repeated(".map(a, [a, a])", 60) + ".size()"), kExceeded);
  EXPECT_EQ(run("['ab']" + repeated(".map(a, a + a)", 60) + ".size()"), kExceeded);
  EXPECT_EQ(run("['aaaa']" + repeated(".map(a, a.replace('a', a))", 10) + ".size()"), kExceeded);
}

TEST(Limits, AllowLongChainsOfConditionsButNotOfSums) {
  EXPECT_EQ(run("true" + repeated(" && true", 5000)), "true");
  EXPECT_NE(run("1" + repeated(" + 1", 5000)).find("recursion limit"), std::string::npos);
}

}  // namespace
}  // namespace trireme::cel
