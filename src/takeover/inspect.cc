#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/scheme.h"
#include "api/unknown_fields.h"
#include "backup/stored_object.h"
#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"
#include "linux/selinux.h"
#include "setup/host_firewall.h"
#include "takeover/convert.h"

namespace trireme::takeover {
namespace {

void inspect_bytes(const Objects& objects, const store::SnapshotEntry& entry, Report& report) {
  const Result<SharedBytes> bytes = objects.bytes_of(entry);
  if (!bytes.ok()) return report.obstacle(entry.key, "cannot be decrypted: " + bytes.status().message());
  if (!backup::is_whole_object(**bytes))
    return report.obstacle(entry.key, "is damaged, or in an encoding other than protobuf and JSON");
  const auto envelope = api::unwrap_proto(**bytes);
  const api::TypeInfo* type = envelope.ok() ? api::find_type(envelope->api_version, envelope->kind) : nullptr;
  if (type == nullptr) return;
  for (const std::string& field : api::unknown_proto_fields(*type, envelope->raw))
    report.loss(objects.get(entry.key).title(),
                fmt::format("Trireme does not know the field {} (by its protobuf number), and drops it", field));
}

bool is_within(std::string_view path, std::string_view folder) {
  return fmt::format("{}/", path).starts_with(fmt::format("{}/", folder));
}

/// Whether the path is k3s's own, and no longer written afterwards. Its volumes and its kubeconfig stay in use.
bool belongs_to_k3s(const Former& former, std::string_view path) {
  while (path.ends_with('/')) path.remove_suffix(1);
  if (is_within(path, former.volumes_folder) || path == kK3sKubeconfig) return false;
  // A backup of /var/lib/rancher misses the cluster's state afterwards, but one of /var/lib does not.
  const bool is_parent = is_within(former.k3s_folder, path) && !is_within(config::kDefaultDataDir, path);
  return is_parent || is_within(path, former.k3s_folder) || is_within(path, "/run/k3s") ||
         is_within(path, "/etc/rancher/k3s");
}

void inspect_mounts(const Former& former, const StoredObject& object, const api::Value::Array& volumes,
                    Report& report) {
  for (const api::Value& volume : volumes) {
    const std::string_view path = volume.text_at({"hostPath", "path"});
    if (former.service.distribution == Distribution::kK3s) {
      if (belongs_to_k3s(former, path))
        report.loss(object.title(), fmt::format("mounts {}, where only k3s writes its state", path));
    } else if (is_within(path, "/etc/kubernetes/pki") ||
               (!former.state_folder.empty() && is_within(path, former.state_folder))) {
      report.loss(object.title(),
                  fmt::format("mounts {}, but kubeadm's etcd stops and its keys go: see `trireme backup`", path));
    }
  }
}

/// Workloads that may have no pod now, and add-ons that depend on k3s's program.
void inspect_workloads(const Former& former, const Objects& objects, Report& report) {
  for (const StoredObject& job : objects.find("/registry/cronjobs/"))
    inspect_mounts(former, job, list_at(job.value, {"spec", "jobTemplate", "spec", "template", "spec", "volumes"}),
                   report);
  for (const char* prefix : {"/registry/daemonsets/", "/registry/deployments/", "/registry/statefulsets/"}) {
    for (const StoredObject& each : objects.find(prefix))
      inspect_mounts(former, each, list_at(each.value, {"spec", "template", "spec", "volumes"}), report);
  }
  for (const StoredObject& plan : objects.find("/registry/upgrade.cattle.io/plans/", "k3s-upgrade"))
    report.loss(plan.title(),
                "would cordon nodes and fail at k3s's next release: delete it, and use `trireme upgrade`");
}

void inspect_pod(const Former& former, const Objects& objects, const StoredObject& pod, Report& report) {
  const std::string_view phase = pod.value.text_at({"status", "phase"});
  if (phase == "Succeeded" || phase == "Failed") return;
  inspect_restart(pod, report);
  inspect_mounts(former, pod, list_at(pod.value, {"spec", "volumes"}), report);
  if (former.service.distribution != Distribution::kK3s) return;
  const StoredObject runtime =
      objects.get(fmt::format("/registry/runtimeclasses/{}", pod.value.text_at({"spec", "runtimeClassName"})));
  const std::string_view handler = runtime.value.text_at({"handler"});
  if (!handler.empty() && !former.keeps_runtime && !is_among("runc crun nvidia runsc kata", handler))
    report.loss(pod.title(),
                fmt::format("needs the runtime {}: add it to /etc/containerd/conf.d (docs/node.md)", handler));
}

void inspect_services(const Former& former, const Objects& objects, Report& report) {
  const bool replaces_proxy =
      former.service.distribution == Distribution::kK3s &&
      std::ranges::none_of(list_at(former.conversion.translation.settings, {"disable"}),
                           [](const api::Value& name) { return name.string_or_empty().ends_with("proxy"); });
  std::vector<std::string> node_ports;
  for (const StoredObject& service : objects.find("/registry/services/specs/")) {
    if (former.service.distribution == Distribution::kKubeadm &&
        service.value.text_at({"metadata", "namespace"}) == "kube-system" &&
        is_among("etcd kube-apiserver kube-controller-manager kube-scheduler",
                 service.value.text_at({"spec", "selector", "component"})))
      report.loss(service.title(),
                  "selects pods of the former control plane (docs/compatibility.md#kube-prometheus-stack)");
    if (!replaces_proxy) continue;
    if (service.value.text_at({"spec", "type"}) == "NodePort") node_ports.push_back(service.title());
    if (const api::Value* port = service.value.at_path({"spec", "healthCheckNodePort"});
        port != nullptr && setup::denies_input_by_default())
      report.loss(fmt::format("port {}", api::to_json(*port)),
                  "kube-proxy has opened it in the firewall for the health checks of " + service.title() +
                      ": add a rule of your own");
  }
  if (!node_ports.empty())
    report.loss("localhost",
                "the built-in proxy serves no node port at 127.0.0.1: a registry mirror or proxy on the host needs the "
                "node's address for " +
                    join_texts(node_ports, ", "));
}

/// k3s refuses requests without credentials, so such a binding has had no effect.
void inspect_anonymous_rights(const Objects& objects, Report& report) {
  for (const char* prefix : {"/registry/clusterrolebindings/", "/registry/rolebindings/"}) {
    for (const StoredObject& binding : objects.find(prefix, "system:")) {
      const bool is_anonymous =
          std::ranges::any_of(list_at(binding.value, {"subjects"}), [](const api::Value& subject) {
            return subject.text_at({"name"}) == "system:anonymous" ||
                   subject.text_at({"name"}) == "system:unauthenticated";
          });
      if (is_anonymous && binding.name() != "system:public-info-viewer")
        report.loss(binding.title(),
                    "comes into force for callers without credentials, unless you add --set anonymous-auth=false");
    }
  }
}

}  // namespace

void inspect_restart(const StoredObject& pod, Report& report) {
  if (pod.value.text_at({"status", "phase"}) == "Running" && pod.value.text_at({"spec", "restartPolicy"}) == "Never")
    report.loss(pod.title(), "fails when its node is taken over, because its containers must not be restarted");
}

void inspect_objects(const Former& former, const Objects& objects, Report& report) {
  for (const auto& [key, entry] : objects.state().entries) {
    inspect_bytes(objects, entry, report);
    if (key.starts_with("/registry/pods/")) inspect_pod(former, objects, objects.get(key), report);
  }
  for (const StoredObject& driver : objects.find("/registry/csidrivers/")) {
    if (const api::Value* labels = driver.value.at_path({"spec", "seLinuxMount"});
        labels != nullptr && *labels == api::Value(true) && linux::selinux_enabled())
      report.loss(driver.title(), "its volumes are not mounted with an SELinux context");
  }
  for (const StoredObject& deployer : objects.find("/registry/deployments/", "longhorn-driver-deployer")) {
    if (!api::to_json(deployer.value).contains("KUBELET_ROOT_DIR"))
      report.loss(deployer.title(),
                  "looks for a process named kubelet or k3s: set csi.kubeletRootDir in Longhorn's chart");
  }
  for (const StoredObject& scraper :
       objects.find("/registry/deployments/", "kubelet-preferred-address-types=ExternalIP")) {
    if (!api::to_json(scraper.value).contains("kubelet-insecure-tls"))
      report.loss(
          scraper.title(),
          "the kubelets' certificates lack an ExternalIP: put InternalIP first in --kubelet-preferred-address-types");
  }
  for (const StoredObject& plugin : objects.find("/registry/daemonsets/", "--run-firewall=true")) {
    if (!objects.find("/registry/networkpolicies/").empty())
      report.loss(plugin.title(), "restarted pods are open to all until kube-router has applied their policies again");
  }
  inspect_workloads(former, objects, report);
  inspect_services(former, objects, report);
  if (former.service.distribution != Distribution::kK3s) return;
  if (former.conversion.translation.settings.find("anonymous-auth") == nullptr)
    inspect_anonymous_rights(objects, report);
  for (const StoredObject& node : objects.find("/registry/minions/", "svccontroller.k3s.cattle.io/enablelb"))
    report.loss(node.title(),
                "the label enablelb has no effect: exclude the other nodes by "
                "node.kubernetes.io/exclude-from-external-load-balancers");
  for (const StoredObject& volume : objects.find("/registry/persistentvolumes/", former.k3s_folder + "/")) {
    if (belongs_to_k3s(former, volume.value.text_at({"spec", "local", "path"})) ||
        belongs_to_k3s(former, volume.value.text_at({"spec", "hostPath", "path"})))
      report.loss(volume.title(), "its data stays in k3s's folder: move it before you remove k3s");
  }
}

}  // namespace trireme::takeover
