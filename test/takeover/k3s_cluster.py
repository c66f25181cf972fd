"""A cluster in k3s's layout (k3s.py), with the objects that k3s's own controllers would have made."""

import base64
import json
import shutil
import subprocess

from harness import kubeconfigs
from harness.processes import ROOT
from harness.takeover.testbed import containerd_config, expect, tag_busybox, unit
from harness.takeover.workloads import ENCRYPTION, KUBELET, LOCAL_IMAGE, deployment, make_chart, named

DATA = "/var/lib/rancher/k3s"
# What k3s's script does to volumes.
UNINSTALL = f"#!/bin/sh\nrm -rf {DATA} /etc/rancher/k3s\n"
COREFILE = ".:53 {\n errors\n kubernetes cluster.local in-addr.arpa ip6.arpa {\n pods insecure\n }\n import /etc/coredns/custom/*.override\n}\n"


def openssl(folder, *words):
    subprocess.run(["openssl", *words], cwd=folder, check=True, capture_output=True)


def make_pair(folder, name, subject, issuer=None, *extensions):
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    openssl(folder, "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", f"{name}.key")
    signed = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key", "-addext", "basicConstraints=CA:FALSE"] if issuer else []
    usage = "keyUsage=digitalSignature" + ("" if issuer else ",keyCertSign")
    openssl(folder, "req", "-x509", "-days", "3650", "-key", f"{name}.key", "-subj", subject, "-out", f"{name}.crt", *signed,
            *(word for each in (usage, *extensions) for word in ("-addext", each)))


def make_keys(bed, servers):
    """Returns the folder server/tls."""
    tls = bed.folder / "tls"
    for name in ("server", "client", "request-header"):
        make_pair(tls, f"{name}-ca", f"/CN=k3s-{name}-ca@1700000000")
    make_pair(tls, "etcd/server-ca", "/CN=etcd-server-ca@1700000000")
    make_pair(tls, "etcd/server-client", "/CN=etcd-server", "etcd/server-ca", "subjectAltName=IP:127.0.0.1")
    make_pair(tls, "etcd/client", "/CN=etcd-client", "etcd/server-ca")
    make_pair(tls, "client-admin", "/O=system:masters/CN=system:admin", "client-ca")
    addresses = ",".join(f"IP:{host.address}" for host in bed.hosts[:servers])
    make_pair(tls, "serving-kube-apiserver", "/CN=kube-apiserver", "server-ca",
              f"subjectAltName=DNS:kubernetes.default.svc,DNS:api.example.test,IP:127.0.0.1,IP:10.43.0.1,{addresses}")
    for name in ("service.current.key", "service.former.key"):
        openssl(tls, "genrsa", "-traditional", "-out", name, "2048")
    (tls / "service.key").write_text((tls / "service.current.key").read_text() + (tls / "service.former.key").read_text())

    def inline(name):
        return base64.b64encode((tls / name).read_bytes()).decode()

    kubeconfigs.publish(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "default", "contexts": [{"name": "default", "context": {"cluster": "default", "user": "default"}}],
        "clusters": [{"name": "default", "cluster": {"server": f"https://{bed.hosts[0].address}:6443", "certificate-authority-data": inline("server-ca.crt")}}],
        "users": [{"name": "default", "user": {"client-certificate-data": inline("client-admin.crt"), "client-key-data": inline("client-admin.key")}}]}), bed.kubeconfig)
    return tls


def install_agent_files(host, tls):
    agent = host.path(f"{DATA}/agent")
    make_pair(agent, "client-kubelet", f"/O=system:nodes/CN=system:node:{host.name}", tls / "client-ca")
    make_pair(agent, "client-k3s-controller", "/O=system:masters/CN=system:k3s-controller", tls / "client-ca")
    for name in ("server-ca.crt", "client-ca.crt"):
        shutil.copy(tls / name, agent)
    containerd_config(host, f"{DATA}/agent/etc/containerd/config.toml", cni_folder=f"{DATA}/agent/etc/cni/net.d")
    host.path(f"{DATA}/agent/etc/cni/net.d").mkdir(parents=True)
    host.write(f"{DATA}/agent/etc/flannel/net-conf.json", {"Network": "10.42.0.0/16", "Backend": {"Type": "vxlan"}})
    host.write(f"{DATA}/agent/etc/kubelet.conf.d/00-k3s-defaults.conf",
               KUBELET | {"clusterDNS": ["10.43.0.10"], "clusterDomain": "cluster.local", "authentication": {"x509": {"clientCAFile": f"{DATA}/agent/client-ca.crt"}}})
    host.write(f"{DATA}/agent/etc/kubelet.conf.d/50-own.conf", KUBELET | {"maxPods": 77})
    host.write("/etc/rancher/k3s/registries.yaml", "mirrors: {docker.io: {endpoint: ['http://127.0.0.1:5000']}}\n")


