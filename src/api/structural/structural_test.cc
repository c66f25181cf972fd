#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/structural/check_schema.h"
#include "api/structural/field_path.h"
#include "api/structural/json_path.h"
#include "api/structural/schema.h"
#include "api/structural/validate.h"

namespace trireme::api::structural {
namespace {

using apiextensionsv1::JSONSchemaProps;

JSONSchemaProps props(std::string_view json) {
  auto parsed = decode_json<JSONSchemaProps>(json);
  EXPECT_TRUE(parsed.ok()) << parsed.status().message();
  return parsed.ok() ? *parsed : JSONSchemaProps();
}

std::shared_ptr<const Schema> schema(std::string_view json) {
  auto compiled = compile(props(json));
  EXPECT_TRUE(compiled.ok()) << compiled.status().message();
  return compiled.ok() ? *compiled : std::make_shared<const Schema>();
}

Value value(std::string_view json) {
  auto parsed = parse_value(json);
  EXPECT_TRUE(parsed.ok()) << json;
  return parsed.ok() ? *parsed : Value();
}

std::string pruned(std::string_view json, std::string_view by, std::vector<std::string>* removed = nullptr) {
  Value object = value(json);
  prune(object, *schema(by), true, removed);
  return to_json(object);
}

std::string defaulted(std::string_view json, std::string_view by) {
  Value object = value(json);
  apply_defaults(object, *schema(by));
  return to_json(object);
}

std::vector<std::string> faults(std::string_view json, std::string_view by, std::string_view old = "") {
  validation::ErrorList errors;
  const Value now = value(json);
  const Value before = old.empty() ? Value() : value(old);
  const auto compiled = schema(by);
  validate(now, *compiled, {.root = {}, .name = "spec", .old = old.empty() ? nullptr : &before}, errors);
  check_embedded(now, *compiled, validation::Path("spec"), errors);
  check_lists(now, *compiled, validation::Path("spec"), errors);
  std::vector<std::string> all;
  for (const StatusCause& cause : errors.causes()) all.push_back(cause.field + ": " + cause.message);
  return all;
}

std::vector<std::string> schema_faults(std::string_view json, bool has_status = false) {
  validation::ErrorList errors;
  check_schema(props(json), has_status, validation::Path("s"), errors);
  std::vector<std::string> all;
  for (const StatusCause& cause : errors.causes()) all.push_back(cause.field + ": " + cause.message);
  return all;
}

TEST(CompiledSchema, LevelsShareEqualRulesOnly) {
  const auto first = schema(R"({"type":"string","pattern":"a","description":"one"})");
  EXPECT_EQ(&first->rules(), &schema(R"({"type":"string","pattern":"a","description":"two"})")->rules());
  EXPECT_NE(&first->rules(), &schema(R"({"type":"string","pattern":"a","minLength":0})")->rules());
}

TEST(Prune, KeepsWhatIsSpecified) {
  std::vector<std::string> removed;
  EXPECT_EQ(
      pruned(
          R"({"metadata":{"x":1},"kind":"K","a":{"b":1,"c":2},"l":[{"d":1},{"e":2}],"m":{"any":{"f":1,"g":2}},"z":1})",
          R"({"type":"object","properties":{"a":{"type":"object","properties":{"b":{"type":"integer"}}},
                       "l":{"type":"array","items":{"type":"object","properties":{"d":{"type":"integer"}}}},
                       "m":{"type":"object","additionalProperties":{"type":"object","properties":{"f":{"type":"integer"}}}}}})",
          &removed),
      R"({"a":{"b":1},"kind":"K","l":[{"d":1},{}],"m":{"any":{"f":1}},"metadata":{"x":1}})");
  EXPECT_THAT(removed, testing::ElementsAre("a.c", "l[1].e", "m.any.g", "z"));
}

