#!/usr/bin/env python3
"""Takes every number, quantity, duration and date of the API, and every query parameter, to its extremes on the node of
with_cluster.py. The server is restarted with each batch of objects stored. Before and after that its timers must fire, and
it must serve another user. with_cluster.py finds crashes and sanitizers' reports.

    extreme_values.py [--first NUMBER] [--cases COUNT] [WORD...]      the words select cases by their titles, such as "Job spec.parallelism"
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import importlib.util
import itertools
import json
import re
import sys
import time
import types
import urllib.parse

import harness  # noqa: F401  It finds a PyYAML in the build folder.

if not importlib.util.find_spec("yaml"):
    print("skipped: needs python3-yaml")
    sys.exit(77)
from cases import INT32, INT64, TEMPLATE, TEXTS, WORKLOAD, Cases
from harness.api import Api, restart_server
from harness.processes import ROOT, START_TIMEOUT, storm_seed, wait_until
from harness.differential.schema import Schemas

BATCH = 40
MERGE = {"Content-Type": "application/merge-patch+json"}
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
DEFAULT = "/api/v1/namespaces/default"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
# Parameters that no type of the API level declares.
MORE_PARAMETERS = {"ListOptions": ["timeout"], "NodeLog": ["sinceTime", "untilTime", "tailLines", "boot"],
                   "Console": ["after", "before", "revision"]}


def expect(holds, complaint):
    if not wait_until(holds, START_TIMEOUT, interval=0.2):
        sys.exit(complaint)


def send(api, method, path, body=None, headers=None):
    """Whether the server has accepted the request. It may refuse it, but not fail."""
    status, text = api.send(method, path, body, headers)
    if status == 500 and b"HealthCheck NodePort" not in text:  # Upstream refuses that port with 500, too.
        sys.exit(f"{method} {path} {json.dumps(body)}: {text.decode()}")
    return status < 300


def check_health():
    admin, viewer = Api(), Api("viewer")
    spec = {**TEMPLATE["spec"], "restartPolicy": "Never", "schedulerName": "absent"}
    job = json.loads(admin("POST", JOBS, {"metadata": {"generateName": "deadline-"}, "spec": {
        "activeDeadlineSeconds": 1, "template": {"spec": spec}}}))["metadata"]["name"]
    viewer("GET", f"{DEFAULT}/services?watch=1&timeoutSeconds=1")
    expect(lambda: b"DeadlineExceeded" in viewer("GET", f"{JOBS}/{job}"), "a Job's deadline does not pass")
    viewer("GET", "/livez")


def let_components_act(api):
    """Until no pod has changed for a second. Some cases never come to rest."""
    before, deadline = None, time.monotonic() + START_TIMEOUT / 4
    while before != (now := json.loads(api("GET", "/api/v1/pods"))["items"]) and time.monotonic() < deadline:
        before = now
        time.sleep(1)


class Batch:
    def __init__(self, schemas):
        self.api, self.schemas = Api(), schemas
        self.created = []  # paths
        self.targets = {}  # by path

    def create(self, namespace, body):
        kind = self.schemas.kinds[(body["apiVersion"], body["kind"])]
        collection = kind.collection({"metadata": {"namespace": body["metadata"].get("namespace", namespace)}})
        if not send(self.api, "POST", collection, body):
            return None
        self.created.append(f"{collection}/{body['metadata']['name']}")
        return self.created[-1]

    def add(self, name, case):
        """Whether the server has accepted the case. A quota keeps two billion replicas from filling the node."""
        self.create("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        self.api("POST", f"/api/v1/namespaces/{name}/resourcequotas", {"metadata": {"name": "pods"}, "spec": {"hard": {"count/pods": 2}}})
        wait_until(lambda: b'"used"' in self.api("GET", f"/api/v1/namespaces/{name}/resourcequotas/pods"), START_TIMEOUT)
        for variant in case.variants:
            if path := self.create(name, variant):
                print(f"{name}: {case.title}{' and others' if variant is not case.variants[-1] else ''}", flush=True)
                self.targets[path] = variant
                for other in case.others:
                    self.create(name, other)
                return True
        return False

    def run(self):
        let_components_act(self.api)
        for path, body in self.targets.items():
            if "status" in body:
                send(self.api, "PATCH", f"{path}/status", {"status": body["status"]}, MERGE)
            send(self.api, "GET", path, None, TABLE)
            if "template" in body.get("spec", {}):
                send(self.api, "PATCH", path, {"spec": {"template": {"metadata": {"labels": {"rolled": "out"}}}}}, MERGE)
        for path in ("/console/api/troubles", "/metrics", "/api/v1/nodes/node-1/proxy/metrics/cadvisor"):
            self.api("GET", path)
        check_health()
        restart_server()
        check_health()
        self.api = Api()
        for path in reversed(self.created):
            send(self.api, "DELETE", path)
        expect(self.remove_pods, "deleted pods stay")

    def remove_pods(self):
        """Cuts short the grace periods of centuries."""
        pods = json.loads(self.api("GET", "/api/v1/pods?fieldSelector=metadata.namespace!%3Ddefault"))["items"]
        for pod in pods:
            send(self.api, "DELETE", "/api/v1/namespaces/{namespace}/pods/{name}?gracePeriodSeconds=0".format(**pod["metadata"]))
        return not pods


def requests_with_parameters(pod):
    level = (ROOT / "src/api/level.tsv").read_text(encoding="utf-8")
    targets = {
        "ListOptions": [f"GET {DEFAULT}/pods?", f"GET {DEFAULT}/pods?watch=1&", f"DELETE {DEFAULT}/pods?dryRun=All&"],
        "GetOptions": [f"GET {pod}?", "GET /api/v1beta1/watch/pods?"],
        "DeleteOptions": [f"DELETE {pod}?dryRun=All&"],
        "PatchOptions": [f"PATCH {pod}?"],
        "PodLogOptions": [f"GET {pod}/log?"],
        "PodExecOptions": [f"GET {pod}/exec?"],
        "PodPortForwardOptions": [f"GET {pod}/portforward?"],
        "NodeLog": ["GET /api/v1/nodes/node-1/proxy/logs/?query=/absent&"],
        "Console": ["GET /console/api/timeline?", "GET /console/api/change?resource=deployments.apps&namespace=default&name=seed&"],
    }
    for options, starts in targets.items():
        names = re.findall(rf"^field\t\w+\.v1\.{options}\.(\w+)", level, re.M) + MORE_PARAMETERS.get(options, [])
        assert names, options
        yield from (f"{start}{name}={urllib.parse.quote(text)}" for start, name, text in itertools.product(starts, names, TEXTS))


def begin(request):
    """Leaves after the answer's head, as the client of a watch may."""
    method, path = request.split()
    with contextlib.closing(Api().connection) as connection:
        connection.request(method, path, *(("{}", MERGE) if method == "PATCH" else ()))
        try:
            connection.getresponse().close()
        except (OSError, http.client.HTTPException) as error:
            sys.exit(f"{request}: {error!r}")


