// A regular expression of an Ingress in the first line, and texts to match in the others. RE2 judges the meaning.
#include <re2/re2.h>

#include <string>

#include "api/ingress_pattern.h"
#include "base/text.h"
#include "fuzz.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {"/api(/|$)(.*)\n/api/x\n/apix",
                              "/(?P<upstream>[^/]+)/(.*?)\\.php$\n/a/b.php",
                              "/(?<args>a)(?'uri'b)(?!c)(?<=b)(?>d++)",
                              "(?i)CN=(?:alice|b\\x6fb), \"O\"\\b|x{2,3}{id}\ncn=bob, \"o\"\nxx{id}",
                              "[]a-c\\d[:upper:]-][^\\]\\t]{1,}\n-x\n]]",
                              "(*ACCEPT)(?R)\\1\\Q(\\E(?#c)(?x)",
                              nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  const std::string_view input = fuzz::text_of(data, size);
  const std::string source(input.substr(0, input.find('\n')));
  const auto pattern = api::IngressPattern::parse(source);
  if (!pattern.ok()) return 0;
  const auto again = api::IngressPattern::parse(pattern->text);
  fuzz::require(again.ok() && again->text == pattern->text, "a written pattern is written the same again");

  static const RE2 kWord(R"([!#-&(-~]*)"), kEscape(R"(\\.)"), kHarmlessGroup(R"(\(\?(<?[=!]|>|-?[ims]*[:)]))"),
      kOtherGroup(R"(\([?*])");
  fuzz::require(RE2::FullMatch(pattern->text, kWord), "a written pattern has no blank, quote or control character");
  std::string operators = pattern->text;
  RE2::GlobalReplace(&operators, kEscape, "x");
  RE2::GlobalReplace(&operators, kHarmlessGroup, "x");
  fuzz::require(!RE2::PartialMatch(operators, kOtherGroup), "a written pattern has no name, verb or recursion");

  RE2::Options options(RE2::Latin1);
  options.set_log_errors(false);
  const RE2 original(source, options), written(pattern->text, options);
  if (!original.ok()) return 0;
  fuzz::require(written.NumberOfCapturingGroups() == original.NumberOfCapturingGroups(), "groups keep their numbers");
  for (const std::string_view line : split(input, '\n')) {
    std::string one(line), other(line);
    RE2::Replace(&one, original, "<\\0>");
    RE2::Replace(&other, written, "<\\0>");
    fuzz::require(one == other, "a written pattern matches what the original matches");
  }
  return 0;
}