TEST(Prune, UnknownFieldsMayBePreserved) {
  constexpr std::string_view kFree =
      R"({"type":"object","properties":{"a":{"type":"object","x-kubernetes-preserve-unknown-fields":true,
          "properties":{"b":{"type":"object","properties":{"c":{"type":"string"}}}}}}})";
  EXPECT_EQ(pruned(R"({"a":{"b":{"c":"x","d":1},"other":{"deep":[1,{"x":2}]}}})", kFree),
            R"({"a":{"b":{"c":"x"},"other":{"deep":[1,{"x":2}]}}})");
  EXPECT_EQ(pruned(R"({"a":{"x":1}})",
                   R"({"type":"object","properties":{"a":{"type":"object","additionalProperties":true}}})"),
            R"({"a":{"x":1}})");
}

TEST(Prune, AnArrayThatPreservesUnknownFieldsKeepsThoseOfItsItems) {
  EXPECT_EQ(pruned(R"({"a":[{"pipeline.id":"main","deep":{"x":[{"y":1}]}}]})",
                   R"({"type":"object","properties":{"a":{"type":"array","x-kubernetes-preserve-unknown-fields":true,
                       "items":{"type":"object"}}}})"),
            R"({"a":[{"deep":{"x":[{"y":1}]},"pipeline.id":"main"}]})");
  // What the items do specify is pruned as ever.
  std::vector<std::string> removed;
  EXPECT_EQ(pruned(R"({"a":[{"b":{"x":1},"c":{"x":1}}]})",
                   R"({"type":"object","properties":{"a":{"type":"array","x-kubernetes-preserve-unknown-fields":true,
                       "items":{"type":"object","properties":{"b":{"type":"object"}}}}}})",
                   &removed),
            R"({"a":[{"b":{},"c":{"x":1}}]})");
  EXPECT_THAT(removed, testing::ElementsAre("a[0].b.x"));
}

TEST(Prune, AllowedAdditionalPropertiesHaveNoMembersOfTheirOwn) {
  EXPECT_EQ(pruned(R"({"a":{"b":{"c":1},"d":"e"}})",
                   R"({"type":"object","properties":{"a":{"type":"object","additionalProperties":true}}})"),
            R"({"a":{"b":{},"d":"e"}})");
}

constexpr std::string_view kWithTemplate =
    R"({"type":"object","properties":{"t":{"type":"object","x-kubernetes-embedded-resource":true,
        "x-kubernetes-preserve-unknown-fields":true}}})";

std::string cleaned(std::string_view json, IllTyped ill_typed, std::vector<std::string>* removed = nullptr) {
  Value object = value(json);
  const Status status = clean_embedded(object, *schema(kWithTemplate), ill_typed, removed);
  return status.ok() ? to_json(object) : status.message();
}

TEST(Embedded, MetadataHasItsForm) {
  std::vector<std::string> removed;
  EXPECT_EQ(cleaned(R"({"t":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a","foo":1,"creationTimestamp":null},
                            "spec":{"x":1}}})",
                    IllTyped::kRefuse, &removed),
            R"({"t":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{"x":1}}})");
  EXPECT_THAT(removed, testing::ElementsAre("t.metadata.foo"));
}

TEST(Embedded, IllTypedMetadataIsRefusedInRequestsAndDroppedFromTheStore) {
  constexpr std::string_view kOdd = R"({"t":{"kind":1,"metadata":{"name":"a","labels":"x"}}})";
  EXPECT_EQ(cleaned(kOdd, IllTyped::kRefuse), "t.kind: Invalid value: 1: must be a string");
  EXPECT_EQ(cleaned(kOdd, IllTyped::kDrop), R"({"t":{"metadata":{"name":"a"}}})");
  EXPECT_THAT(cleaned(R"({"t":{"metadata":{"labels":"x"}}})", IllTyped::kRefuse),
              testing::StartsWith(R"(t.metadata: Invalid value: {"labels":"x"}: json: cannot )"));
}

