#include "cel/devices.h"

#include <fmt/format.h>

#include <map>

#include "cel/checker.h"
#include "cel/cost.h"
#include "cel/evaluate.h"

namespace trireme::cel {
namespace {

using api::resourcev1::DeviceAttribute;

/// Values by domain and name. An unknown domain is empty, so that a selector can test for an attribute with `in`.
class Domains final : public LazyMap {
 public:
  /// A name without a domain belongs to the driver's.
  void add(std::string_view driver, std::string_view name, Value value) {
    const size_t slash = name.find('/');
    const bool qualified = slash != std::string_view::npos;
    entries_[std::string(qualified ? name.substr(0, slash) : driver)].emplace_back(
        std::string(qualified ? name.substr(slash + 1) : name), std::move(value));
  }

  Result<Optional> find(const Value& key) const override {
    const auto* domain = key.as<std::string>();
    const auto found = domain != nullptr ? entries_.find(*domain) : entries_.end();
    return Optional{
        std::make_shared<const Value>(found == entries_.end() ? Value::map({}) : Value::map(found->second))};
  }
  std::vector<Value> keys() const override {
    std::vector<Value> domains;
    domains.reserve(entries_.size());
    for (const auto& entry : entries_) domains.emplace_back(entry.first);
    return domains;
  }

 private:
  std::map<std::string, std::vector<std::pair<Value, Value>>> entries_;
};

Value attribute_value(const DeviceAttribute& attribute) {
  if (attribute.int_) return *attribute.int_;
  if (attribute.bool_) return *attribute.bool_;
  if (attribute.string) return *attribute.string;
  return Semver::parse(attribute.version.value_or("")).value_or(Semver());
}

Type sized(Type type, uint64_t max_size) {
  type.max_size = max_size;
  return type;
}

/// The type of `device`, with the sizes that validation allows a ResourceSlice.
Type device_type() {
  namespace dra = api::resourcev1;
  const Type text = Type::parse("string");
  const auto by_domain_and_name = [&](Type value) {
    constexpr uint64_t kEntries = dra::kResourceSliceMaxAttributesAndCapacitiesPerDevice;
    Type names = sized({"map", {sized(text, dra::kDeviceMaxIDLength), std::move(value)}}, kEntries);
    return sized({"map", {sized(text, dra::kDeviceMaxDomainLength), std::move(names)}}, kEntries);
  };
  return Type::object("kubernetes.DRADevice",
                      {{"driver", sized(text, dra::kDriverNameMaxLength)},
                       {"allowMultipleAllocations", Type::parse("bool")},
                       {"attributes", by_domain_and_name(sized({.is_any = true}, dra::kDeviceAttributeMaxValueLength))},
                       {"capacity", by_domain_and_name(Type::parse("kubernetes.Quantity"))}});
}

}  // namespace

Result<DeviceSelector> DeviceSelector::compile(std::string_view text) {
  auto expression = parse(text);
  if (!expression.ok()) return expression.status().with_context("compilation failed");
  DeviceSelector selector;
  selector.expression_ = std::make_shared<const Expression>(std::move(*expression));
  return selector;
}

Status DeviceSelector::check(std::string_view text) {
  TRY_ASSIGN(const DeviceSelector selector, compile(text));
  const Type device = device_type();
  const auto typed = cel::check(*selector.expression_, text, {{"device", device}, {"cel.bind", Type()}});
  if (!typed.ok()) return typed.status().with_context("compilation failed");
  if (!typed->type.is("bool") && !typed->type.is("dyn"))
    return Status::bad_request("must evaluate to bool or the unknown type, not " + typed->type.to_string());
  if (estimate_cost(*typed, device, /*sizes_entries=*/true) > api::resourcev1::kCELSelectorExpressionMaxCost)
    return {Reason::kForbidden, "too complex, exceeds cost limit"};
  return {};
}

Result<bool> DeviceSelector::matches(std::string_view driver, const api::resourcev1::Device& device) const {
  const auto attributes = std::make_shared<Domains>();
  const auto capacity = std::make_shared<Domains>();
  for (const auto& [name, attribute] : device.attributes) attributes->add(driver, name, attribute_value(attribute));
  for (const auto& [name, amount] : device.capacity) capacity->add(driver, name, amount.value);
  const Value whole =
      Value::map({{std::string("driver"), std::string(driver)},
                  {std::string("allowMultipleAllocations"), device.allow_multiple_allocations.value_or(false)},
                  {std::string("attributes"), LazyMapPointer(attributes)},
                  {std::string("capacity"), LazyMapPointer(capacity)}});
  Budget budget(api::resourcev1::kCELSelectorExpressionMaxCost);
  TRY_ASSIGN(const Value result, evaluate(*expression_, {{"device", whole}}, budget));
  if (const bool* matched = result.as<bool>()) return *matched;
  return Status::bad_request(fmt::format("CEL result of type {} could not be converted to bool", result.type_name()));
}

}  // namespace trireme::cel
