"""The bystander's objects. Each container writes what happens to it into a journal, a file in a folder of the host."""

import pathlib
from typing import Any

Object = dict[str, Any]
GRACEFUL_RESTART = ["preStop", "SIGTERM", "exit", "start"]
HOST_TEXT = "on-the-host"
QUIET_NAMES = [f"quiet-{number}" for number in range(5)]
WEB_PORT, DENIED_PORT, SWITCHED_PORT, REDIS_PORT, BALANCER_PORT = 80, 81, 82, 6379, 8088

# $0 is the journal.
JOURNALLED = 'echo start >>$0; {} & trap "echo SIGTERM >>$0; kill $!" TERM; wait $!; wait $!; echo exit >>$0'
REDIS = ("[ -e /data/private ] || (umask 077; mkdir /data/private; echo key >/data/private/key); "
         "redis-server --protected-mode no --dir /data ")
SAVES_EACH_WRITE = "--save '' --appendonly yes --appendfsync always"
SAVES_AT_SIGTERM = "--save 86400 1"
# 40 KB a second fill the pipes to the runtime within five seconds.
WEB = (f"hostname >/tmp/index.html; for port in {WEB_PORT} {DENIED_PORT} {SWITCHED_PORT}; do httpd -h /tmp -p $port; done; "
       "while sleep 0.2; do let n++; printf '%d %8000s\\n' $n .; done")


def make(api_version: str, kind: str, name: str, **fields: Any) -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def pod_spec(node: str, journal: pathlib.Path, script: str, image: str = "busybox") -> Object:
    folder = str(journal.parent)
    return {"nodeSelector": {"kubernetes.io/hostname": node},
            "volumes": [{"name": "journals", "hostPath": {"path": folder, "type": "Directory"}}],
            "containers": [{"name": "main", "image": image, "imagePullPolicy": "IfNotPresent",
                            "command": ["sh", "-c", script, str(journal)],
                            "volumeMounts": [{"name": "journals", "mountPath": folder}]}]}


def server(node: str, journal: pathlib.Path, script: str, image: str, ports: list[int]) -> list[Object]:
    """A StatefulSet of one pod, and its Service."""
    name, labels = journal.name, {"app": journal.name}
    spec = pod_spec(node, journal, JOURNALLED.format(script), image)
    spec["containers"][0] |= {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", f"echo preStop >>{journal}"]}}},
                              "readinessProbe": {"tcpSocket": {"port": ports[0]}, "periodSeconds": 2, "timeoutSeconds": 10}}
    template = {"metadata": {"labels": labels}, "spec": spec}
    return [make("apps/v1", "StatefulSet", name, spec={"serviceName": name, "selector": {"matchLabels": labels}, "template": template}),
            make("v1", "Service", name, spec={"selector": labels, "ports": [{"name": f"p{port}", "port": port} for port in ports]})]


def database(node: str, journal: pathlib.Path, persistence: str) -> list[Object]:
    objects = server(node, journal, REDIS + persistence, "redis", [REDIS_PORT])
    spec = objects[0]["spec"]
    spec["template"]["spec"]["containers"][0]["volumeMounts"].append({"name": "data", "mountPath": "/data"})
    spec["template"]["spec"]["containers"][0]["livenessProbe"] = {
        "exec": {"command": ["true"]}, "periodSeconds": 3, "timeoutSeconds": 10, "failureThreshold": 1}
    spec["volumeClaimTemplates"] = [
        {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}}}]
    return objects


def web(node: str, journal: pathlib.Path) -> list[Object]:
    return server(node, journal, WEB, "busybox", [WEB_PORT, DENIED_PORT, SWITCHED_PORT])


def balancer(app: str) -> Object:
    """With a range of addresses, the pod's own node announces this one."""
    return make("v1", "Service", f"{app}-balancer", spec={"type": "LoadBalancer", "externalTrafficPolicy": "Local", "selector": {"app": app},
                                                          "ports": [{"port": BALANCER_PORT, "targetPort": WEB_PORT}]})


def job_spec(node: str, journal: pathlib.Path, script: str) -> Object:
    return {"backoffLimit": 0,
            "template": {"spec": pod_spec(node, journal, script) | {"restartPolicy": "Never"}}}


def job(node: str, journal: pathlib.Path, seconds: float) -> Object:
    return make("batch/v1", "Job", journal.name, spec=job_spec(node, journal, f"echo start >>$0; sleep {seconds:.2f}; echo exit >>$0"))


def cron_job(node: str, journal: pathlib.Path, host_folder: str) -> Object:
    """Each run adds a line: its Job's name and what it has read."""
    spec = job_spec(node, journal, 'echo "${HOSTNAME%-*} `cat /host/text`" >>$0')
    pod = spec["template"]["spec"]
    pod["volumes"].append({"name": "host", "hostPath": {"path": host_folder, "type": "DirectoryOrCreate"}})
    pod["containers"][0]["volumeMounts"].append({"name": "host", "mountPath": "/host"})
    return make("batch/v1", "CronJob", journal.name, spec={"schedule": "* * * * *", "jobTemplate": {"spec": spec}})


def ingress(host: str, service: str) -> Object:
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": WEB_PORT}}}}
    return make("networking.k8s.io/v1", "Ingress", service, spec={"rules": [{"host": host, "http": {"paths": [path]}}]})


def policy(*more_ports: int) -> Object:
    return make("networking.k8s.io/v1", "NetworkPolicy", "deny",
                spec={"podSelector": {}, "ingress": [{"ports": [{"port": each} for each in (WEB_PORT, REDIS_PORT, *more_ports)]}]})


def for_api_clients() -> list[Object]:
    """The pods' rights, and objects of a kind that no longer changes."""
    rbac = "rbac.authorization.k8s.io"
    template = {"spec": {"containers": [{"name": "main", "image": "busybox"}]}}
    return [make(f"{rbac}/v1", "Role", "client",
                 rules=[{"apiGroups": [""], "resources": ["secrets", "podtemplates"], "verbs": ["create", "list", "watch"]}]),
            make(f"{rbac}/v1", "RoleBinding", "client", roleRef={"apiGroup": rbac, "kind": "Role", "name": "client"},
                 subjects=[{"kind": "ServiceAccount", "name": "default"}]),
            *(make("v1", "PodTemplate", name, template=template) for name in QUIET_NAMES)]


def collection_of(item: Object, namespace: str) -> str:
    plural = {"Ingress": "ingresses", "NetworkPolicy": "networkpolicies"}.get(item["kind"], item["kind"].lower() + "s")
    return f"/{'api' if item['apiVersion'] == 'v1' else 'apis'}/{item['apiVersion']}/namespaces/{namespace}/{plural}"