TEST(Embedded, NamesKindsAndLabelsAreChecked) {
  auto problems = [](std::string_view json) {
    return faults(json, R"({"type":"object","x-kubernetes-embedded-resource":true,
                                                                 "x-kubernetes-preserve-unknown-fields":true})");
  };
  EXPECT_THAT(problems(R"({"apiVersion":"v1","kind":"Pod","metadata":{"labels":{"a":"b"}}})"), testing::IsEmpty());
  EXPECT_THAT(problems(R"({"kind":""})"), testing::ElementsAre("spec.apiVersion: Required value",
                                                               R"(spec.kind: Invalid value: "": must not be empty)"));
  EXPECT_THAT(problems(R"({"apiVersion":"a/b/c","kind":"a b"})"),
              testing::ElementsAre(testing::HasSubstr("unexpected GroupVersion string: a/b/c"),
                                   testing::HasSubstr("may have mixed case, but should otherwise match")));
  EXPECT_THAT(
      problems(R"({"apiVersion":"v1","kind":"Pod","metadata":{"name":"a/b","labels":{"a b":"c"}}})"),
      testing::ElementsAre(testing::StartsWith("spec.metadata.name: "), testing::StartsWith("spec.metadata.labels: ")));
}

TEST(Prune, EmbeddedResourcesKeepWhatEveryResourceHas) {
  EXPECT_EQ(pruned(R"({"a":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x"},"spec":{"y":1},"odd":1}})",
                   R"({"type":"object","properties":{"a":{"type":"object","x-kubernetes-embedded-resource":true,
                       "properties":{"spec":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}}})"),
            R"({"a":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x"},"spec":{"y":1}}})");
}

TEST(Defaults, FillWhatIsMissingOrNull) {
  constexpr std::string_view kSchema =
      R"({"type":"object","properties":{"a":{"type":"string","default":"x"},"n":{"type":"string","nullable":true,"default":"y"},
          "p":{"type":"string"},"o":{"type":"object","default":{},"properties":{"i":{"type":"integer","default":7}}},
          "q":{"type":"object","properties":{"i":{"type":"integer","default":7}}},
          "l":{"type":"array","items":{"type":"object","properties":{"j":{"type":"integer","default":8}}}},
          "m":{"type":"object","additionalProperties":{"type":"object","properties":{"k":{"type":"integer","default":9}}}}}})";
  EXPECT_EQ(defaulted("{}", kSchema), R"({"a":"x","n":"y","o":{"i":7}})");
  EXPECT_EQ(defaulted(R"({"a":null,"n":null,"p":null,"q":{},"l":[{},{"j":1}],"m":{"u":{}}})", kSchema),
            R"({"a":"x","l":[{"j":8},{"j":1}],"m":{"u":{"k":9}},"n":null,"o":{"i":7},"q":{"i":7}})");
}

