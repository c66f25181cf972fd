#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "apiserver/admission/dynamic/by_resource.h"
#include "apiserver/admission/dynamic/expressions.h"
#include "apiserver/extensions/definitions.h"

/// What validating and mutating admission policies share: their bindings, parameters and conditions.
namespace trireme::apiserver::admission {

/// Unlike webhooks, policies may guard the configurations of webhooks.
bool is_exempt_from_policies(const Attributes& attributes);

/// One evaluation of a policy: for one binding and one parameter object.
struct Invocation {
  const api::ResourceInfo& version;  ///< In which the policy sees the request's object.
  const api::Value& parameters;      ///< Null if the policy has none.
  const std::shared_ptr<const LazyValue>& namespace_object;

  void define_variables(Evaluation& evaluation) const {
    evaluation.define("params", parameters);
    evaluation.define("namespaceObject", *namespace_object);
  }
};

/// The objects that the expressions of one policy may read besides those of the request.
class PolicyInputs {
 public:
  static Result<PolicyInputs> find(const Box<registration::ParamKind>& kind, const Attributes& attributes,
                                   Caches& caches);

  /// The objects that a binding refers to; a single null if the policy has no parameters.
  Result<std::vector<api::Value>> parameters(const Box<registration::ParamRef>& reference) const;
  const std::shared_ptr<const LazyValue>& namespace_object() const { return namespace_; }

 private:
  PolicyInputs(const Attributes& attributes, Caches& caches) : attributes_(&attributes), caches_(&caches) {}
  Status find_kind(const registration::ParamKind& kind);
  Result<std::vector<CachedPointer>> find_objects(const registration::ParamRef& reference) const;

  const Attributes* attributes_;
  Caches* caches_;
  const api::ResourceInfo* resource_ = nullptr;
  extensions::CustomVersionPointer custom_;
  std::shared_ptr<const LazyValue> namespace_;  ///< Keeps its object alive.
};

/// A policy with its bindings. Immutable once it is listed.
template <typename Policy, typename Binding>
struct BoundPolicy {
  using PolicyKind = Policy;
  using BindingKind = Binding;
  struct Bound {
    std::shared_ptr<const Binding> object;
    Matcher matcher;
  };

  BoundPolicy(std::shared_ptr<const Policy> policy, std::vector<Bound> own)
      : object(std::move(policy)),
        matcher(object->spec.match_constraints.value_or(registration::MatchResources())),
        conditions(compile_conditions(object->spec.match_conditions)),
        fails_open(object->spec.failure_policy.value_or("") == registration::kIgnore),
        bindings(std::move(own)) {
    for (const auto& each : object->spec.variables) variables.emplace_back(each.name, Program(each.expression));
  }

  /// Calls `run(binding, invocation)`, which returns a Status, for each binding that matches the request and each of
  /// its parameters. Unless the policy fails open, `misconfigured(binding or null, message)` gets what goes wrong.
  template <typename Misconfigured, typename Run>
  void invoke(const Attributes& attributes, Caches& caches, const Misconfigured& misconfigured, const Run& run) const {
    const Status status = [&]() -> Status {
      TRY_ASSIGN(const api::ResourceInfo* version, matcher.match(attributes, caches));
      if (version == nullptr) return {};
      TRY_ASSIGN(const PolicyInputs inputs, PolicyInputs::find(object->spec.param_kind, attributes, caches));
      const auto invoke_binding = [&](const Bound& binding) -> Status {
        TRY_ASSIGN(const api::ResourceInfo* matched, binding.matcher.match(attributes, caches));
        if (matched == nullptr) return {};
        TRY_ASSIGN(const auto parameters, inputs.parameters(binding.object->spec.param_ref));
        for (const api::Value& each : parameters)
          TRY(run(*binding.object, Invocation{*version, each, inputs.namespace_object()}));
        return {};
      };
      for (const Bound& binding : bindings) {
        const Status invoked = invoke_binding(binding);
        if (!invoked.ok() && !fails_open)
          misconfigured(binding.object.get(), "failed to configure binding: " + invoked.message());
      }
      return {};
    }();
    if (!status.ok() && !fails_open) misconfigured(nullptr, "failed to configure policy: " + status.message());
  }

  std::shared_ptr<const Policy> object;
  Matcher matcher;
  std::vector<Program> conditions;
  bool fails_open;
  std::vector<std::pair<std::string, Program>> variables;
  std::vector<Bound> bindings;
};

template <typename Compiled>
using CompiledPolicies = std::vector<std::shared_ptr<const Compiled>>;

/// Lists the policies that have a binding, in the order of their names. It compiles only those that have changed since
/// the last call. `Compiled` is made from its base, a BoundPolicy.
template <typename Compiled>
class PolicyLister {
 public:
  Result<ByResource<Compiled>> operator()(Caches& caches) {
    using Binding = typename Compiled::BindingKind;
    using Base = BoundPolicy<typename Compiled::PolicyKind, Binding>;
    TRY_ASSIGN(const auto policies, caches.list<typename Compiled::PolicyKind>());
    TRY_ASSIGN(const auto bindings, caches.list<Binding>());
    std::unordered_map<std::string_view, std::vector<std::shared_ptr<const Binding>>> by_policy;
    for (const auto& binding : bindings) by_policy[binding->spec.policy_name].push_back(binding);
    CompiledPolicies<Compiled> compiled;
    auto known = last_.begin();
    for (const auto& policy : policies) {
      const auto own = by_policy.find(policy->metadata.name);
      if (own == by_policy.end()) continue;
      while (known != last_.end() && (*known)->object->metadata.name < policy->metadata.name) ++known;
      if (known != last_.end() && (*known)->object == policy &&
          std::ranges::equal((*known)->bindings, own->second, {}, &Base::Bound::object)) {
        compiled.push_back(*known);
        continue;
      }
      std::vector<typename Base::Bound> bound;
      for (const auto& binding : own->second) {
        bound.push_back({binding, Matcher(binding->spec.match_resources.value_or(registration::MatchResources()),
                                          /*all_without_rules=*/true)});
      }
      compiled.push_back(std::make_shared<const Compiled>(Base(policy, std::move(bound))));
    }
    last_ = compiled;
    return ByResource<Compiled>(std::move(compiled));
  }

 private:
  CompiledPolicies<Compiled> last_;
};

}  // namespace trireme::apiserver::admission
