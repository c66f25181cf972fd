#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/structural/schema.h"
#include "api/types/apiextensionsv1.h"
#include "api/validation/field.h"
#include "api/value.h"
#include "base/result.h"
#include "cel/evaluate.h"

namespace trireme::apiserver::extensions {

inline constexpr std::string_view kSelf = "self";
inline constexpr std::string_view kOldSelf = "oldSelf";

/// The rules of a schema in the Common Expression Language (x-kubernetes-validations), ready for use. Immutable;
/// thread-safe.
/// https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#validation-rules
class Rules {
 public:
  /// Null when the schema has none.
  static std::shared_ptr<const Rules> compile(const api::apiextensionsv1::JSONSchemaProps& props,
                                              std::shared_ptr<const api::structural::Schema> schema);

  /// Adds an error for each rule that the object breaks. `old` is null for creates. A rule about a part that an update
  /// leaves as it was is not checked, unless it compares the part with its old value.
  void check(const api::Value& object, const api::Value* old, api::validation::ErrorList& errors) const;
  /// Adds an error for each rule that a default of the schema breaks. `at` is the schema's place in its definition.
  void check_defaults(const api::validation::Path& at, api::validation::ErrorList& errors) const;

 private:
  struct Rule {
    api::apiextensionsv1::ValidationRule given;
    Result<cel::Expression> expression = Status::internal("not compiled");
    std::optional<cel::Expression> message;
    bool compares = false;    ///< It mentions oldSelf.
    bool lacks_type = false;  ///< It is about the `items` of something that is no array.
  };
  struct Level {
    std::string type;  ///< What errors show in place of the value.
    const api::structural::Schema* schema = nullptr;
    std::vector<Rule> rules;
    std::map<std::string, Level, std::less<>> properties;
    std::unique_ptr<Level> items;
    std::unique_ptr<Level> others;  ///< additionalProperties
    bool empty() const { return rules.empty() && properties.empty() && !items && !others; }
  };
  struct Run;

  static Level compile_level(const api::apiextensionsv1::JSONSchemaProps& props, const api::structural::Schema& schema);
  static void check_level(const Level& level, const api::Value& value, const api::Value* old,
                          const api::validation::Path& at, Run& run);
  static void check_defaults(const Level& level, const api::validation::Path& at, Run& run);
  static void check_rules(const Level& level, const api::Value& value, const api::Value* old,
                          const api::validation::Path& at, Run& run);

  std::shared_ptr<const api::structural::Schema> schema_;
  Level root_;
};

}  // namespace trireme::apiserver::extensions