TEST(Validate, Texts) {
  EXPECT_THAT(faults("[1,2,3]",
                     R"({"type":"array","maxItems":2,"items":{"type":"integer","maximum":2,"exclusiveMaximum":true}})"),
              testing::ElementsAre("spec[1]: Invalid value: 2: spec[1] in body should be less than 2",
                                   "spec[2]: Invalid value: 3: spec[2] in body should be less than 2",
                                   "spec: Too many: 3: must have at most 2 items"));
  EXPECT_THAT(faults(R"("abcd")", R"({"type":"string","maxLength":3,"minLength":1})"),
              testing::ElementsAre("spec: Too long: may not be more than 3 bytes"));
  EXPECT_THAT(faults(R"("öööö")", R"({"type":"string","maxLength":4})"), testing::IsEmpty());
  EXPECT_THAT(faults(R"("")", R"({"type":"string","minLength":1})"),
              testing::ElementsAre(R"(spec: Invalid value: "": spec in body should be at least 1 chars long)"));
  EXPECT_THAT(faults("7", R"({"type":"integer","multipleOf":2})"),
              testing::ElementsAre("spec: Invalid value: 7: spec in body should be a multiple of 2"));
  EXPECT_THAT(faults("1.5", R"({"type":"integer"})"),
              testing::ElementsAre(R"(spec: Invalid value: "number": spec in body must be of type integer: "number")"));
  EXPECT_THAT(faults("null", R"({"type":"integer"})"),
              testing::ElementsAre(R"(spec: Invalid value: "null": spec in body must be of type integer: "null")"));
  EXPECT_THAT(faults("null", R"({"type":"integer","nullable":true})"), testing::IsEmpty());
  EXPECT_THAT(faults("true", R"({"x-kubernetes-int-or-string":true})"),
              testing::ElementsAre(
                  R"(spec: Invalid value: "boolean": spec in body must be of type integer,string: "boolean")"));
  EXPECT_THAT(faults(R"({"a":1})",
                     R"({"type":"object","maxProperties":0,"properties":{"b":{"type":"string"}},"required":["b"]})"),
              testing::ElementsAre("spec: Too many: 1: must have at most 0 items", "spec.b: Required value"));
  EXPECT_THAT(faults("5", R"({"type":"integer","anyOf":[{"maximum":1},{"minimum":9}]})"),
              testing::ElementsAre(R"(<nil>: Invalid value: "": "spec" must validate at least one schema (anyOf))",
                                   "spec: Invalid value: 5: spec in body should be less than or equal to 1"));
  EXPECT_THAT(
      faults("5", R"({"type":"integer","oneOf":[{"minimum":1},{"minimum":2}]})"),
      testing::ElementsAre(
          R"(<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives)"));
  EXPECT_THAT(faults("5", R"({"type":"integer","not":{"minimum":1}})"),
              testing::ElementsAre(R"(<nil>: Invalid value: "": "spec" must not validate the schema (not))"));
  EXPECT_THAT(
      faults(R"(["a","b","a"])", R"({"type":"array","x-kubernetes-list-type":"set","items":{"type":"string"}})"),
      testing::ElementsAre(R"(spec[2]: Duplicate value: "a")"));
}

TEST(Validate, NumbersAsGoReadsAndPrintsThem) {
  EXPECT_THAT(faults("2000000.0", R"({"type":"number","maximum":1000000})"),
              testing::ElementsAre("spec: Invalid value: 2e+06: spec in body should be less than or equal to 1e+06"));
  // Integers are compared with the whole part of a bound.
  EXPECT_THAT(faults("1", R"({"type":"integer","maximum":0.5})"),
              testing::ElementsAre("spec: Invalid value: 1: spec in body should be less than or equal to 0"));
  EXPECT_THAT(faults("3", R"({"type":"number","multipleOf":0.5})"), testing::IsEmpty());
  EXPECT_THAT(faults("3", R"({"type":"number","multipleOf":0})"),
              testing::ElementsAre("spec: Invalid value: 0: factor MultipleOf declared for spec must be positive: 0"));
  EXPECT_THAT(faults("0.3", R"({"type":"number","multipleOf":0.1})"), testing::IsEmpty());
  EXPECT_THAT(faults("5.0", R"({"type":"integer"})"), testing::IsEmpty());
  EXPECT_THAT(faults(R"({"a":[1,null]})", R"({"type":"object","enum":["x"]})"),
              testing::ElementsAre(R"(spec: Unsupported value: {"a":[1,null]}: supported values: "x")"));
}

TEST(Validate, AFormatIsATypeOfItsOwn) {
  EXPECT_THAT(faults("5", R"({"type":"string","format":"date"})"),
              testing::ElementsAre(R"(spec: Invalid value: "int64": spec in body must be of type date: "int64")"));
  EXPECT_THAT(faults(R"("2020-01-01")", R"({"type":"object","format":"date"})"), testing::IsEmpty());
  EXPECT_THAT(faults("8589934592", R"({"type":"integer","format":"int32"})"),
              testing::ElementsAre(testing::HasSubstr("must be of type integer with format int32")));
}

