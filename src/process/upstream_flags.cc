#include "process/upstream_flags.h"

#include <string>

#include "base/text.h"

namespace trireme::process {
namespace {

struct Group {
  std::string_view component;  ///< "*": all of them.
  bool refused;
  std::string_view why;
  std::string_view flags;  ///< Separated by blanks; those that take no value end with "?".
};

constexpr Group kGroups[] = {
    {"*", false, "all metrics are always shown",
     "allow-metric-labels allow-metric-labels-manifest disabled-metrics show-hidden-metrics-for-version"},
    {"*", false, "there is no profiler", "profiling? contention-profiling?"},
    {"*", false, "components follow the API server's feature gates", "feature-gates"},
    {"*", false, "components follow what the API server serves", "emulated-version"},
    {"*", false, "a log line is written at once",
     "log-flush-frequency log-json-info-buffer-size log-json-split-stream? log-text-info-buffer-size "
     "log-text-split-stream? vmodule"},
    {"*", false, "addresses and ports are never shared", "permit-address-sharing? permit-port-sharing?"},
    {"*", false, "this component has no such HTTPS server",
     "disable-http2-serving? http2-max-streams-per-connection tls-cipher-suites tls-min-version"},
    {"*", true, "one certificate is served to all clients: --tls-cert-file, with all names in it", "tls-sni-cert-key"},
    {"*", false, "front proxies are not taken for users",
     "requestheader-allowed-names requestheader-extra-headers-prefix requestheader-group-headers "
     "requestheader-uid-headers requestheader-username-headers requestheader-client-ca-file"},
    {"*", false, "requests are protobuf and are not throttled", "kube-api-burst kube-api-content-type kube-api-qps"},
    {"*", true, "the address of the API server belongs into --kubeconfig", "master"},
    {"*", true, "--help=yaml prints what can be configured", "write-config-to"},
    // Of 2014.
    {"*", true, "only the API server reads etcd; --kubeconfig tells where the API server is", "etcd-servers"},
    {"apiserver", true, "nodes register themselves", "machines"},
    {"apiserver", true, "the API is served by HTTPS alone: --bind-address and --https-port", "address port"},
    {"kube-apiserver", false, "audit events are JSON, written at once and sent once a second",
     "audit-log-batch-buffer-size audit-log-batch-max-size audit-log-batch-max-wait "
     "audit-log-batch-throttle-burst audit-log-batch-throttle-enable? audit-log-batch-throttle-qps "
     "audit-log-compress? audit-log-format "
     "audit-log-truncate-enabled? audit-log-truncate-max-batch-size "
     "audit-log-truncate-max-event-size audit-log-version audit-webhook-batch-buffer-size "
     "audit-webhook-batch-max-size audit-webhook-batch-max-wait audit-webhook-batch-throttle-burst "
     "audit-webhook-batch-throttle-enable? audit-webhook-batch-throttle-qps audit-webhook-initial-backoff "
     "audit-webhook-truncate-enabled? audit-webhook-truncate-max-batch-size "
     "audit-webhook-truncate-max-event-size audit-webhook-version"},
    {"kube-apiserver", false, "the file is read at the start", "encryption-provider-config-automatic-reload?"},
    {"kube-apiserver", true, "tokens are signed by --service-account-signing-key-file",
     "service-account-signing-endpoint"},
    {"kube-apiserver", true, "there is no ABAC: use RBAC or a webhook", "authorization-policy-file"},
    {"kube-apiserver", false, "extension API servers are reached at their endpoints, and may not redirect",
     "aggregator-reject-forwarding-redirect? enable-aggregator-routing?"},
    {"kube-apiserver", false, "requests are not forwarded to peers",
     "peer-advertise-ip peer-advertise-port peer-ca-file"},
    {"kube-apiserver", true, "use --enable-admission-plugins and --disable-admission-plugins", "admission-control"},
    {"kube-apiserver", true, "connections to nodes and webhooks are direct", "egress-selector-config-file"},
    {"kube-apiserver", true, "browsers of other origins are not answered", "cors-allowed-origins"},
    {"kube-apiserver", false, "the server has no such feature",
     "coordinated-leadership-lease-duration coordinated-leadership-renew-deadline coordinated-leadership-retry-period "
     "emulation-forward-compatible? runtime-config-emulation-forward-compatible? enable-logs-handler?"},
    {"kube-apiserver", false, "connections are not ended at random", "goaway-chance"},
    {"kube-apiserver", false, "a token's service account and secret are always looked up", "service-account-lookup?"},
    {"kube-apiserver", false, "the watch cache has the size that it needs", "watch-cache? watch-cache-sizes"},
    {"kube-apiserver", false, "objects are stored as protobuf in etcd 3",
     "storage-backend storage-media-type storage-initialization-timeout"},
    {"kube-apiserver", false, "the default holds",
     "debug-socket-path default-not-ready-toleration-seconds default-unreachable-toleration-seconds "
     "delete-collection-workers enable-garbage-collector? endpoint-reconciler-type "
     "etcd-count-metric-poll-period etcd-db-metric-poll-interval etcd-healthcheck-timeout "
     "etcd-readycheck-timeout external-hostname kubelet-timeout "
     "kubernetes-service-node-port lease-reuse-duration-seconds livez-grace-period min-request-timeout "
     "request-timeout service-account-jwks-uri shutdown-send-retry-after? tracing-config-file"},
    {"kube-controller-manager", true, "one CA signs for all signers: --cluster-signing-cert-file",
     "cluster-signing-kube-apiserver-client-cert-file cluster-signing-kube-apiserver-client-key-file "
     "cluster-signing-kubelet-client-cert-file cluster-signing-kubelet-client-key-file "
     "cluster-signing-kubelet-serving-cert-file cluster-signing-kubelet-serving-key-file "
     "cluster-signing-legacy-unknown-cert-file cluster-signing-legacy-unknown-key-file"},
    {"kube-controller-manager", false, "clouds have controllers of their own",
     "cloud-config cloud-provider configure-cloud-routes? external-cloud-volume-plugin "
     "route-reconciliation-period"},
    {"kube-controller-manager", false, "the name is not used", "cluster-name"},
    {"kube-controller-manager", false, "changes are noticed when they happen",
     "attach-detach-reconcile-sync-period endpoint-updates-batch-period endpointslice-updates-batch-period "
     "min-resync-period mirroring-endpointslice-updates-batch-period namespace-sync-period "
     "node-monitor-period pvclaimbinder-sync-period controller-start-interval"},
    {"kube-controller-manager", false, "--controllers chooses what runs",
     "enable-hostpath-provisioner? "
     "enable-leader-migration? leader-migration-config"},
    {"kube-controller-manager", false, "the default holds",
     "authentication-skip-lookup? cidr-allocator-type concurrent-ephemeralvolume-syncs "
     "concurrent-service-syncs concurrent-validating-admission-policy-status-syncs "
     "disable-attach-detach-reconcile-sync? flex-volume-plugin-dir "
     "max-endpoints-per-slice mirroring-concurrent-service-endpoint-syncs "
     "mirroring-max-endpoints-per-subset pv-recycler-increment-timeout-nfs "
     "pv-recycler-minimum-timeout-hostpath pv-recycler-minimum-timeout-nfs "
     "pv-recycler-pod-template-filepath-hostpath pv-recycler-pod-template-filepath-nfs "
     "pv-recycler-timeout-increment-hostpath service-cluster-ip-range"},
    {"kube-scheduler", false, "the default holds", "authentication-skip-lookup?"},
    {"kubelet", true, "static pods are read from files: --pod-manifest-path", "manifest-url manifest-url-header"},
    {"kubelet", false, "the sandbox image is a setting of containerd", "pod-infra-container-image"},
    {"kubelet", false, "the server always authenticates and authorizes", "anonymous-auth? authorization-mode"},
    {"kubelet", false, "the default holds",
     "application-metrics-count-limit boot-id-file bootstrap-kubeconfig cert-dir cloud-config "
     "container-hints containerd containerd-namespace cpu-manager-reconcile-period "
     "enable-controller-attach-detach? enable-load-reader? event-burst event-qps event-storage-age-limit "
     "event-storage-event-limit exit-on-lock-contention? experimental-allocatable-ignore-eviction? "
     "experimental-mounter-path global-housekeeping-interval hairpin-mode housekeeping-interval "
     "http-check-frequency image-service-endpoint "
     "kernel-memcg-notification? kubelet-cgroups log-cadvisor-usage? "
     "machine-id-file make-iptables-util-chains? max-open-files maximum-dead-containers "
     "maximum-dead-containers-per-container minimum-container-ttl-duration pod-cidr "
     "qos-reserved read-only-port rotate-certificates? "
     "rotate-server-certificates? runonce? runtime-cgroups runtime-request-timeout storage-driver-buffer-duration "
     "storage-driver-db storage-driver-host storage-driver-password storage-driver-secure? storage-driver-table "
     "storage-driver-user sync-frequency system-cgroups "
     "topology-manager-policy-options volume-plugin-dir volume-stats-agg-period"},
    {"kube-proxy", false, "services are nftables rules",
     "iptables-localhost-nodeports? iptables-masquerade-bit ipvs-exclude-cidrs ipvs-min-sync-period "
     "ipvs-scheduler ipvs-strict-arp? ipvs-sync-period ipvs-tcp-timeout ipvs-tcpfin-timeout "
     "ipvs-udp-timeout proxy-mode"},
    {"kube-proxy", false, "the default holds", "bind-address boot-id-file config-sync-period machine-id-file"},
};

}  // namespace

void add_upstream_flags(FlagSet& flags, std::string_view component) {
  for (const Group& group : kGroups) {
    if (group.component != "*" && group.component != component) continue;
    for (std::string_view name : split_list(group.flags, ' ')) {
      const bool is_switch = name.ends_with('?');
      if (is_switch) name.remove_suffix(1);
      if (flags.has(name)) continue;
      auto& flag = group.refused ? flags.add_refused(std::string(name), std::string(group.why))
                                 : flags.add_without_effect(std::string(name), std::string(group.why));
      if (is_switch) flag.type = FlagSet::Type::kBool;
    }
  }
}

}  // namespace trireme::process
