#include "scheduler/plugins/device_capacity.h"

#include <algorithm>

namespace trireme::scheduler::plugins {
namespace {

std::optional<Quantity> round_up(const Quantity& amount, const api::resourcev1::CapacityRequestPolicy& policy) {
  if (!policy.valid_values.empty()) {
    const auto next = std::ranges::find_if(policy.valid_values, [&](const Quantity& each) { return amount <= each; });
    return next == policy.valid_values.end() ? std::nullopt : std::optional(*next);
  }
  if (!policy.valid_range) return amount;
  const auto& range = *policy.valid_range;
  const Quantity least = range.min.value_or(Quantity());
  Quantity rounded = std::max(amount, least);
  if (const int64_t step = range.step.value_or(Quantity()).value(); step > 0 && amount >= least) {
    const int64_t missing = (step - (amount - least).value() % step) % step;
    rounded = Quantity::of(amount.value(), Quantity::Format::kBinarySi) + Quantity::of(missing);
  }
  return range.max && rounded > *range.max ? std::nullopt : std::optional(rounded);
}

}  // namespace

std::optional<api::Map<Quantity>> capacity_taken(const api::resourcev1::Device& device,
                                                 const api::resourcev1::CapacityRequirements* requested) {
  api::Map<Quantity> taken;
  if (requested != nullptr) taken = requested->requests;
  for (auto& [name, amount] : taken) {
    const auto capacity = device.capacity.find(name);
    if (capacity == device.capacity.end()) return std::nullopt;
    const auto& policy = capacity->second.request_policy;
    const std::optional<Quantity> rounded = policy ? round_up(amount, *policy) : amount;
    if (!rounded || *rounded > capacity->second.value) return std::nullopt;
    amount = *rounded;
  }
  for (const auto& [name, capacity] : device.capacity) {
    if (taken.contains(name)) continue;
    taken[name] = capacity.request_policy ? capacity.request_policy->default_.value_or(capacity.value) : capacity.value;
  }
  // The API accepts a negative amount, which would enlarge the device for other claims.
  if (std::ranges::any_of(taken, [](const auto& each) { return each.second.sign() < 0; })) return std::nullopt;
  return taken;
}

}  // namespace trireme::scheduler::plugins