TEST(Validate, OfFailingAlternativesTheClosestExplains) {
  EXPECT_THAT(faults(R"({"a":{"b":"x"}})",
                     R"({"type":"object","properties":{"a":{"type":"object","properties":{"b":{"type":"string"}}}},
                         "oneOf":[{"required":["c"]},{"properties":{"a":{"properties":{"b":{"minLength":2}}}}}]})"),
              testing::ElementsAre(
                  R"(<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found none valid)",
                  R"(spec.a.b: Invalid value: "x": spec.a.b in body should be at least 2 chars long)"));
}

TEST(Validate, WhatStaysAsItWasHasNoFaults) {
  constexpr std::string_view kSchema =
      R"({"type":"object","required":["r"],"properties":{"a":{"type":"string","maxLength":1},"b":{"type":"string"},
          "l":{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["k"],
               "items":{"type":"object","required":["v"],"properties":{"k":{"type":"string"},"v":{"type":"string"}}}}}})";
  constexpr std::string_view kOld = R"({"a":"long","l":[{"k":"x"}]})";
  EXPECT_THAT(faults(kOld, kSchema, kOld), testing::IsEmpty());
  EXPECT_THAT(faults(R"({"a":"long","r":1,"l":[{"k":"y","v":"1"},{"k":"x"}]})", kSchema, kOld), testing::IsEmpty());
  EXPECT_THAT(faults(R"({"a":"long","b":"new"})", kSchema, kOld), testing::ElementsAre("spec.r: Required value"));
  EXPECT_THAT(faults(R"({"a":"other","r":1})", kSchema, kOld),
              testing::ElementsAre("spec.a: Too long: may not be more than 1 bytes"));
}

TEST(Validate, Formats) {
  for (const auto& [format, good, bad] : std::vector<std::tuple<std::string, std::string, std::string>>{
           {"date-time", "2024-01-01T00:00:00Z", "yesterday"},
           {"date", "2024-02-29", "2024-02-30"},
           {"duration", "1h30m", "soon"},
           {"ipv4", "10.0.0.1", "10.0.0.256"},
           {"ipv6", "fd00::1", "10.0.0.1"},
           {"cidr", "10.0.0.0/8", "10.0.0.0"},
           {"mac", "00:11:22:aa:bb:cc", "00:11:22"},
           {"hostname", "a.example.com", "-a b"},
           {"email", "a@example.com", "example.com"},
           {"uri", "https://example.com/x", "no uri"},
           {"uuid", "123e4567-e89b-12d3-a456-426614174000", "123e4567"},
           {"byte", "aGVsbG8=", "*"},
           {"hostname", "a-b", "ab-c"},
           {"datetime", "2024-01-01t00:00:00.5+01:00", "2024-01-01 00:00:00Z"},
           {"duration", "3 hours", "3 moons"},
           {"isbn", "978-0321751041", "978-0321751042"},
           {"isbn10", "0321751043", "978-0321751041"},
           {"creditcard", "4111-1111-1111-1111", "4111-1111-1111-1112"},
           {"ssn", "123-45-6789", "123456789"},
           {"rgbcolor", "rgb(1, 20,255)", "rgb(1,2,256)"},
           {"bsonobjectid", "507f1f77bcf86cd799439011", "507f"},
           {"uuid4", "123e4567-e89b-42d3-a456-426614174000", "123e4567-e89b-12d3-a456-426614174000"},
           {"whatever", "anything", ""}}) {
    EXPECT_TRUE(has_format(format, good)) << format;
    EXPECT_TRUE(bad.empty() || !has_format(format, bad)) << format;
  }
}

