#include "api/managed/created.h"

#include <gtest/gtest.h>

#include <random>

#include "api/managed/merging.h"
#include "api/scheme.h"
#include "api/test_filler.h"

namespace trireme::api::managed {
namespace {

FieldSet compared_with_blank(const Object& object) {
  const Comparison changes = compare(*to_value(Object(object.type())), *to_value(object), Shape::of(object.type()));
  return united(changes.added, changes.modified);
}

/// Removes members and repeats list elements, each with the given probability.
void vary(Value& value, std::bernoulli_distribution chance, std::mt19937& random) {
  if (value.is_object()) {
    std::erase_if(value.as_object(), [&](const auto&) { return chance(random); });
    for (auto& [name, member] : value.as_object()) vary(member, chance, random);
  } else if (value.is_array() && !value.as_array().empty()) {
    if (chance(random)) value.as_array().push_back(Value(value.as_array().front()));
    for (Value& element : value.as_array()) vary(element, chance, random);
  }
}

TEST(CreatedFields, EqualTheComparisonWithABlankObjectForEveryKind) {
  constexpr int kSteps = 40;
  std::mt19937 random(1);
  for (const ResourceInfo& resource : resources()) {
    const Value full = *to_value(filled(*resource.type));
    for (int step = 0; step <= kSteps; ++step) {
      Value value = full;
      vary(value, std::bernoulli_distribution(static_cast<double>(step) / kSteps), random);
      const Result<Object> object = from_value(*resource.type, value);
      ASSERT_TRUE(object.ok()) << object.status().message();
      ASSERT_EQ(created_fields(*object).to_json(), compared_with_blank(*object).to_json())
          << resource.type->schema_name << " at step " << step;
    }
  }
}

}  // namespace
}  // namespace trireme::api::managed
