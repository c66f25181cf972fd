// MutatingAdmissionPolicy: expressions whose values are patches of the request's object.

#include <fmt/format.h>

#include "api/codec.h"
#include "api/kinds.h"
#include "api/managed/merging.h"
#include "api/patch/patch.h"
#include "api/status_convert.h"
#include "apiserver/admission/dynamic/bound_policy.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/watch/derived.h"
#include "base/text.h"
#include "cel/admission.h"

namespace trireme::apiserver::admission {
namespace {

using api::managed::Shape;
using MutatingBinding = registration::MutatingAdmissionPolicyBinding;

struct CompiledMutation {
  Program program;
  bool is_json_patch;  ///< Otherwise the value is an apply configuration.
};

struct MutatingPolicy : BoundPolicy<registration::MutatingAdmissionPolicy, MutatingBinding> {
  explicit MutatingPolicy(BoundPolicy bound) : BoundPolicy(std::move(bound)) {
    for (const registration::Mutation& each : object->spec.mutations) {
      if (each.json_patch) mutations.push_back({Program(each.json_patch->expression), true});
      if (each.apply_configuration) mutations.push_back({Program(each.apply_configuration->expression), false});
    }
  }

  std::vector<CompiledMutation> mutations;
};

/// The paths of the atomic lists, maps and structs that `value` sets. A merge would replace them whole, and so remove
/// what the policy's author did not know of.
void find_atomics(const api::Value& value, const Shape& shape, const std::string& path,
                  std::vector<std::string>& found) {
  if (!value.is_object() && !value.is_array()) return;
  if (shape.merge(value) == Shape::Merge::kWhole) found.push_back(path);
  if (value.is_array()) {
    for (size_t i = 0; i < value.as_array().size(); ++i)
      find_atomics(value.as_array()[i], shape.element(), fmt::format("{}[{}]", path, i), found);
    return;
  }
  for (const auto& [name, member] : value.as_object()) {
    if (shape.declares(name)) find_atomics(member, shape.member(name), fmt::format("{}.{}", path, name), found);
  }
}

Result<api::Value> apply_configuration(const api::Value& object, const api::Value& configuration, const Shape& shape) {
  if (!configuration.is_object())
    return Status::bad_request("unsupported return type from ApplyConfiguration expression");
  TRY(api::managed::check_applied(configuration, shape)
          .with_context("error applying patch: failed to convert patch object to typed object"));
  std::vector<std::string> atomics;
  find_atomics(configuration, shape, "", atomics);
  if (atomics.empty()) return api::managed::merged(object, configuration, shape);
  return Status::bad_request(
      fmt::format("error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {}",
                  join_texts(atomics, ", ")));
}

/// A patch whose `test` fails leaves the object as it is.
Result<api::Value> apply_operations(const api::Value& object, const api::Value& operations) {
  auto patched = api::apply_json_patch(object, operations);
  if (patched.ok()) return patched;
  if (api::is_failed_test(patched.status())) return object;
  const auto& causes = patched.status().details().causes;
  return Status::bad_request("JSON Patch: " + (causes.empty() ? patched.status().message() : causes.front().message));
}

/// A misspelt field must not be dropped in silence.
Status check_fields(const api::TypeInfo& type, const api::Value& patched) {
  api::Object decoded(type);
  api::DecodeNotes notes;
  const Status parsed = api::parse_json(type, api::to_json(patched), decoded.data(), &notes);
  if (!parsed.ok()) return api::internal_error(parsed.message());
  if (notes.unknown.empty()) return {};
  return api::internal_error(
      fmt::format(R"(strict decoding error: unknown field "{}")", join_texts(notes.unknown, R"(", unknown field ")")));
}

/// One request's way through all mutating policies.
class MutationRun {
 public:
  MutationRun(Attributes& attributes, Caches& caches, authz::Authorizer& authorizer)
      : attributes_(attributes), caches_(caches), authorizer_(authorizer), reviews_(attributes) {}

  Status run(const CompiledPolicies<MutatingPolicy>& policies) {
    Reinvocation& again = attributes_.reinvocation;
    again.begin(again.policies, attributes_.object);
    for (const Match& match : matches_of(policies)) {
      invoke(*match.policy, *match.binding, {*match.version, match.parameters, namespace_});
      TRY(broken_object_);
    }
    again.end(again.policies, attributes_.object);
    return denial();
  }

 private:
  struct Match {
    const MutatingPolicy* policy;
    const MutatingBinding* binding;
    const api::ResourceInfo* version;
    api::Value parameters;
  };

  /// Selectors see the object before any policy has changed it, as upstream's do. Match conditions see the changes.
  std::vector<Match> matches_of(const CompiledPolicies<MutatingPolicy>& policies) {
    std::vector<Match> matches;
    for (const auto& policy : policies) {
      policy->invoke(
          attributes_, caches_,
          [&](const MutatingBinding* binding, const std::string& why) {
            deny(*policy, binding, why, Reason::kForbidden);
          },
          [&](const MutatingBinding& binding, const Invocation& call) {
            if (matches.empty()) namespace_ = call.namespace_object;
            matches.push_back({policy.get(), &binding, &call.version, call.parameters});
            return Status();
          });
    }
    return matches;
  }