TEST(CheckSchema, WhatIsNotStructural) {
  EXPECT_THAT(
      schema_faults(
          R"({"type":"object","properties":{"metadata":{"type":"object","properties":{"labels":{"type":"object"}}}}})"),
      testing::ElementsAre(testing::HasSubstr("s.properties[metadata]: Forbidden: must not specify anything other")));
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"type":"object","properties":{"b":{"type":"string"}},
                                "additionalProperties":{"type":"string"}}}})"),
              testing::ElementsAre(testing::HasSubstr("additionalProperties: Forbidden")));
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"type":"object","default":{"b":1,"c":2},
                                "properties":{"b":{"type":"integer"}}}}})"),
              testing::ElementsAre(testing::HasSubstr(R"({"b":1,"c":2}: must not have unknown fields)")));
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"type":"array","x-kubernetes-list-type":"map",
                                "x-kubernetes-list-map-keys":["k"],"items":{"type":"object","properties":{"k":{"type":"string"}}}}}})"),
              testing::ElementsAre(testing::HasSubstr("it must have a default or be a required property")));
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"type":"array","x-kubernetes-list-type":"map",
                                "x-kubernetes-list-map-keys":["k"],"items":{"properties":{"k":{"type":"string"}}}}}})"),
              testing::Contains(testing::HasSubstr("it must have a default or be a required property")))
      << "also where the items are no objects";
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"x-kubernetes-int-or-string":true,
                                "anyOf":[{"type":"integer"},{"type":"string"}]}}})"),
              testing::IsEmpty());
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"a":{"x-kubernetes-int-or-string":true,
                                "anyOf":[{"type":"integer"}]}}})"),
              testing::ElementsAre(testing::HasSubstr("anyOf[0].type: Forbidden")));
}

/// What upstream's API server 1.32 says of a definition with `member` in its schema.
struct MemberCase {
  std::string_view member;
  std::string_view fault;  ///< Below the member; empty when it is accepted.
};

TEST(CheckSchema, FollowsUpstreamInBothDirections) {
  for (
      const MemberCase& each : std::vector<MemberCase>{
          {R"({"type":"string","x-kubernetes-int-or-string":true})", ""},
          {R"({"type":"string","anyOf":[{"type":"integer"},{"type":"string"}]})", ""},
          {R"({"type":"string","allOf":[{"anyOf":[{"type":"integer"},{"type":"string"}]},{"pattern":"a"}]})", ""},
          {R"({"x-kubernetes-int-or-string":true,"anyOf":[{"type":"string"},{"type":"integer"}]})", "anyOf[0].type"},
          {R"({"x-kubernetes-int-or-string":true,"oneOf":[{"type":"integer"},{"type":"string"}]})", "oneOf[0].type"},
          {R"({"x-kubernetes-int-or-string":true,"x-kubernetes-preserve-unknown-fields":true})",
           "x-kubernetes-preserve-unknown-fields"},
          {R"({"type":"object","additionalProperties":false})", ""},
          {R"({"type":"object","additionalProperties":{"type":"string"},"x-kubernetes-embedded-resource":true,
                "x-kubernetes-preserve-unknown-fields":true})",
           "additionalProperties"},
          {R"({"type":"array","x-kubernetes-list-type":"set","items":{"type":"object"}})",
           "items.x-kubernetes-map-type"},
          {R"({"type":"array","x-kubernetes-list-type":"set","items":{"type":"object","x-kubernetes-map-type":"atomic"}})",
           ""},
          {R"({"type":"array","x-kubernetes-list-type":"set","items":{"type":"string","nullable":true}})",
           "items.nullable"},
          {R"({"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["a"],
                "items":{"type":"object","required":["a"],"properties":{"a":{"type":"object"}}}})",
           "items.properties[a].type"},
          {R"({"type":"array","items":{"type":"string"},"allOf":[{"x-kubernetes-list-map-keys":["a"]}]})",
           "allOf[0].x-kubernetes-list-map-keys"},
          {R"({"type":"object","properties":{"metadata":{"type":"object"}},
                "allOf":[{"properties":{"metadata":{"minProperties":1}}}]})",
           "allOf[0].properties[metadata]"},
          {R"({"type":"string","anyOf":[{"pattern":"(["}]})", "anyOf[0].pattern"},
          {R"({"type":"string","x-kubernetes-validations":[{"rule":"true\n&& true"}]})",
           "x-kubernetes-validations[0].message"},
          {R"({"type":"string","x-kubernetes-validations":[{"rule":"true","reason":"Odd"}]})",
           "x-kubernetes-validations[0].reason"},
          {R"({"type":"array","items":{"type":"string"},"x-kubernetes-list-type":""})", "x-kubernetes-list-type"},
          {R"({"type":"odd","default":1})", "default"},
      }) {
    const std::vector<std::string> found =
        schema_faults(R"({"type":"object","properties":{"a":)" + std::string(each.member) + "}}");
    if (each.fault.empty()) {
      EXPECT_THAT(found, testing::IsEmpty()) << each.member;
    } else {
      ASSERT_FALSE(found.empty()) << each.member;
      EXPECT_THAT(found.front(), testing::StartsWith("s.properties[a]." + std::string(each.fault) + ": "))
          << each.member;
    }
  }
}

