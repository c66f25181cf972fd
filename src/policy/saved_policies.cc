#include "policy/saved_policies.h"

#include <algorithm>
#include <tuple>

#include "api/codec.h"
#include "base/text.h"
#include "linux/file.h"

namespace trireme::policy {
namespace {

template <typename List>
std::string sorted_line(List list) {
  std::ranges::sort(list.items, {},
                    [](const auto& item) { return std::tie(item.metadata.namespace_, item.metadata.name); });
  return api::encode_json(list) + "\n";
}

template <typename List, typename T>
Status read_line(std::string_view line, std::vector<std::shared_ptr<const T>>& into) {
  TRY_ASSIGN(List list, api::decode_json<List>(line));
  for (T& item : list.items) into.push_back(std::make_shared<const T>(std::move(item)));
  return {};
}

}  // namespace

std::string SavedPolicies::text() const {
  api::networkingv1::NetworkPolicyList policy_list;
  for (const auto& policy : policies) {
    auto& kept = policy_list.items.emplace_back();
    kept.metadata.namespace_ = policy->metadata.namespace_;
    kept.metadata.name = policy->metadata.name;
    kept.spec = policy->spec;
  }
  api::corev1::NamespaceList namespace_list;
  for (const auto& ns : namespaces) {
    auto& kept = namespace_list.items.emplace_back();
    kept.metadata.name = ns->metadata.name;
    kept.metadata.labels = ns->metadata.labels;
  }
  return sorted_line(std::move(policy_list)) + sorted_line(std::move(namespace_list));
}

Result<SavedPolicies> SavedPolicies::read(const std::string& file) {
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  const auto lines = split_list(text, '\n');
  if (lines.size() != 2) return Status::bad_request(file + " is damaged");
  SavedPolicies saved;
  TRY(read_line<api::networkingv1::NetworkPolicyList>(lines[0], saved.policies));
  TRY(read_line<api::corev1::NamespaceList>(lines[1], saved.namespaces));
  return saved;
}

}  // namespace trireme::policy
