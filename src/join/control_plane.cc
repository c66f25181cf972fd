#include "join/control_plane.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/types/rbacv1.h"
#include "api/value.h"
#include "join/discovery.h"

namespace trireme::join {
namespace {

constexpr std::string_view kRole = "system:trireme-control-plane";

}  // namespace

const std::vector<std::string>& shared_files() {
  static const std::vector<std::string> kFiles = {
      "ca.crt", "ca.key", "ca-cross.crt", "front-proxy-ca.crt", "front-proxy-ca.key", "front-proxy-ca-cross.crt",
      "sa.key", "sa.pub", "etcd/ca.crt",  "etcd/ca.key"};
  return kFiles;
}

std::string handover_json(const Handover& handover) {
  api::Value value = api::Value::object();
  api::Value files = api::Value::object();
  for (const auto& [name, content] : handover.files) files[name] = content;
  value["files"] = std::move(files);
  api::Value facts = api::Value::object();
  for (const auto& [name, fact] : facts_map(handover.facts).data) facts[name] = fact;
  value["cluster"] = std::move(facts);
  value["etcdServers"] = api::Value::array();
  for (const std::string& server : handover.etcd_servers) value["etcdServers"].push_back(server);
  if (handover.security) value["security"] = api::Value::Map(handover.security->begin(), handover.security->end());
  return api::to_json(value);
}

Result<Handover> read_settings(std::string_view json) {
  TRY_ASSIGN(const api::Value value, api::parse_value(json));
  const api::Value* facts = value.find("cluster");
  const api::Value* servers = value.find("etcdServers");
  if (facts == nullptr || !facts->is_object() || servers == nullptr || !servers->is_array()) {
    return Status::bad_request("the settings of a cluster's servers are missing");
  }
  Handover handover;
  api::corev1::ConfigMap map;
  for (const auto& [name, fact] : facts->as_object()) map.data[std::string(name)] = fact.string_or_empty();
  handover.facts = read_facts(map);
  for (const api::Value& server : servers->as_array()) handover.etcd_servers.emplace_back(server.string_or_empty());
  if (const api::Value* security = value.find("security"); security != nullptr && security->is_object()) {
    handover.security.emplace();
    for (const auto& [flag, digest] : security->as_object()) (*handover.security)[flag] = digest.string_or_empty();
  }
  return handover;
}

Result<Handover> read_handover(std::string_view json) {
  TRY_ASSIGN(Handover handover, read_settings(json));
  TRY_ASSIGN(const api::Value value, api::parse_value(json));
  const api::Value* files = value.find("files");
  if (files == nullptr || !files->is_object()) return Status::bad_request("the server hands over no keys");
  for (const auto& [name, content] : files->as_object()) {
    if (std::ranges::find(shared_files(), name) == shared_files().end()) {
      return Status::bad_request(fmt::format("the server hands over an unknown file \"{}\"", name));
    }
    handover.files[std::string(name)] = content.string_or_empty();
  }
  for (const char* needed : {"ca.crt", "sa.key", "front-proxy-ca.crt"}) {
    if (!handover.files.contains(needed)) {
      return Status::bad_request(fmt::format("the server does not hand over {}", needed));
    }
  }
  return handover;
}

Result<Handover> fetch_handover(const ClusterAddress& cluster, const BootstrapToken& token) {
  TRY_ASSIGN(client::Client client, bootstrap_client(cluster, token));
  auto answer = client.raw().get_path(std::string(kHandoverPath));
  if (answer.status().is(Reason::kForbidden)) {
    return Status(Reason::kForbidden,
                  "this token lets a node join, not a server: `trireme token create --control-plane "
                  "--print-join-command` on a server makes one that does");
  }
  if (answer.status().is(Reason::kNotFound)) {
    return Status::not_found("that API server is not one that `trireme server` runs, or an older one");
  }
  TRY(answer.status());
  return read_handover(*answer);
}

Status let_servers_join(client::Client client) {
  api::rbacv1::ClusterRole role;
  role.metadata.name = kRole;
  api::rbacv1::PolicyRule& rule = role.rules.emplace_back();
  rule.verbs = {"get", "post"};
  rule.non_resource_urls = {std::string(kHandoverPath), std::string(kStandbyPath)};
  // By which a joining server sees that no living node has its name.
  api::rbacv1::PolicyRule& nodes = role.rules.emplace_back();
  nodes.verbs = {"get"};
  nodes.api_groups = {""};
  nodes.resources = {"nodes"};
  Status made = client.create(role).status();
  if (!made.ok() && !made.is(Reason::kAlreadyExists)) return made;
  api::rbacv1::ClusterRoleBinding binding;
  binding.metadata.name = kRole;
  binding.role_ref.api_group = "rbac.authorization.k8s.io";
  binding.role_ref.kind = "ClusterRole";
  binding.role_ref.name = kRole;
  api::rbacv1::Subject& subject = binding.subjects.emplace_back();
  subject.api_group = "rbac.authorization.k8s.io";
  subject.kind = "Group";
  subject.name = kServerTokenGroup;
  made = client.create(binding).status();
  return made.is(Reason::kAlreadyExists) ? Status() : made;
}

}  // namespace trireme::join