TEST(CheckSchema, ARulesPathLeadsToAField) {
  const auto is_path = [](std::string_view path) {
    return leads_to_field(path, props(R"({"type":"object","properties":{"a":{"type":"integer"},
        "list":{"type":"array","items":{"type":"object","properties":{"a":{"type":"string"}}}},
        "map":{"type":"object","additionalProperties":{"type":"string"}}}})"));
  };
  for (const char* path : {".a", "['a']", ".list", ".map.b", ".map['b.c']", R"(.map['it\'s'])", ".map['']"}) {
    EXPECT_TRUE(is_path(path)) << path;
  }
  for (const char* path : {"a", ".", ".b", ".a.b", ".list[0]", ".list.a", ".map[b]", ".map['b'", ".map['b'].c",
                           R"(.map['\q'])", ".['a']", ".a]", " .a"}) {
    EXPECT_FALSE(is_path(path)) << path;
  }
}

TEST(CheckSchema, TheRootIsAResource) {
  EXPECT_THAT(schema_faults(R"({"x-kubernetes-preserve-unknown-fields":true})"), testing::IsEmpty());
  EXPECT_THAT(schema_faults("{}"), testing::ElementsAre("s.type: Required value: must not be empty at the root"));
  EXPECT_THAT(schema_faults(R"({"type":"object","default":{},"required":["a"],"properties":{"a":{"type":"string"}}})"),
              testing::ElementsAre("s.default.apiVersion: Required value", "s.default.kind: Required value"));
  EXPECT_THAT(schema_faults(R"({"type":"object","additionalProperties":true})"),
              testing::ElementsAre("s.additionalProperties: Forbidden: must not be used at the root"));
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"kind":{"type":"string","default":"K"}}})"),
              testing::ElementsAre("s.properties[kind].default: Forbidden: must not be set in top-level kind"));
  EXPECT_THAT(schema_faults(R"({"type":"object","allOf":[{"properties":{"kind":{"pattern":"a"}}}]})"),
              testing::ElementsAre("s.properties[kind]: Required value: because it is defined in "
                                   "s.allOf[0].properties[kind]"));
  constexpr std::string_view kEither =
      R"({"type":"object","properties":{"a":{"type":"string"}},"anyOf":[{"required":["a"]}]})";
  EXPECT_THAT(schema_faults(kEither), testing::IsEmpty());
  EXPECT_THAT(schema_faults(kEither, true),
              testing::ElementsAre(testing::HasSubstr("fields are allowed at the root of the schema")));
}

TEST(CheckSchema, UnknownMembersAreNotedOutsideOfItemsOnly) {
  // `kubectl apply` asks for strictness; upstream's own reading of items and additionalProperties has none.
  JSONSchemaProps read;
  DecodeNotes notes;
  const Status parsed = parse_json(type_info<JSONSchemaProps>(),
                                   R"({"odd":1,"items":{"type":"string","odd":2},"additionalProperties":{"odd":3},
                                       "properties":{"a":{"items":"text"}}})",
                                   &read, &notes);
  ASSERT_TRUE(parsed.ok()) << parsed.message();
  EXPECT_THAT(notes.unknown, testing::ElementsAre("unknown field \"odd\""));
  EXPECT_EQ(read.items->schema->type, "string");
  EXPECT_FALSE(decode_json<JSONSchemaProps>(R"({"additionalProperties":"text"})").ok());
}

