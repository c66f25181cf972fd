"""The steps of ../clients.test with the official Python client."""

import os
import threading
import time

from kubernetes import client, config, dynamic, stream
from kubernetes.informer import SharedInformer
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

NAMESPACE = "clients"


def page(core):
    objects, pages, token = 0, 0, None
    while pages == 0 or token:
        answer = core.list_namespaced_config_map(NAMESPACE, label_selector="paged", limit=10, _continue=token)
        objects, pages, token = objects + len(answer.items), pages + 1, answer.metadata.var_continue
    print("paging", objects, "objects in", pages, "pages")


def apply(resources):
    def apply_as(manager, value, force):
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "applied"}, "data": {"v": value}}
        return resources.get(api_version="v1", kind="ConfigMap").server_side_apply(body, namespace=NAMESPACE, field_manager=manager, force_conflicts=force)

    apply_as("first", "1", force=False)
    try:
        apply_as("second", "2", force=False)
    except dynamic.exceptions.ConflictError as conflict:
        print("apply", conflict.status, "then", apply_as("second", "2", force=True).data.v)


def shell(script, data=None):
    session = stream.stream(client.CoreV1Api().connect_get_namespaced_pod_exec, "target", NAMESPACE, command=["sh", "-c", script],
                            stdin=data is not None, stdout=True, stderr=True, _preload_content=False, binary=True)
    if data is not None:
        session.write_stdin(data)
        session.close_channel(0)
    session.run_forever(timeout=60)
    return session.read_stdout(timeout=0), session.read_stderr(timeout=0), session.returncode


def forward():
    ports = stream.portforward(client.CoreV1Api().connect_get_namespaced_pod_portforward, "target", NAMESPACE, ports="8080")
    connection = ports.socket(8080)
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    answer = b""
    while not answer.endswith(b"hello\n") and (piece := connection.recv(4096)):
        answer += piece
    connection.close()
    print("forward", answer.split()[-1].decode())


def lead():
    elected = threading.Event()
    settings = electionconfig.Config(LeaseLock("leader", NAMESPACE, "client"), lease_duration=4, renew_deadline=3, retry_period=1,
                                     onstarted_leading=elected.set, onstopped_leading=lambda: None)
    threading.Thread(target=leaderelection.LeaderElection(settings).run, daemon=True).start()
    elected.wait()
    print("leader elected")


def inform(core):
    informer = SharedInformer(core.list_namespaced_config_map, namespace=NAMESPACE, label_selector="watched")
    informer.start()
    for name, result in (("before", "synced"), ("after", "informer followed")):
        while informer.cache.list_keys() != [f"{NAMESPACE}/{name}"]:
            time.sleep(0.05)
        print(result, flush=True)


def main():
    (config.load_kube_config if "KUBECONFIG" in os.environ else config.load_incluster_config)()
    core = client.CoreV1Api()
    resources = dynamic.DynamicClient(client.ApiClient(), cache_file="discovery.json").resources
    resources.invalidate_cache()
    print("discovery", resources.get(group="apps", kind="Deployment").name)
    page(core)
    apply(resources)
    print("logs", core.read_namespaced_pod_log("target", NAMESPACE, _preload_content=False).read().decode().strip())
    stdout, stderr, code = shell("echo out; echo err >&2; exit 3")
    print("exec", stdout.decode().strip(), stderr.decode().strip(), code)
    data = os.urandom(1 << 20)
    shell("cat >/tmp/copy; exit", data)
    print("copy", "equal" if shell("cat /tmp/copy")[0] == data else "differs")
    forward()
    lead()
    inform(core)


if __name__ == "__main__":
    main()
