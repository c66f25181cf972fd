#!/usr/bin/env bash
# Starts containerd and upstream's kubelet on a test machine (test/harness/machines.py), and stays until the kubelet ends.
#
#   start.sh KUBELET FOLDER SERVER TOKEN ADDRESS     FOLDER holds the cluster's ca.crt, and everything else afterwards
set -euo pipefail
kubelet=$1 folder=$2 server=$3 token=$4 address=$5

# The kubelet writes and cleans these whatever its flags say, and on the host they may be a real node's.
for fixed in /var/log /var/lib/kubelet; do
  mkdir -p "$fixed"
  mount -t tmpfs tmpfs "$fixed"
done
"$(dirname "$0")/../../harness/own_kernel_settings.sh"
for host in docker.io registry.k8s.io; do
  mkdir -p "$folder/registries/$host"
  printf 'server = "https://%s"\n[host."http://127.0.0.1:5000"]\n  capabilities = ["pull", "resolve"]\n' "$host" >"$folder/registries/$host/hosts.toml"
done
cat >"$folder/containerd.toml" <<END
version = 2
root = "$folder/containerd"
state = "$folder/state"
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.devmapper"]
[grpc]
  address = "$folder/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "registry.k8s.io/pause:3.10"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$([ -e /opt/cni/bin/bridge ] && echo /opt/cni/bin || echo /usr/lib/cni)"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "$folder/registries"
END
mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/10-bridge.conf <<END
{"cniVersion": "0.4.0", "name": "bridge", "type": "bridge", "bridge": "cni0", "isGateway": true,
 "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.244.200.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}
END
cat >"$folder/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
cgroupsPerQOS: false  # a test machine shares the control groups of the host
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
maxPods: 250
registryPullQPS: 0  # Otherwise chance decides which of many new pods report "pull QPS exceeded".
evictionHard: {}
containerRuntimeEndpoint: unix://$folder/containerd.sock
authentication: {anonymous: {enabled: false}, webhook: {enabled: true}, x509: {clientCAFile: $folder/ca.crt}}
authorization: {mode: Webhook}
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
serverTLSBootstrap: true
rotateCertificates: true
END
cat >"$folder/bootstrap.kubeconfig" <<END
{"apiVersion": "v1", "kind": "Config", "current-context": "c",
 "clusters": [{"name": "c", "cluster": {"server": "https://$server", "certificate-authority": "$folder/ca.crt"}}],
 "users": [{"name": "u", "user": {"token": "$token"}}], "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}
END

containerd --config "$folder/containerd.toml" &>"$folder/containerd.log" &
until [ -S "$folder/containerd.sock" ]; do sleep 0.1; done
exec "$kubelet" --config="$folder/kubelet.yaml" --kubeconfig="$folder/kubeconfig" --bootstrap-kubeconfig="$folder/bootstrap.kubeconfig" \
  --cert-dir="$folder/pki" --root-dir="$folder/kubelet" --hostname-override="$(hostname)" --node-ip="$address" &>"$folder/kubelet.log"