TEST(CheckSchema, AnEmbeddedResourceMaySpecifyItsMetadata) {
  constexpr std::string_view kMetadata =
      R"("metadata":{"type":"object","properties":{"labels":{"type":"object","additionalProperties":{"type":"string"}}}})";
  const std::string embedded =
      R"({"type":"object","x-kubernetes-embedded-resource":true,"properties":{)" + std::string(kMetadata) + "}}";
  EXPECT_THAT(schema_faults(R"({"type":"object","properties":{"claim":)" + embedded + "}}"), testing::IsEmpty());
}

TEST(CheckSchema, DepthIsLimited) {
  std::string deep = R"({"type":"string"})";
  for (int i = 0; i < 120; ++i) deep = R"({"type":"object","properties":{"a":)" + deep + "}}";
  EXPECT_THAT(schema_faults(deep), testing::Contains(testing::HasSubstr("nests deeper than")));
}

std::string found(std::string_view path, std::string_view json) {
  auto parsed = JsonPath::parse(path);
  if (!parsed.ok()) return "error: " + parsed.status().message();
  const Value root = value(json);
  std::string all;
  for (const Value* each : parsed->find(root)) all += (all.empty() ? "" : " ") + to_json(*each);
  return all;
}

TEST(JsonPath, Finds) {
  constexpr std::string_view kObject =
      R"({"a":{"b":[1,2,{"c":"x"}],"k.l/m":5},"conditions":[{"type":"Ready","status":"True"},{"type":"Other","status":"False"}]})";
  EXPECT_EQ(found(".a.b[0]", kObject), "1");
  EXPECT_EQ(found(".a.b[-1].c", kObject), R"("x")");
  EXPECT_EQ(found(".a['k.l/m']", kObject), "5");
  EXPECT_EQ(found(R"(.a.k\.l/m)", kObject), "5");
  EXPECT_EQ(found(R"(.conditions[?(@.type=="Ready")].status)", kObject), R"("True")");
  EXPECT_EQ(found(R"(.conditions[?(@.type != 'Ready')].status)", kObject), R"("False")");
  EXPECT_EQ(found(".conditions[*].type", kObject), R"("Ready" "Other")");
  EXPECT_EQ(found(".a.missing.deeper", kObject), "");
  EXPECT_EQ(found(".conditions[-1:].type", kObject), R"("Other")");
  EXPECT_EQ(found(".a.b[:2]", kObject), "1 2");
  EXPECT_EQ(found(".a.b[1:2]", kObject), "2");
  EXPECT_EQ(found(".a.b[5:]", kObject), "");
  EXPECT_TRUE(JsonPath().find(value(kObject)).empty());
  for (const char* bad : {"", ".", "a", ".a[", ".a[x]", ".a['x", ".a[?(@.b)]", ".a[?(@.b==\"x\"]", ".a..b"}) {
    EXPECT_TRUE(found(bad, kObject).starts_with("error: ")) << bad << " " << found(bad, kObject);
  }
}

TEST(JsonPath, Sets) {
  Value root = value(R"({"spec":{"x":1}})");
  EXPECT_TRUE(JsonPath::parse(".spec.deep.replicas")->set(root, int64_t{3}));
  EXPECT_EQ(to_json(root), R"({"spec":{"deep":{"replicas":3},"x":1}})");
  EXPECT_FALSE(JsonPath::parse(".spec.x.y")->set(root, int64_t{3}));
  EXPECT_FALSE(JsonPath::parse(".a[0]")->is_simple());
}

}  // namespace
}  // namespace trireme::api::structural
