#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <thread>
#include <utility>
#include <vector>

#include "api/codec.h"
#include "api/scheme.h"
#include "apiserver/api_server.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/authz/bootstrap_policy.h"
#include "apiserver/authz/coverage.h"

namespace trireme::apiserver::authz {
namespace {

using api::rbacv1::PolicyRule;
using api::rbacv1::Subject;

constexpr std::string_view kAutoUpdate = "rbac.authorization.kubernetes.io/autoupdate";

template <typename T>
std::string url(const T& object, bool with_name) {
  const api::ResourceInfo& resource = api::resource_of<T>();
  std::string path = "/apis/" + resource.api_version();
  if (resource.namespaced) path += "/namespaces/" + object.metadata.namespace_;
  path += "/" + resource.resource;
  if (with_name) path += "/" + object.metadata.name;
  return path;
}

/// Adds to `current` what `wanted` has and it has not; true when something was added.
template <typename Map>
bool add_missing(Map& current, const Map& wanted) {
  bool added = false;
  for (const auto& [key, value] : wanted) added = current.emplace(key, value).second || added;
  return added;
}

template <typename Item>
bool add_missing(std::vector<Item>& current, const std::vector<Item>& wanted) {
  bool added = false;
  for (const Item& item : wanted) {
    const std::string text = api::encode_json(item);
    if (std::ranges::any_of(current, [&](const Item& existing) { return api::encode_json(existing) == text; }))
      continue;
    current.push_back(item);
    added = true;
  }
  return added;
}

/// The same for rules, of which only those are missing whose rights no other rule gives.
bool add_missing(std::vector<PolicyRule>& current, const std::vector<PolicyRule>& wanted) {
  UserRules held;
  for (const PolicyRule& rule : current) {
    held.resources.push_back({rule.verbs, rule.api_groups, rule.resources, rule.resource_names});
    if (!rule.non_resource_urls.empty()) held.paths.push_back({rule.verbs, rule.non_resource_urls});
  }
  bool added = false;
  for (const PolicyRule& rule : wanted) {
    if (not_covered(held, {rule}).empty()) continue;
    current.push_back(rule);
    added = true;
  }
  return added;
}

constexpr std::string_view kNodeNetwork = "system:trireme-node-network";

/// Takes back the right to read whole pods, which earlier builds gave to all nodes. True when the role had it.
bool revoke_whole_pods(api::rbacv1::ClusterRole& role) {
  if (role.metadata.name != kNodeNetwork) return false;
  const std::vector<std::string> earlier = {"services", "nodes", "namespaces", "pods"};
  return std::erase_if(role.rules, [&](const PolicyRule& rule) { return rule.resources == earlier; }) > 0;
}

/// True when `current` lacked something of `wanted`, which it has now.
template <typename T>
bool complete(T& current, const T& wanted) {
  bool changed = add_missing(current.metadata.labels, wanted.metadata.labels);
  if constexpr (std::is_same_v<T, api::rbacv1::ClusterRole>) changed = revoke_whole_pods(current) || changed;
  changed = add_missing(current.metadata.annotations, wanted.metadata.annotations) || changed;
  if constexpr (requires { current.rules; }) {
    changed = add_missing(current.rules, wanted.rules) || changed;
  } else {
    changed = add_missing(current.subjects, wanted.subjects) || changed;
  }
  if constexpr (requires { current.aggregation_rule; }) {
    if (wanted.aggregation_rule) {
      if (!current.aggregation_rule) current.aggregation_rule.emplace();
      changed = add_missing(current.aggregation_rule->cluster_role_selectors,
                            wanted.aggregation_rule->cluster_role_selectors) ||
                changed;
    }
  }
  return changed;
}

class Reconciler {
 public:
  Reconciler(ApiServer& server, std::stop_token stop) : server_(server), stop_(std::move(stop)) {}

  template <typename T>
  Status ensure(const T& object) {
    if (stop_.stop_requested()) return Status::unavailable("the server is stopping");
    auto existing = server_.caches().get<T>(object.metadata.namespace_, object.metadata.name);
    if (existing.status().is(Reason::kNotFound)) return send("POST", url(object, false), object);
    if (!existing.ok()) return existing.status();
    const auto automatic = (*existing)->metadata.annotations.find(kAutoUpdate);
    if (automatic != (*existing)->metadata.annotations.end() && automatic->second == "false") return {};
    T updated = **existing;
    return complete(updated, object) ? send("PUT", url(object, true), updated) : Status();
  }

 private:
  template <typename T>
  Status send(std::string method, std::string target, const T& object) {
    net::Request request;
    request.method = std::move(method);
    request.target = std::move(target);
    request.headers.set("Content-Type", "application/vnd.kubernetes.protobuf");
    request.body = api::encode_proto(object);
    net::Response response = server_.call(std::move(request), authn::server_itself());
    // Another server of the same cluster may have been quicker.
    if (response.status < 300 || response.status == 409) return {};
    return Status::internal(fmt::format("{}: status {}: {}", object.metadata.name, response.status, response.body));
  }

  ApiServer& server_;
  std::stop_token stop_;
};

}  // namespace

Status reconcile_bootstrap_policy(ApiServer& server, std::stop_token stop, bool nodes_run_network) {
  Reconciler reconciler(server, std::move(stop));
  std::vector<std::function<Status()>> tasks;
  const auto add = [&](auto objects) {
    for (auto& object : objects) {
      tasks.emplace_back([&reconciler, object = std::move(object)] { return reconciler.ensure(object); });
    }
  };
  add(bootstrap_cluster_roles(server.level()));
  add(bootstrap_roles(server.level()));
  auto bindings = bootstrap_cluster_role_bindings(server.level());
  if (!nodes_run_network) std::erase_if(bindings, [](const auto& each) { return each.metadata.name == kNodeNetwork; });
  add(std::move(bindings));
  add(bootstrap_role_bindings());

  // The store commits waiting writes together: several writers at once make a first start several times faster.
  constexpr size_t kWriters = 8;
  std::atomic<size_t> next = 0;
  Status statuses[kWriters];
  {
    std::vector<std::jthread> writers;
    for (Status& status : statuses) {
      writers.emplace_back([&status, &next, &tasks] {
        for (size_t i = next++; i < tasks.size() && status.ok(); i = next++) status = tasks[i]();
      });
    }
  }
  for (Status& status : statuses) TRY(std::move(status));
  return {};
}

}  // namespace trireme::apiserver::authz