def install(host, tls, words, server=None):
    """`words`: those of k3s's command line. `server`: the host that an agent joins."""
    name = "k3s-agent" if server else "k3s"
    host.write("/usr/local/bin/k3s", (ROOT / "test/takeover/k3s.py").read_text(), 0o755)
    host.write(f"/usr/local/bin/{name}-uninstall.sh", UNINSTALL, 0o755)
    host.write(f"/etc/systemd/system/{name}.service",
               unit(f"/usr/local/bin/k3s \\\n    {words} \\\n", f"EnvironmentFile=-/etc/systemd/system/{name}.service.env\n"))
    host.write(f"/etc/systemd/system/{name}.service.env", f"K3S_URL='https://{server.address}:6443'\nK3S_TOKEN='unused'\n" if server else "")
    install_agent_files(host, tls)
    if "--disable-agent" in words:
        host.path(f"{DATA}/agent/client-kubelet.crt").unlink()
    if not server:
        shutil.copytree(tls, host.path(f"{DATA}/server/tls"))
        host.write(f"{DATA}/server/cred/encryption-config.json", ENCRYPTION)
        host.write("/etc/rancher/k3s/config.yaml", "secrets-encryption: true\nwrite-kubeconfig-mode: '0644'\n")
    host.run(f"systemctl enable {name}; systemctl start {name}")


def owned(owner_kind, owner, objects):
    for each in objects:
        each["metadata"].setdefault("annotations", {}).update({"objectset.rio.cattle.io/owner-gvk": owner_kind, "objectset.rio.cattle.io/owner-name": owner})
    return objects


def addon(name, *objects):
    return owned("k3s.cattle.io/v1, Kind=Addon", name, list(objects))


def add_packaged_objects(bed):
    server = bed.hosts[0]
    system = "kube-system"
    coredns = deployment("coredns", system, ["/upstream/coredns", "-conf", "/etc/coredns/Corefile"], labels={"k8s-app": "kube-dns"})
    pod = coredns["spec"]["template"]["spec"]
    pod |= {"dnsPolicy": "Default", "serviceAccountName": "coredns", "volumes": [{"name": "config", "configMap": {"name": "coredns"}}]}
    pod["containers"][0]["volumeMounts"] = [{"name": "config", "mountPath": "/etc/coredns"}]
    for name, source in {"upstream": "/usr/local/upstream", "lib": "/lib", "lib64": "/lib64"}.items():
        pod["volumes"].append({"name": name, "hostPath": {"path": source}})
        pod["containers"][0]["volumeMounts"].append({"name": name, "mountPath": f"/{name}"})
    definitions = [named("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{kind.lower()}s.helm.cattle.io", spec={
        "group": "helm.cattle.io", "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object", "properties": {
            "spec": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
            "status": {"type": "object", "properties": {"jobName": {"type": "string"}}}}}}}]}) for kind in ("HelmChart", "HelmChartConfig")]
    bed.apply([
        *definitions,
        *addon("coredns", coredns, named("v1", "ServiceAccount", "coredns", system), named("v1", "ConfigMap", "coredns", system, data={"Corefile": COREFILE}),
               named("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "system:coredns", subjects=[{"kind": "ServiceAccount", "name": "coredns", "namespace": system}],
                     roleRef={"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}),
               named("v1", "Service", "kube-dns", system, spec={"clusterIP": "10.43.0.10", "selector": {"k8s-app": "kube-dns"},
                                                                "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}]})),
        *addon("local-storage", deployment("local-path-provisioner", system),
               named("storage.k8s.io/v1", "StorageClass", "local-path", provisioner="rancher.io/local-path", volumeBindingMode="WaitForFirstConsumer")),
        *addon("metrics-server-service", named("v1", "Service", "metrics-server", system, spec={"selector": {"a": "b"}, "ports": [{"port": 443}]}))])
    bed.kubectl("wait", "--for=condition=Established", "crd", "--all")
    archive = make_chart(bed, "traefik")
    server.path(f"{DATA}/server/static/charts").mkdir(parents=True)
    shutil.copy(archive, server.path(f"{DATA}/server/static/charts"))
    bed.kubectl("install", "traefik", archive, "-n", system, program="helm")
    bed.apply([*addon("traefik", named("helm.cattle.io/v1", "HelmChart", "traefik", system, status={"jobName": "helm-install-traefik"},
                                       spec={"chart": f"https://%{{KUBERNETES_API}}%/static/charts/{archive.name}"})),
               *owned("helm.cattle.io/v1, Kind=HelmChart", "traefik", [named("v1", "ServiceAccount", "helm-traefik", system)])])
    own = named("v1", "ConfigMap", "from-manifest", "default", data={"a": "b"})
    server.write(f"{DATA}/server/manifests/own.yaml", own)
    bed.apply(addon("own", own))
    for host in bed.hosts:
        expect(lambda host=host: bed.field("{.metadata.name}", "node", host.name), host.name)
        bed.kubectl("patch", "node", host.name, "-p", json.dumps({"metadata": {"finalizers": ["wrangler.cattle.io/node"]}}))


def create(bed, servers=1, words="server"):
    tls = make_keys(bed, servers)
    for host in bed.hosts[:servers] if servers > 1 else []:
        host.write("/etc/rancher/etcd-members", ",".join(f"{each.name}=http://{each.address}:2380" for each in bed.hosts[:servers]))
    for host in bed.hosts[:servers]:
        install(host, tls, words)
    expect(lambda: bed.kubectl("get", "--raw=/readyz", check=False), "ok")
    for host in bed.hosts[servers:]:
        install(host, tls, "agent", bed.hosts[0])
    for host in bed.hosts if "--disable-agent" not in words else []:
        tag_busybox(host, "/run/k3s/containerd/containerd.sock", [LOCAL_IMAGE])
    return tls