def try_requests(choose):
    """Query parameters, and the bodies that are not stored."""
    api = Api()
    pod = f"{DEFAULT}/pods/target"
    api("POST", DEPLOYMENTS, {**WORKLOAD, "spec": {**WORKLOAD["spec"], "replicas": 0}})
    api("POST", f"{DEFAULT}/pods", {"metadata": {"name": "target"}, "spec": {"containers": [
        {"name": "a", "image": "busybox", "command": ["sh", "-c", "echo line; sleep 1d"]}]}})
    expect(lambda: api.send("GET", f"{pod}/log")[1] == b"line\n", "the pod does not run")
    requests = list(requests_with_parameters(pod))
    requests = sorted({*choose(requests), *(each for each in requests if "Seconds=" in each)})
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(begin, requests))
    for number in INT32:
        send(api, "PATCH", f"{DEPLOYMENTS}/seed/scale?dryRun=All", {"spec": {"replicas": number}}, MERGE)
    for number in INT64:
        send(api, "POST", f"{DEFAULT}/serviceaccounts/default/token", {"spec": {"expirationSeconds": number}})
        send(api, "POST", f"{pod}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "target"},
                                              "deleteOptions": {"gracePeriodSeconds": number}})
        send(api, "GET", pod, None, TABLE)
        check_health()
    print(f"{len(requests)} requests with extreme parameters", flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--cases", type=int, help="how many of the cases, and ten times as many of the parameters")
    parser.add_argument("--first", type=int, default=0, help="begin at this case of the seed, without the parameters")
    parser.add_argument("words", nargs="*")
    options = parser.parse_args()
    seed = storm_seed()
    print(f"TRIREME_SEED={seed}", flush=True)
    api = Api()
    api("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
        "metadata": {"name": "viewer"}, "roleRef": {"kind": "ClusterRole", "name": "view"}, "subjects": [{"kind": "User", "name": "viewer"}]})
    schemas = Schemas(types.SimpleNamespace(request=lambda *request: types.SimpleNamespace(body=json.loads(api(*request)))))
    generator = Cases(schemas, seed)
    cases = [each for each in generator.all() if any(word in each.title for word in options.words or [""])][options.first:][:options.cases]
    if not options.words and not options.first:
        try_requests(lambda all_: generator.random.sample(all_, min(len(all_), 10 * len(cases))))
    batch, accepted = Batch(schemas), []
    for number, case in enumerate(cases, options.first):
        name = f"c{number:05}"
        if batch.add(name, case.named(name)):
            accepted.append(case)
        if len(batch.targets) == BATCH or case is cases[-1]:
            batch.run()
            batch = Batch(schemas)
    print(f"{len(cases)} cases of {len({each.field for each in cases})} fields; "
          f"the server accepted {len(accepted)} of {len({each.field for each in accepted})} fields")
    return 0 if len(accepted) >= len(cases) / 4 else "the server refused most cases, so the scenes test too little"


if __name__ == "__main__":
    sys.exit(main())
