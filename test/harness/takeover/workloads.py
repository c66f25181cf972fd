"""What a user has in the cluster, and the checks that all of it still works."""

import base64
import contextlib
import json
import subprocess
import sys

from .. import machines
from .testbed import check, expect

LOCAL_IMAGE = "example.test/only-here:1"
ENCRYPTION = {"kind": "EncryptionConfiguration", "apiVersion": "apiserver.config.k8s.io/v1", "resources": [{"resources": ["secrets"], "providers": [
    {"aescbc": {"keys": [{"name": "aescbckey", "secret": base64.b64encode(b"k" * 32).decode()}]}}, {"identity": {}}]}]}
KUBELET = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs", "failSwapOn": False,
           "evictionHard": {"nodefs.available": "1%"}, "imageGCHighThresholdPercent": 100}
WAIT = ["sh", "-c", "trap exit TERM; sleep 9999 & wait"]
# It notes each start and each orderly end in its volume, and serves that.
DATABASE = ["sh", "-c", "echo started >>/data/log; trap 'echo stopped >>/data/log; exit' TERM; httpd -f -h /data & wait"]
WEBHOOK = """
import http.server, json, ssl, sys
class Refuse(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": False, "status": {"message": "refused by the test"}}
        self.send_response(200); self.send_header("Content-Type", "application/json"); self.end_headers(); self.wfile.write(json.dumps(review).encode())
server = http.server.HTTPServer(("", 8443), Refuse)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER); context.load_cert_chain(sys.argv[1], sys.argv[2])
server.socket = context.wrap_socket(server.socket, server_side=True); server.serve_forever()
"""
# They change by themselves.
TRANSIENT = {"Event", "Lease", "Endpoints", "EndpointSlice", "ComponentStatus", "CertificateSigningRequest", "PodMetrics", "NodeMetrics"}


def named(version, kind, name, namespace=None, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name} | ({"namespace": namespace} if namespace else {}), **fields}


def template(labels, command=WAIT, **spec):
    return {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": LOCAL_IMAGE, "command": command}], **spec}}


def deployment(name, namespace, command=WAIT, labels=None, kind="Deployment"):
    labels = labels or {"app": name}
    return named("apps/v1", kind, name, namespace, spec={"selector": {"matchLabels": labels}, "template": template(labels, command)})


def make_chart(bed, name):
    folder = bed.folder / name
    (folder / "templates").mkdir(parents=True)
    (folder / "Chart.yaml").write_text(f"apiVersion: v2\nname: {name}\nversion: 1.0.0\n")
    (folder / "templates/map.yaml").write_text(json.dumps(named("v1", "ConfigMap", name, data={"text": "{{ .Values.text }}"})))
    bed.kubectl("package", folder, "-d", bed.folder, program="helm")
    return bed.folder / f"{name}-1.0.0.tgz"


@contextlib.contextmanager
def webhook(bed):
    address, certificate, key = bed.switch.machine.address, bed.folder / "webhook.crt", bed.folder / "webhook.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=webhook", "-addext", f"subjectAltName=IP:{address}",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True)
    bed.apply([named("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "refuse", webhooks=[{
        "name": "refuse.example.test", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "clientConfig": {"url": f"https://{address}:8443/", "caBundle": base64.b64encode(certificate.read_bytes()).decode()},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["resourcequotas"]}]}])])
    with subprocess.Popen([*machines.enter(bed.switch.machine.pid, ["net"]), sys.executable, "-c", WEBHOOK, certificate, key], stderr=subprocess.DEVNULL) as server:
        try:
            yield
        finally:
            server.kill()


