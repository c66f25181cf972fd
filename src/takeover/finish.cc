#include <fmt/format.h>

#include "api/conditions.h"
#include "api/dns_service.h"
#include "client/client.h"
#include "linux/file.h"
#include "node/pod_shutdown.h"
#include "process/instance_lock.h"
#include "process/user_access.h"
#include "settings/resolve.h"
#include "takeover/convert.h"
#include "takeover/follow.h"
#include "takeover/former_service.h"
#include "takeover/record.h"
#include "takeover/takeover.h"

namespace trireme::takeover {
namespace {

/// Earlier releases replaced CoreDNS and kube-proxy, and marked them for deletion by this label.
constexpr std::string_view kUntilTakeover = "trireme.dev/until-takeover";
constexpr std::pair<const char*, const char*> kAddonKinds[] = {{"apps/v1", "DaemonSet"},
                                                               {"apps/v1", "Deployment"},
                                                               {"v1", "ConfigMap"},
                                                               {"v1", "ServiceAccount"},
                                                               {"rbac.authorization.k8s.io/v1", "ClusterRoleBinding"},
                                                               {"rbac.authorization.k8s.io/v1", "ClusterRole"}};

Result<std::vector<StoredObject>> labelled(client::RawClient& cluster, const api::ResourceInfo& resource,
                                           std::string_view label) {
  TRY_ASSIGN(const std::string json, cluster.list(resource, "", {.label_selector = std::string(label)}));
  TRY_ASSIGN(const api::Value list, api::parse_value(json));
  std::vector<StoredObject> objects;
  for (const api::Value& item : list_at(list, {"items"}))
    objects.emplace_back(StoredObject{"", item}).value["kind"] = resource.kind;
  return objects;
}

/// With `report` it only lists them.
Status remove_addons(client::RawClient& cluster, Report* report) {
  for (const auto& [version, kind] : kAddonKinds) {
    const api::ResourceInfo& resource = *api::find_kind(version, kind);
    TRY_ASSIGN(const std::vector<StoredObject> objects, labelled(cluster, resource, kUntilTakeover));
    for (const StoredObject& object : objects) {
      if (report != nullptr) {
        report->change(object.title(), "is deleted");
        continue;
      }
      if (resource.kind == "Deployment" && object.name() == "coredns") {
        api::Value patch;
        patch["spec"]["selector"] = nullptr;
        patch["metadata"]["labels"][api::kServiceProxyName] = api::kBuiltInDnsProxy;
        TRY(cluster
                .patch(*api::find_kind("v1", "Service"), api::kDnsServiceNamespace, api::kDnsServiceName,
                       client::PatchType::kMerge, api::to_json(patch))
                .status());
        // The controller leaves the slices of a service without a selector as they are.
        TRY(cluster.remove_collection(
            *api::find_kind("discovery.k8s.io/v1", "EndpointSlice"), api::kDnsServiceNamespace, {},
            {.label_selector = fmt::format("kubernetes.io/service-name={}", api::kDnsServiceName)}));
        static_cast<void>(
            cluster.remove(*api::find_kind("v1", "Endpoints"), api::kDnsServiceNamespace, api::kDnsServiceName));
      }
      TRY(cluster.remove(resource, object.value.text_at({"metadata", "namespace"}), object.name(),
                         {.propagation_policy = "Background"}));
    }
  }
  return {};
}

/// A pod may have begun to crash after the takeover's own comparison.
Status check_pods_still_work(const config::DataFolder& data, const Record& record, Report& report) {
  if (record.before.empty()) return {};
  TRY_ASSIGN(const client::Client cluster, connect_with_own_keys(data, record.is_server));
  settings::Input input(settings::Role::kInspect, "");
  TRY(input.read({}).status());
  for (const api::corev1::Pod& pod :
       node::pods_of_node(cluster, settings::resolve_here(input).settings.machine.node_name)) {
    const auto before = record.before.find("Pod " + client::key_of(pod.metadata));
    if (before != record.before.end() && !before->second.empty() &&
        !api::is_condition_true(pod.status.conditions, api::corev1::kPodReady))
      report.loss(before->first, "was ready before the takeover, and is not now");
  }
  return {};
}

}  // namespace

Status finish(const Options& options) {
  const config::DataFolder data{options.target.data_dir};
  Result<Record> record = read_record(data);
  if (!record.status().is(Reason::kNotFound)) TRY(record.status());
  if (!record.ok() || record->phase < Phase::kSwitched || record->phase == Phase::kReturning)
    return Status::bad_request("no takeover is complete on this machine");
  const char* former = name_of(record->service.distribution);
  Report report;
  std::shared_ptr<client::RawClient> cluster;
  if (record->is_server) {
    TRY_ASSIGN(const process::UserConnection connection,
               process::connect_as_user({.kubeconfig = data.kubeconfig_file()}, ""));
    cluster = connection.client;
    TRY_ASSIGN(const std::vector<StoredObject> nodes,
               labelled(*cluster, *api::find_kind("v1", "Node"), kAwaitsTakeover));
    for (const StoredObject& node : nodes)
      report.loss(node.title(),
                  fmt::format("still runs {}, which could not return to a server: take it over, or delete it", former));
    TRY(remove_addons(*cluster, &report));
  }
  if (record->phase == Phase::kSwitched) TRY(check_pods_still_work(data, *record, report));
  // After the end, a package may have put its own files at these places.
  const bool removes_files = record->phase != Phase::kFinished;
  for (const std::string& path : removes_files ? record->service.removals : std::vector<std::string>()) {
    if ((record->volumes.to + "/").starts_with(path + "/")) report.obstacle(path, "it holds the volumes");
    if (linux::exists(path))
      report.change(
          path, path.ends_with("/kubectl") ? "is deleted, because it is a link to k3s: install kubectl" : "is deleted");
  }
  for (const std::string& path : removes_files ? kept_files(record->service) : std::vector<std::string>())
    report.change(path, "stays");
  TRY(conclude(report, options));
  if (options.dry_run) return {};
  TRY_ASSIGN(const auto lock, process::InstanceLock::take(data.takeover_folder()));
  if (removes_files) {
    record->phase = Phase::kRemoving;
    TRY(write_record(data, *record));
    TRY(remove_service(record->service));
    TRY(linux::remove_tree(baseline_file(data)));
    record->phase = Phase::kFinished;
    TRY(write_record(data, *record));
  }
  if (cluster) TRY(remove_addons(*cluster, nullptr));
  fmt::print("{} is removed from this machine.{}\n", former,
             record->service.distribution == Distribution::kKubeadm
                 ? " Uninstall the packages kubeadm and kubelet, and keep containerd and the CNI plugins."
                 : "");
  return {};
}

}  // namespace trireme::takeover
