#include "cel/cost.h"
#include "cel/evaluate.h"
#include "fuzz.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "self.list.all(x, x.startsWith('a') || size(x) > self.count) ? [1u] + [2u] : []",
    "self.?map.orValue({}).transformMapEntry(k, v, {v: k}).exists(k, k in self.list)",
    "'%s %d %.2f %x'.format([self.map, self.count, 1.5e3, b'\\xff']).replace('a', 'bb', 2).split('', 3).join('-')",
    "timestamp('2026-01-02T03:04:05Z') + duration('1h') - duration('-5m') > timestamp(self.count)",
    "quantity('1Gi').add(self.count).asInteger() / int(semver('v1.2', true).major()) % -3",
    "cidr('10.0.0.0/8').containsIP(ip('10.1.2.3')) && url('https://a:1/b?c=d').getQuery()['c'][?0].hasValue()",
    "self.text.findAll('[a-z]+', 2).map(t, t.substring(1).charAt(0)).indexOf('e') + self.list[-1].lastIndexOf('a', 9)",
    nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  static const api::Value kObject =
      *api::parse_value(R"({"count":3,"text":"some text","list":["a","b"],"map":{"a":"b"}})");
  static const cel::Type kType =
      cel::Type::parse("self{count: int, text: string, list: list(string), map: map(string, string)}");
  const std::string_view text = fuzz::text_of(data, size);
  const auto expression = cel::parse(text);
  if (!expression.ok()) return 0;
  const auto typed = cel::check(*expression, text, {{"self", kType}});
  if (typed.ok()) cel::estimate_cost(*typed, kType);
  // Stored expressions are evaluated without a check.
  cel::Budget budget(10'000);
  const cel::Outcome value = cel::evaluate(*expression, {{"self", cel::Value::of(kObject, nullptr)}}, budget);
  if (typed.ok() && value.ok() && typed->type.is("bool") && !text.contains("dyn")) {
    fuzz::require(value->as<bool>() != nullptr, "an expression of type bool has such a value");
  }
  return 0;
}