def volume_of(host, number, folder, provisioner):
    name = f"pvc-{number}"
    path = f"{folder}/{name}_shop_data-db-{number}"
    host.path(path).mkdir(parents=True)
    volume = named("v1", "PersistentVolume", name, spec={
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local-path", "local": {"path": path},
        "persistentVolumeReclaimPolicy": "Delete" if provisioner else "Retain", "claimRef": {"namespace": "shop", "name": f"data-db-{number}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [host.name]}]}]}}})
    volume["metadata"]["annotations"] = {"pv.kubernetes.io/provisioned-by": provisioner} if provisioner else {}
    return volume


class Shop:
    """A StatefulSet with a volume on each node, a Deployment, a DaemonSet, a finished Job, a Helm release, a custom kind and a Secret."""

    def __init__(self, bed, volumes_folder, provisioner=None):
        self.bed = bed
        database = deployment("db", "shop", DATABASE, kind="StatefulSet")
        database["spec"] |= {"replicas": len(bed.hosts), "serviceName": "db", "podManagementPolicy": "Parallel", "volumeClaimTemplates": [
            {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "local-path", "resources": {"requests": {"storage": "1Gi"}}}}]}
        database["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        services = [named("v1", "Service", f"db-{number}", "shop", spec={"selector": {"statefulset.kubernetes.io/pod-name": f"db-{number}"}, "ports": [{"port": 80}]})
                    for number in range(len(bed.hosts))]
        bed.apply([named("v1", "Namespace", "shop"), *(volume_of(host, number, volumes_folder, provisioner) for number, host in enumerate(bed.hosts)),
                   database, *services, deployment("web", "shop"), deployment("agent", "shop", kind="DaemonSet"),
                   named("batch/v1", "Job", "once", "shop", spec={"template": template({}, ["true"], restartPolicy="Never")}),
                   named("v1", "Secret", "password", "shop", stringData={"word": "swordfish"}), named("v1", "ServiceAccount", "reader", "shop"),
                   named("apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.example.test", spec={
                       "group": "example.test", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
                       "versions": [{"name": "v1", "served": True, "storage": True,
                                     "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]})])
        bed.kubectl("wait", "--for=condition=Established", "crd", "--all")
        bed.apply([named("example.test/v1", "Widget", "one", "shop", spec={"size": 3})])
        self.chart = make_chart(bed, "app")
        bed.kubectl("install", "app", self.chart, "-n", "shop", "--set=text=first", program="helm")
        bed.kubectl("-n", "shop", "create", "rolebinding", "reader", "--clusterrole=view", "--serviceaccount=shop:reader")
        self.token = bed.kubectl("-n", "shop", "create", "token", "reader")
        bed.kubectl("-n", "shop", "wait", "--for=condition=Complete", "job/once", "--timeout=180s")

    def in_pod_of(self, host, *words):
        """Without the API server, which cannot reach the kubelets that it has not taken over."""
        script = f"""for pid in $(pgrep -xf 'sleep 9999'); do
            if grep -qz '^HOSTNAME=agent-' /proc/$pid/environ; then exec nsenter --target=$pid --all /bin/timeout 3 {' '.join(words)}; fi; done"""
        return host.output(script)

    def check_works(self, starts):
        """`starts`: how often the database of each node has started."""
        bed = self.bed
        for host in bed.hosts:
            for number, count in enumerate(starts):
                expect(lambda host=host, number=number: self.in_pod_of(host, "/bin/wget", "-qO-", f"http://db-{number}.shop.svc.cluster.local/log").split(),
                       ["started", "stopped"] * (count - 1) + ["started"])
        expect(lambda: set(bed.field("{.items[*].status.containerStatuses[*].ready}", "-n", "shop", "pods", "-l", "app").split()), {"true"})
        check(bed.field("{.data.word}", "-n", "shop", "secret/password") == base64.b64encode(b"swordfish").decode(), "the Secret is not readable")
        server = bed.get("endpointslice/kubernetes")["endpoints"][0]["addresses"][0]
        authority = bed.folder / "ca.crt"
        authority.write_text(bed.get("configmap/kube-root-ca.crt")["data"]["ca.crt"])
        as_reader = ["--kubeconfig=/dev/null", f"--server=https://{server}:6443", "--tls-server-name=api.example.test", f"--certificate-authority={authority}",
                     f"--token={self.token}", "-n", "shop"]
        check(bed.kubectl(*as_reader, "get", "configmap/app", "-o", "name") == "configmap/app", "the token does not work")
        check("Forbidden" in bed.kubectl(*as_reader, "get", "secrets", check=False), "the token may read too much")
        expect(lambda: "refused by the test" in bed.kubectl("create", "quota", "q", "--dry-run=server", check=False), True)


def all_objects(bed):
    """By kind, namespace and name."""
    resources = [name for name in bed.kubectl("api-resources", "--verbs=list", "-o", "name").split() if not name.startswith(("events", "componentstatuses"))]
    items = json.loads(bed.kubectl("get", ",".join(resources), "-A", "-o", "json"))["items"]
    return {(each["kind"], each["metadata"].get("namespace", ""), each["metadata"]["name"]): each for each in items if each["kind"] not in TRANSIENT}


def declared(each):
    metadata = {key: value for key, value in each["metadata"].items() if key != "resourceVersion"}
    return {key: value for key, value in each.items() if key != "status"} | {"metadata": metadata}


def compare(before, after, announced=()):
    """Every object is there with its UID, and is the same unless the rehearsal has named it. No workload has made a new one."""
    faults = []
    removed = {each["metadata"]["uid"] for key, each in before.items() if key not in after}
    for (kind, namespace, name), old in before.items():
        title = f"{kind} {namespace}{'/' if namespace else ''}{name}"
        new = after.get((kind, namespace, name))
        owners = {owner["uid"] for owner in old["metadata"].get("ownerReferences", [])}
        is_servers = old["metadata"].get("labels", {}).get("kubernetes.io/bootstrapping") == "rbac-defaults" or kind in ("APIService", "IPAddress", "FlowSchema")
        if new and new["metadata"]["uid"] != old["metadata"]["uid"] and not name.endswith(tuple(f"-node-{number}" for number in range(1, 4))):
            faults.append(f"{title} has another UID")
        elif not new and title not in announced and not owners & removed and not is_servers and not name.startswith("kube-proxy-"):
            faults.append(f"{title} is missing")
        elif new and namespace == "shop" and title not in announced and declared(new) != declared(old):
            faults.append(f"{title} differs:\n  {declared(old)}\n  {declared(new)}")
    faults += [f"{key} is new" for key in after.keys() - before.keys() if key[1] == "shop"]
    check(not faults, "\n".join(faults))
