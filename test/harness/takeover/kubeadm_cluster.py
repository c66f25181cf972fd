"""A cluster made by the real kubeadm. Its images are busybox, and containerd gives every container the machine's programs."""

import json
import re

from .. import kubeconfigs
from .testbed import containerd_config, expect, tag_busybox, unit
from .workloads import ENCRYPTION, KUBELET, LOCAL_IMAGE

KUBELET_UNIT = """[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/local/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"""
# Debian's etcd is older than kubeadm's, and lacks these flags and the paths of its probes.
ETCD = """#!/bin/sh
for word; do shift; case $word in --feature-gates=* | --watch-progress-*) ;; *) set -- "$@" "$word" ;; esac; done
exec /usr/bin/etcd "$@"
"""
WITHOUT_PROBES = [{"op": "remove", "path": f"/spec/containers/0/{kind}Probe"} for kind in ("liveness", "readiness", "startup")]


def prepare_runtime(host):
    """Returns the release of kubeadm."""
    spec = json.loads(host.output("ctr oci spec"))
    spec["process"].pop("rlimits", None)
    spec["mounts"] += [{"destination": path, "type": "bind", "source": path, "options": ["rbind", "rprivate"]}
                       for path in ("/usr", "/lib", "/lib64", "/etc/alternatives") if host.path(path).exists()]
    host.write("/etc/containerd/base.json", spec)
    containerd_config(host, "/etc/containerd/config.toml", 'base_runtime_spec = "/etc/containerd/base.json"\noptions = {SystemdCgroup = true}')
    host.write("/etc/systemd/system/containerd.service", unit("/usr/bin/containerd"))
    host.run("systemctl start containerd")
    release = host.output("kubeadm version -o short")
    tag_busybox(host, "/run/containerd/containerd.sock", [LOCAL_IMAGE, *host.output(f"kubeadm config images list --kubernetes-version={release} | grep -v pause").split()])
    return release


def prepare(host, max_pods=77):
    host.write("/etc/systemd/system/kubelet.service", unit("/usr/local/bin/kubelet"))
    host.write("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", KUBELET_UNIT)
    host.write("/etc/default/kubelet", f"KUBELET_EXTRA_ARGS=--max-pods={max_pods}\n")
    host.write("/usr/local/bin/etcd", ETCD, 0o755)
    host.run("systemctl enable kubelet")
    return prepare_runtime(host)


def prepare_network(bed, host):
    """The network plugin: a bridge on each node, and routes between them."""
    number = host.machine.number
    host.write("/etc/cni/net.d/10-foreign.conf", {"cniVersion": "0.4.0", "name": "foreign", "type": "bridge", "bridge": "foreign0", "isDefaultGateway": True,
                                                  "ipam": {"type": "host-local", "subnet": f"10.200.{number}.0/24"}})
    for other in bed.hosts:
        if other is not host:
            host.run(f"ip route add 10.200.{other.machine.number}.0/24 via {other.address}")


def create(bed):
    start(bed, prepare_all(bed))


def prepare_all(bed, servers=1, **options):
    """Returns the release of kubeadm."""
    for host in bed.hosts:
        prepare_network(bed, host)
    for server in bed.hosts[:servers]:
        server.write("/etc/kubernetes/pki/encryption.json", ENCRYPTION)
        server.write("/etc/patches/etcd+json.json", WITHOUT_PROBES)
    return [prepare(host, **options) for host in bed.hosts][0]


def start(bed, release, servers=1):
    """The first `servers` machines run the control plane."""
    server, *others = bed.hosts
    server.write("/etc/kubeadm.yaml", "\n---\n".join(map(json.dumps, [
        {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration", "nodeRegistration": {"taints": []}, "patches": {"directory": "/etc/patches"}},
        {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": release, "encryptionAlgorithm": "ECDSA-P256",
         "networking": {"podSubnet": "10.200.0.0/16"},
         "apiServer": {"certSANs": ["api.example.test"], "extraArgs": [{"name": "encryption-provider-config", "value": "/etc/kubernetes/pki/encryption.json"}]},
         **({"controlPlaneEndpoint": server.address} if servers > 1 else {})},
        KUBELET | {"cgroupDriver": "systemd"},
        {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
         "conntrack": {"maxPerCore": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"}}])))
    server.run("kubeadm init --config=/etc/kubeadm.yaml --ignore-preflight-errors=all")
    kubeconfigs.publish(server.path("/etc/kubernetes/admin.conf").read_text(), bed.kubeconfig)
    # conda-forge's CoreDNS is older than kubeadm's.
    corefile = re.sub(r" *disable .*\n", "", bed.get("-n", "kube-system", "configmap/coredns")["data"]["Corefile"])
    bed.kubectl("-n", "kube-system", "patch", "configmap/coredns", "-p", json.dumps({"data": {"Corefile": corefile}}))
    bed.kubectl("-n", "kube-system", "patch", "deployment/coredns", "-p",
                json.dumps({"spec": {"replicas": 1, "template": {"spec": {"containers": [{"name": "coredns", "command": ["coredns"]}]}}}}))
    key = servers > 1 and server.output("kubeadm init phase upload-certs --upload-certs --config=/etc/kubeadm.yaml | tail -n 1")
    for host in others:
        as_server = f" --control-plane --certificate-key={key} --patches=/etc/patches" if host in bed.hosts[:servers] else ""
        host.run(server.output("kubeadm token create --print-join-command") + " --ignore-preflight-errors=all" + as_server)
    expect(lambda: bed.field("{.status.numberReady}", "-n", "kube-system", "daemonset/kube-proxy"), str(len(bed.hosts)))
