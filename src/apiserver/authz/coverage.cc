#include "apiserver/authz/coverage.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "api/status_convert.h"
#include "apiserver/authz/rule_words.h"

namespace trireme::apiserver::authz {
namespace {

/// "*" holds every resource with its subresources, "*/scale" the scale of every resource.
bool covers_resource(const std::vector<std::string>& held, std::string_view wanted) {
  if (has_or_all(held, wanted)) return true;
  const size_t slash = wanted.find('/');
  return slash != std::string_view::npos && has(held, "*" + std::string(wanted.substr(slash)));
}

std::string list_of(const std::set<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : ", ") + api::go_quote(word);
  return "[" + text + "]";
}

/// What is missing, with the verbs of the same thing together.
using Thing = std::tuple<std::string, std::string, std::string, std::string>;  // group, resource, name, path

std::string text_of(const Thing& thing, const std::set<std::string>& verbs) {
  const auto& [group, resource, name, path] = thing;
  if (!path.empty()) return fmt::format("{{NonResourceURLs:{}, Verbs:{}}}", list_of({path}), list_of(verbs));
  return fmt::format("{{APIGroups:{}, Resources:{}{}, Verbs:{}}}", list_of({group}), list_of({resource}),
                     name.empty() ? "" : ", ResourceNames:" + list_of({name}), list_of(verbs));
}

/// Walks the product of a rule's lists. It stops at its limits, because a rule of 4 KB has millions of combinations.
class CoverageCheck {
 public:
  explicit CoverageCheck(const UserRules& held) : held_(held) {
    for (const ResourceRule& rule : held.resources) all_.push_back(&rule);
  }

  void add(const api::rbacv1::PolicyRule& rule) {
    for (const std::string& verb : rule.verbs) {
      const Rules with_verb = narrow(all_, &ResourceRule::verbs, has_or_all, verb);
      for (const std::string& group : rule.api_groups) {
        if (stopped()) return;
        add_resources(rule, verb, group, narrow(with_verb, &ResourceRule::groups, has_or_all, group));
      }
      for (const std::string& path : rule.non_resource_urls) {
        if (stopped()) return;
        ++comparisons_;
        const bool covered = std::ranges::any_of(held_.paths, [&](const PathRule& each) {
          comparisons_ += each.verbs.size() + each.paths.size();
          return has_or_all(each.verbs, verb) && has_path(each.paths, path);
        });
        if (!covered) note_missing({"", "", "", path}, verb);
      }
      if (stopped()) return;
    }
  }

  std::vector<std::string> texts() const {
    std::vector<std::string> texts;
    texts.reserve(missing_.size() + 1);
    for (const auto& [thing, verbs] : missing_) texts.push_back(text_of(thing, verbs));
    if (missing_bytes_ > kMaxMissingBytes) texts.emplace_back("(further permissions are not listed)");
    if (comparisons_ > kMaxComparisons) {
      texts.emplace_back("(the rules have too many combinations to check: split them, or use the verb escalate)");
    }
    return texts;
  }

 private:
  using Rules = std::vector<const ResourceRule*>;
  using Words = std::vector<std::string>;
  static constexpr size_t kMaxMissingBytes = 64 * 1024;
  static constexpr size_t kMaxComparisons = 50'000'000;

  bool stopped() const { return missing_bytes_ > kMaxMissingBytes || comparisons_ > kMaxComparisons; }

  Rules narrow(const Rules& rules, Words ResourceRule::*list, bool (*covers)(const Words&, std::string_view),
               std::string_view wanted) {
    Rules kept;
    comparisons_ += 1 + wanted.size() / 16;
    for (const ResourceRule* rule : rules) {
      comparisons_ += 1 + (rule->*list).size();
      if (covers(rule->*list, wanted)) kept.push_back(rule);
    }
    return kept;
  }

  void add_resources(const api::rbacv1::PolicyRule& rule, const std::string& verb, const std::string& group,
                     const Rules& candidates) {
    for (const std::string& resource : rule.resources) {
      if (stopped()) return;
      const Rules covering = narrow(candidates, &ResourceRule::resources, covers_resource, resource);
      if (std::ranges::any_of(covering, [](const ResourceRule* each) { return each->names.empty(); })) continue;
      if (rule.resource_names.empty()) note_missing({group, resource, "", ""}, verb);
      for (const std::string& name : rule.resource_names) {
        if (stopped()) return;
        if (name.empty() || narrow(covering, &ResourceRule::names, has, name).empty()) {
          note_missing({group, resource, name, ""}, verb);
        }
      }
    }
  }

  void note_missing(Thing thing, const std::string& verb) {
    constexpr size_t kPunctuation = 16;
    const auto& [group, resource, name, path] = thing;
    missing_bytes_ += group.size() + resource.size() + name.size() + path.size() + verb.size() + kPunctuation;
    missing_[std::move(thing)].insert(verb);
  }

  const UserRules& held_;
  Rules all_;
  std::map<Thing, std::set<std::string>> missing_;
  size_t missing_bytes_ = 0;
  size_t comparisons_ = 0;
};

}  // namespace

std::vector<std::string> not_covered(const UserRules& held, const std::vector<api::rbacv1::PolicyRule>& rules) {
  CoverageCheck check(held);
  for (const api::rbacv1::PolicyRule& rule : rules) check.add(rule);
  return check.texts();
}

}  // namespace trireme::apiserver::authz
