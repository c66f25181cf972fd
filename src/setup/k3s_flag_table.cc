#include "setup/k3s_flag_table.h"

#include <algorithm>
#include <utility>

#include "base/word_list.h"

namespace trireme::setup {
namespace {

using enum K3sFlag::Form;
using enum K3sFlag::Fate;

constexpr K3sFlag kK3sFlags[] = {
    {"advertise-address", kValue, kRenamed, "advertise-address"},
    {"bind-address", kValue, kRenamed, "bind-address"},
    {"cluster-cidr", kList, kRenamed, "cluster-cidr"},
    {"cluster-dns", kList, kRenamed, "cluster-dns"},
    {"cluster-domain", kValue, kRenamed, "cluster-domain"},
    {"cluster-init", kSwitch, kRenamed, "etcd"},
    {"container-runtime-endpoint", kValue, kRenamed, "container-runtime-endpoint"},
    {"disable-agent", kSwitch, kRenamed, "no-node"},
    {"etcd-snapshot-dir", kValue, kRenamed, "snapshot-dir"},
    {"etcd-snapshot-retention", kValue, kRenamed, "snapshot-retention"},
    {"etcd-snapshot-schedule-cron", kValue, kRenamed, "snapshot-schedule"},
    {"flannel-conf", kValue, kRenamed, "network"},
    {"flannel-iface", kValue, kRenamed, "overlay-interface"},
    {"https-listen-port", kValue, kRenamed, "https-port"},
    {"lb-server-port", kValue, kRenamed, "local-api-port"},
    {"node-ip", kList, kRenamed, "node-ip"},
    {"node-name", kValue, kRenamed, "node-name"},
    {"node-taint", kList, kRenamed, "node-taints"},
    {"pause-image", kValue, kRenamed, "sandbox-image"},
    {"resolv-conf", kValue, kRenamed, "resolv-conf"},
    {"service-cidr", kList, kRenamed, "service-cluster-ip-range"},
    {"service-node-port-range", kValue, kRenamed, "service-node-port-range"},
    {"tls-san", kList, kRenamed, "apiserver-cert-extra-sans"},
    {"v", kValue, kRenamed, "v"},
    {"disable node-label node-external-ip kubelet-arg kube-apiserver-arg kube-controller-manager-arg "
     "kube-scheduler-arg kube-proxy-arg",
     kList, kConverted},
    {"config data-dir private-registry flannel-backend image-credential-provider-bin-dir "
     "image-credential-provider-config",
     kValue, kConverted},
    {"debug disable-helm-controller disable-kube-proxy disable-network-policy etcd-disable-snapshots "
     "flannel-external-ip protect-kernel-defaults",
     kSwitch, kConverted},
    {"token token-file agent-token agent-token-file cluster-secret server", kValue, kTakenOver,
     "machines join with the command that `trireme token create --print-join-command` prints"},
    {"write-kubeconfig write-kubeconfig-mode write-kubeconfig-group", kValue, kTakenOver,
     "the administrator's kubeconfig is root's alone; `trireme kubeconfig` makes one for another user"},
    {"secrets-encryption", kSwitch, kTakenOver,
     "secrets are NOT encrypted until you set encryption-provider-config (docs/security.md)"},
    {"secrets-encryption-provider", kValue, kTakenOver,
     "the provider is part of encryption-provider-config (docs/security.md)"},
    {"datastore-endpoint datastore-cafile datastore-certfile datastore-keyfile", kValue, kTakenOver,
     "the objects are in the embedded store or in etcd (etcd-servers)"},
    {"default-local-storage-path", kValue, kTakenOver,
     "volumes are in the folder volumes of the data folder; mount the disk there"},
    {"with-node-id", kSwitch, kTakenOver, "set node-name to this node's name"},
    {"alsologtostderr", kSwitch, kNoEffect, "the log is in the journal"},
    {"vmodule", kValue, kNoEffect, "it names source files of k3s"},
    {"apiserver-port apiserver-bind-address supervisor-port", kValue, kNoEffect,
     "one port serves the API and joining machines"},
    {"disable-apiserver-lb", kSwitch, kNoEffect, "a node changes over to another server by itself"},
    {"disable-cloud-controller", kSwitch, kNoEffect, "Trireme has no cloud controller manager"},
    {"disable-selinux", kSwitch, kNoEffect, "the setting selinux decides that"},
    {"selinux", kSwitch, kNoEffect, "SELinux confines pods wherever the host's policy can"},
    {"flannel-ipv6-masq", kSwitch, kNoEffect, "the overlay masquerades both address families"},
    {"helm-job-image", kValue, kNoEffect, "helm runs on the server, and not in a Job"},
    {"etcd-snapshot-reconcile-interval", kValue, kNoEffect, "snapshots are files, and have no objects"},
    {"prefer-bundled-bin", kSwitch, kNoEffect, "the setting programs decides that"},
    {"servicelb-namespace", kValue, kNoEffect, "the built-in load balancer has no pods"},
    {"tls-san-security", kSwitch, kNoEffect, "the server's certificate never gets names from clients"},
    {"etcd-snapshot-compress", kSwitch, kNoEffect, "snapshots are always compressed"},
    {"advertise-port", kValue, kLacking, "the Service kubernetes leads to https-port"},
    {"airgap-extra-registry", kList, kLacking,
     "imported images get no further names; name a mirror in registries.yaml"},
    {"system-default-registry", kValue, kLacking, "the sandbox image is built in, and other images keep their names"},
    {"cluster-reset", kSwitch, kLacking, "`trireme server recover` makes a server the only member of etcd"},
    {"cluster-reset-restore-path", kValue, kLacking, "`trireme takeover --snapshot` starts from a snapshot"},
    {"default-runtime snapshotter", kValue, kLacking, "set it in a file of /etc/containerd/conf.d (docs/node.md)"},
    {"nonroot-devices", kSwitch, kLacking,
     "set device_ownership_from_security_context in a file of /etc/containerd/conf.d (docs/node.md)"},
    {"disable-apiserver disable-controller-manager disable-etcd disable-scheduler", kSwitch, kLacking,
     "every server runs all of the control plane"},
    {"disable-default-registry-endpoint", kSwitch, kLacking, "a registry itself IS asked when its mirrors fail"},
    {"docker", kSwitch, kLacking, "containers run in containerd"},
    {"rootless", kSwitch, kLacking, "a node needs root"},
    {"egress-selector-mode", kValue, kLacking, "the server connects to nodes and pods directly"},
    {"embedded-registry", kSwitch, kLacking, "nodes do not share images; name a mirror in registries.yaml"},
    {"enable-pprof supervisor-metrics", kSwitch, kLacking,
     "the API server's /metrics has the metrics of all components, and there are no Go profiles"},
    {"etcd-arg", kList, kLacking, "etcd runs with Trireme's settings; for others run it yourself and set etcd-servers"},
    {"etcd-expose-metrics", kSwitch, kLacking, "etcd's metrics are served only with a client certificate"},
    {"etcd-s3", kSwitch, kLacking, "set snapshot-command, for example: rclone copy \"$1\" remote:bucket"},
    {"etcd-s3-insecure etcd-s3-skip-ssl-verify", kSwitch, kLacking, "snapshot-command uploads snapshots"},
    {"etcd-s3-access-key etcd-s3-bucket etcd-s3-bucket-lookup-type etcd-s3-config-secret etcd-s3-endpoint "
     "etcd-s3-endpoint-ca etcd-s3-folder etcd-s3-proxy etcd-s3-region etcd-s3-retention etcd-s3-secret-key "
     "etcd-s3-session-token etcd-s3-timeout",
     kValue, kLacking, "snapshot-command uploads snapshots"},
    {"etcd-snapshot-name", kValue, kLacking, "snapshots are named by their time"},
    {"flannel-cni-conf", kValue, kLacking, "the overlay writes its own CNI configuration"},
    {"no-flannel", kSwitch, kLacking, "set network: none"},
    {"helm-controller-arg kube-cloud-controller-manager-arg", kList, kLacking, "Trireme does not run that program"},
    {"image-service-endpoint", kValue, kLacking, "the container runtime also serves the images"},
    {"log", kValue, kLacking, "the log is in the journal"},
    {"node-external-dns node-internal-dns", kList, kLacking, "the Node shows no DNS names among its addresses"},
    {"vpn-auth vpn-auth-file", kValue, kLacking, "set node-ip to the VPN's address, or use network: wireguard"},
};

constexpr std::pair<std::string_view, std::string_view> kOtherFlagNames[] = {
    {"c", "config"},
    {"d", "data-dir"},
    {"i", "node-ip"},
    {"l", "log"},
    {"o", "write-kubeconfig"},
    {"s", "server"},
    {"t", "token"},
    {"kube-controller-arg", "kube-controller-manager-arg"},
    {"kube-cloud-controller-arg", "kube-cloud-controller-manager-arg"}};

}  // namespace

const K3sFlag* find_k3s_flag(std::string_view name) {
  const auto* row = std::ranges::find_if(kK3sFlags, [&](const K3sFlag& each) { return is_among(each.names, name); });
  return row == std::end(kK3sFlags) ? nullptr : row;
}

std::string_view full_k3s_flag_name(std::string_view name) {
  const auto* other = std::ranges::find(kOtherFlagNames, name, &std::pair<std::string_view, std::string_view>::first);
  return other == std::end(kOtherFlagNames) ? name : other->second;
}

}  // namespace trireme::setup