  void invoke(const MutatingPolicy& policy, const MutatingBinding& binding, const Invocation& call) {
    Reinvocation& again = attributes_.reinvocation;
    std::string key = fmt::format("{}/{}/{}", binding.metadata.name, call.parameters.text_at({"metadata", "namespace"}),
                                  call.parameters.text_at({"metadata", "name"}));
    if (!again.is_due(again.policies, key)) return;
    const auto fail = [&](const Status& status) {
      if (!policy.fails_open) deny(policy, &binding, status.message(), Reason::kInvalid);
    };
    const Result<bool> met = meets_conditions(policy, call);
    if (!met.ok()) fail(met.status());
    if (!met.ok() || !*met) return;
    bool changed = false;
    for (const CompiledMutation& mutation : policy.mutations) {
      const Result<bool> applied = mutate(policy, mutation, call);
      if (applied.status().is(Reason::kInternalError)) {
        if (broken_object_.ok()) broken_object_ = applied.status();
      } else if (!applied.ok()) {
        fail(applied.status());
      }
      changed |= applied.ok() && *applied;
    }
    again.record(again.policies, std::move(key), changed,
                 policy.object->spec.reinvocation_policy == registration::kIfNeededReinvocationPolicy);
  }

  Result<bool> meets_conditions(const MutatingPolicy& policy, const Invocation& call) {
    if (policy.conditions.empty()) return true;
    TRY_ASSIGN(const Review* review, reviews_.in(call.version));
    Evaluation evaluation(attributes_, *review, authorizer_);
    call.define_variables(evaluation);
    return evaluation.meets(policy.conditions);
  }

  /// The patch that an expression computes from the object as the mutations before have left it.
  Result<api::Value> evaluate(const MutatingPolicy& policy, const Program& program, const Invocation& call,
                              const Review& review) {
    Evaluation evaluation(attributes_, review, authorizer_);
    call.define_variables(evaluation);
    evaluation.compose(policy.variables);
    TRY_ASSIGN(const cel::Value value, evaluation.run(program));
    return cel::to_json_value(value);
  }

  /// Returns whether the object has changed.
  Result<bool> mutate(const MutatingPolicy& policy, const CompiledMutation& mutation, const Invocation& call) {
    TRY_ASSIGN(const Review* review, reviews_.in(call.version));
    TRY_ASSIGN(const api::Value patch, evaluate(policy, mutation.program, call, *review));
    TRY_ASSIGN(const api::Value* object, review->object.whole());
    // The object of a subresource may be of another kind than the resource.
    const api::TypeInfo* built_in = api::find_type(object->text_at({"apiVersion"}), object->text_at({"kind"}));
    api::Value patched;
    if (mutation.is_json_patch) {
      TRY_ASSIGN(patched, apply_operations(*object, patch));
      if (built_in != nullptr) TRY(check_fields(*built_in, patched));
    } else {
      TRY(cel::check_object_names(*mutation.program.expression).with_context("type mismatch"));
      TRY_ASSIGN(patched, apply_configuration(*object, patch,
                                              built_in != nullptr ? Shape::of(*built_in) : custom_shape(call.version)));
    }
    if (attributes_.operation == Operation::kConnect && patched != *object) {
      return Status::bad_request("a policy may not change the options of a connection");
    }
    const Result<bool> changed = reviews_.replace_object(call.version, patched);
    return changed.ok() ? changed : Status::bad_request("error applying patch: " + changed.status().message());
  }

  Shape custom_shape(const api::ResourceInfo& version) const {
    const auto* custom =
        attributes_.custom != nullptr ? attributes_.custom->definition->version_of(*version.type) : nullptr;
    return custom != nullptr && custom->schema ? Shape::of(*custom->schema) : Shape::of(*version.type);
  }

  void deny(const MutatingPolicy& policy, const MutatingBinding* binding, const std::string& why, Reason reason) {
    const std::string& name = policy.object->metadata.name;
    const std::string subject =
        binding != nullptr ? fmt::format("'{}' with binding '{}'", name, binding->metadata.name) : api::go_quote(name);
    if (denials_.empty()) reason_ = reason;
    denials_.push_back({.message = fmt::format("policy {} denied request: {}", subject, why)});
  }

  Status denial() const {
    if (denials_.empty()) return {};
    StatusDetails details = forbidden(attributes_, "").details();
    details.causes = denials_;
    return Status(reason_, denials_.front().message, std::move(details)).with_code(403);
  }

  Attributes& attributes_;
  Caches& caches_;
  authz::Authorizer& authorizer_;
  Reviews reviews_;
  std::shared_ptr<const LazyValue> namespace_;
  std::vector<StatusCause> denials_;
  Reason reason_ = Reason::kForbidden;  ///< Of the first denial.
  Status broken_object_;                ///< Ends the request whatever the failure policy says.
};

class MutatingPolicies final : public Plugin {
 public:
  MutatingPolicies(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer)
      : caches_(std::move(caches)),
        authorizer_(std::move(authorizer)),
        policies_(caches_, {&api::resource_of<MutatingPolicy::PolicyKind>(), &api::resource_of<MutatingBinding>()},
                  PolicyLister<MutatingPolicy>()) {}

  std::string_view name() const override { return "MutatingAdmissionPolicy"; }
  bool sees_connections() const override { return true; }

  Status admit(Attributes& attributes) override {
    if (attributes.object == nullptr || is_exempt_from_policies(attributes)) return {};
    TRY_ASSIGN(const auto policies, policies_.get());
    const auto& relevant = policies->of(attributes.resource->resource);
    return relevant.empty() ? Status() : MutationRun(attributes, *caches_, *authorizer_).run(relevant);
  }

 private:
  const std::shared_ptr<Caches> caches_;
  const std::shared_ptr<authz::Authorizer> authorizer_;
  Derived<ByResource<MutatingPolicy>> policies_;
};

}  // namespace

std::shared_ptr<Plugin> mutating_policy_plugin(std::shared_ptr<Caches> caches,
                                               std::shared_ptr<authz::Authorizer> authorizer) {
  return std::make_shared<MutatingPolicies>(std::move(caches), std::move(authorizer));
}

}  // namespace trireme::apiserver::admission
