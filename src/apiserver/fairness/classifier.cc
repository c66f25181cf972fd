#include "apiserver/fairness/classifier.h"

#include <algorithm>
#include <cmath>

#include "api/flow_defaults.h"
#include "apiserver/authn/service_account.h"

namespace trireme::apiserver::fairness {
namespace {

bool lists(const std::vector<std::string>& values, std::string_view wanted) {
  return std::ranges::any_of(values, [&](const std::string& each) { return each == "*" || each == wanted; });
}

bool is_subject(const flowcontrol::Subject& subject, const authn::UserInfo& user) {
  if (subject.kind == "User") return subject.user && (subject.user->name == "*" || subject.user->name == user.name);
  if (subject.kind == "Group")
    return subject.group && (subject.group->name == "*" || user.in_group(subject.group->name));
  if (!subject.service_account || !user.name.starts_with(authn::kServiceAccountPrefix)) return false;
  const std::string_view account = std::string_view(user.name).substr(authn::kServiceAccountPrefix.size());
  const size_t colon = account.find(':');
  return account.substr(0, colon) == subject.service_account->namespace_ &&
         (subject.service_account->name == "*" || subject.service_account->name == account.substr(colon + 1));
}

bool covers(const flowcontrol::ResourcePolicyRule& rule, const RequestInfo& info) {
  return lists(rule.verbs, info.verb) && lists(rule.api_groups, info.group) &&
         lists(rule.resources, info.subresource.empty() ? info.resource : info.resource + "/" + info.subresource) &&
         (info.ns.empty() ? rule.cluster_scope : lists(rule.namespaces, info.ns));
}

bool covers(const flowcontrol::NonResourcePolicyRule& rule, const RequestInfo& info) {
  return lists(rule.verbs, info.verb) && std::ranges::any_of(rule.non_resource_urls, [&](std::string_view url) {
           if (url == "*" || url == info.path) return true;
           if (url.ends_with('*')) url.remove_suffix(1);
           return info.path.starts_with(url) && (url.ends_with('/') || info.path[url.size()] == '/');
         });
}

bool applies(const flowcontrol::PolicyRulesWithSubjects& rule, const RequestInfo& info, const authn::UserInfo& user) {
  const auto covered = [&](const auto& each) { return covers(each, info); };
  return std::ranges::any_of(rule.subjects, [&](const auto& each) { return is_subject(each, user); }) &&
         (info.is_resource ? std::ranges::any_of(rule.resource_rules, covered)
                           : std::ranges::any_of(rule.non_resource_rules, covered));
}

/// Gives the mandatory objects their default specs, and adds those that are missing.
template <typename T>
void enforce_mandatory(std::vector<std::shared_ptr<const T>>& stored, std::vector<T> defaults) {
  for (T& each : defaults) {
    if (!flowcontrol::is_mandatory(each.metadata.name)) continue;
    std::erase_if(stored, [&](const auto& other) {
      if (other->metadata.name == each.metadata.name) each.metadata.uid = other->metadata.uid;
      return other->metadata.name == each.metadata.name;
    });
    stored.push_back(std::make_shared<const T>(std::move(each)));
  }
}

Level level_of(const flowcontrol::PriorityLevelConfiguration& object, int seats, double all_shares) {
  Level level{.name = object.metadata.name, .uid = object.metadata.uid, .exempt = !object.spec.limited};
  if (level.exempt) return level;
  const flowcontrol::LimitedPriorityLevelConfiguration& limited = *object.spec.limited;
  level.seats = static_cast<int>(std::ceil(seats * (limited.nominal_concurrency_shares.value_or(0) / all_shares)));
  const auto part = [&](int32_t percent) {
    return static_cast<int>(std::min<double>(seats, std::round(level.seats / 100.0 * percent)));
  };
  level.lendable = part(limited.lendable_percent.value_or(0));
  level.most_seats = limited.borrowing_limit_percent ? level.seats + part(*limited.borrowing_limit_percent) : seats;
  if (const auto& queuing = limited.limit_response.queuing) {
    level.most_queued = static_cast<size_t>(int64_t{queuing->queues} * queuing->queue_length_limit);
    level.most_queued_of_flow = static_cast<size_t>(int64_t{queuing->hand_size} * queuing->queue_length_limit);
  }
  return level;
}

}  // namespace

Classifier::Classifier(std::vector<std::shared_ptr<const flowcontrol::FlowSchema>> schemas,
                       std::vector<std::shared_ptr<const flowcontrol::PriorityLevelConfiguration>> levels, int seats)
    : schemas_(std::move(schemas)) {
  enforce_mandatory(schemas_, flowcontrol::default_schemas());
  enforce_mandatory(levels, flowcontrol::default_levels());
  double all_shares = 0;
  for (const auto& each : levels)
    all_shares += each->spec.limited ? each->spec.limited->nominal_concurrency_shares.value_or(0) : 0;
  for (const auto& each : levels) levels_.emplace(each->metadata.name, level_of(*each, seats, all_shares));
  std::erase_if(schemas_,
                [&](const auto& each) { return !levels_.contains(each->spec.priority_level_configuration.name); });
  std::ranges::sort(schemas_, {}, [](const auto& each) {
    return std::pair(each->spec.matching_precedence, std::string_view(each->metadata.name));
  });
}

Classifier Classifier::of_defaults(int seats) {
  const auto shared = []<typename T>(std::vector<T> objects) {
    std::vector<std::shared_ptr<const T>> pointers;
    pointers.reserve(objects.size());
    for (T& each : objects) pointers.push_back(std::make_shared<const T>(std::move(each)));
    return pointers;
  };
  return {shared(flowcontrol::default_schemas()), shared(flowcontrol::default_levels()), seats};
}

Flow Classifier::classify(const RequestInfo& info, const authn::UserInfo& user) const {
  auto found = std::ranges::find_if(schemas_, [&](const auto& schema) {
    return std::ranges::any_of(schema->spec.rules, [&](const auto& rule) { return applies(rule, info, user); });
  });
  if (found == schemas_.end())
    found = std::ranges::find(schemas_, "catch-all", [](const auto& each) { return each->metadata.name; });
  const flowcontrol::FlowSchemaSpec& spec = (*found)->spec;
  Flow flow{.schema = found->get(), .level = &levels_.at(spec.priority_level_configuration.name)};
  if (spec.distinguisher_method) flow.distinguisher = spec.distinguisher_method->type == "ByUser" ? user.name : info.ns;
  return flow;
}

}  // namespace trireme::apiserver::fairness
