"""Upstream's API server and ours take turns over one etcd: what one has written, the other reads, changes and deletes."""

import concurrent.futures
import json
import pathlib
import re
import shutil

from ..processes import ROOT
from . import generator, schema
from .case import PATCHES
from .clusters import Upstream, emulating

ENCRYPTION = ROOT / "test/differential/encryption.yaml"
# What upstream's server complains of whenever it takes over an etcd from any server, itself included.
USUAL = re.compile(r"Found stale data, removed previous endpoints|Failed to ensure lease exists|"
                   r"unable to fetch openapi|OpenAPI AggregationController|error building openapi|"
                   r"token-tracking.*kube-system.* not found|"  # at its first start, before it has created that namespace
                   r"is not allocated; repairing")  # when its informer of services is ahead of that of addresses


def paths(cluster, seeds):
    """The collection of each seed that is made for real. An APIService would make the server look for another one."""
    kinds = generator.Generator(schema.Schemas(cluster), seeds, 1)
    return [(kinds.kind(seed).collection(seed), seed) for seed in kinds.seeds
            if kinds.kind(seed).collection(seed) and seed["kind"] != "APIService" and not seed["kind"].endswith("Review")]


def read(cluster, objects):
    """Each object as a client gets it, alone and in its collection."""
    found = {path: (answer.status, answer.body) for path in sorted(objects) for answer in [cluster.request("GET", path)]}
    for collection in sorted({path.rpartition("/")[0] for path in objects}):
        answer = cluster.request("GET", collection)
        listed = {f"{collection}/{item['metadata']['name']}" for item in answer.body.get("items", ())}
        found[collection] = answer.status, sorted(listed & set(objects))
    return found


def compare(what, expected, found):
    """The differences between what two servers answer about the same objects."""
    differences = []
    for path, answer in expected.items():
        if found[path] != answer:
            differences.append(f"{what}: {path}\n    before: {first_difference(answer, found[path])}\n    after:  {first_difference(found[path], answer)}")
    return differences


def first_difference(one, other):
    one, other = (json.dumps(each, sort_keys=True) for each in (one, other))
    at = next((i for i, (a, b) in enumerate(zip(one, other)) if a != b), min(len(one), len(other)))
    return one[max(0, at - 100):at + 150]


class Turn:
    """One server's time. It collects what is refused."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name
        self.refused = []

    def send(self, method, path, body=None, headers=None, accepted=(200, 201, 202)):
        answer = self.cluster.request(method, path, body, headers)
        if answer.status not in accepted:
            self.refused.append(f"{self.name}: {method} {path}: {answer.status} {str(answer.body)[:300]}")
        return answer

    def create(self, seeds):
        made = []
        for collection, seed in seeds:
            # Without blanks: upstream compares a ControllerRevision's data as it was written.
            body = json.dumps(seed, separators=(",", ":")).encode()
            answer = self.send("POST", collection, body, {"Content-Type": "application/json"})
            if answer.status == 201:
                made.append(f"{collection}/{answer.body['metadata']['name']}")
        return made

    def annotate(self, objects):
        for path in objects:
            self.send("PATCH", path, {"metadata": {"annotations": {"changed-by": self.name}}}, {"Content-Type": PATCHES["merge"]})

    def remove(self, objects):
        for path in objects:
            if path.startswith("/api/v1/namespaces/") and path.count("/") == 4:
                continue  # without controllers, namespaces never end
            generator.remove(self.cluster, path)
            if self.cluster.request("GET", path).status != 404:
                self.refused.append(f"{self.name}: {path} is still there after its deletion")


def renamed(seed):
    """The same object by another name."""
    metadata = {**seed["metadata"], "name": seed["metadata"]["name"].replace("seed", "fresh").replace("10.201.0.1", "10.201.0.2")}
    return {**seed, "metadata": metadata}


def side_by_side(one, other):
    """Two servers over one etcd at the same time: each at once reads what the other has written, and no address or port is given twice."""
    problems = []
    maps = f"/api/v1/namespaces/{schema.NAMESPACE}/configmaps"
    for writer, reader, name in ((one, other, "a"), (other, one, "b")) * 10:
        written = writer.request("GET", f"{maps}/turns-{name}")
        body = {"metadata": {"name": f"turns-{name}"}, "data": {"turn": str(int(written.body["data"]["turn"]) + 1) if written.status == 200 else "0"}}
        answer = writer.request("PUT", f"{maps}/turns-{name}", body) if written.status == 200 else writer.request("POST", maps, body)
        seen = reader.request("GET", f"{maps}/turns-{name}")
        if answer.status not in (200, 201) or seen.body.get("data") != body["data"]:
            problems.append(f"side by side: {answer.status}, then read {seen.status} {seen.body.get('data')} rather than {body['data']}")

    def services(cluster):
        made = []
        for number in range(20):
            body = {"metadata": {"name": f"{cluster.name}-{number}"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
            made.append(cluster.request("POST", f"/api/v1/namespaces/{schema.NAMESPACE}/services", body))
        return made

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        made = [answer for answers in pool.map(services, (one, other)) for answer in answers]
    problems += [f"side by side: {answer.status} {str(answer.body)[:300]}" for answer in made if answer.status != 201]
    specs = [answer.body["spec"] for answer in made if answer.status == 201]
    for what, given in (("address", [spec["clusterIP"] for spec in specs]), ("port", [spec["ports"][0]["nodePort"] for spec in specs])):
        if len(set(given)) != len(given):
            problems.append(f"side by side: an {what} was given twice: {sorted(given)}")
    return problems


def errors(log):
    """Lines that a server logged as errors."""
    lines = log.read_text(encoding="utf-8", errors="replace").splitlines() if log.exists() else []
    return [f"{log.name}: {line[:400]}" for line in lines if re.match(r"E\d{4} ", line) and not USUAL.search(line)]


def run(trireme, programs, folder, seeds_file):
    """Whether nothing was lost."""
    flags = [f"--encryption-provider-config={folder}/encryption.yaml"]
    cluster = Upstream(folder / "turns", programs, flags)
    guest = Upstream(folder / "guest", programs, flags)
    (folder / "encryption.yaml").write_text(ENCRYPTION.read_text().replace("$KMS", f"{folder}/kms"))
    problems = []
    try:
        seeds = schema.load_seeds(seeds_file)
        cluster.spawn("kms", pathlib.Path(trireme).resolve().with_name("kms_plugin"), folder / "kms", "first")
        cluster.start_etcd()
        cluster.serve("kube-apiserver", programs / "kube-apiserver")
        generator.define([cluster], seeds)
        for namespace in (schema.NAMESPACE, "limited"):
            cluster.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
            cluster.request("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "default"}})
        wanted = [(path, seed) for path, seed in paths(cluster, seeds) if seed["kind"] != "CustomResourceDefinition"]
        first = Turn(cluster, "upstream")
        objects = first.create(wanted)
        state = read(cluster, objects)
        cluster.end("kube-apiserver")

        cluster.serve("trireme", pathlib.Path(trireme).resolve(), "kube-apiserver", *emulating(programs))
        problems += compare("read by ours", state, read(cluster, objects))
        ours = Turn(cluster, "trireme")
        ours.annotate(objects)
        copies = ours.create([(path, renamed(seed)) for path, seed in wanted if seed["kind"] != "Namespace"])
        ours.remove(objects[::2])
        # A service takes its endpoints along.
        objects = [path for path in objects + copies if cluster.request("GET", path).status == 200]
        state = read(cluster, objects)
        guest.etcd = cluster.etcd
        for key in ("ca.crt", "ca.key", "ca.pub"):
            shutil.copy(cluster.folder / key, guest.folder / key)
        guest.serve("kube-apiserver", programs / "kube-apiserver")
        problems += side_by_side(cluster, guest)
        guest.stop()
        cluster.end("trireme")

        cluster.serve("kube-apiserver", programs / "kube-apiserver")
        problems += compare("read by upstream", state, read(cluster, objects))
        last = Turn(cluster, "upstream again")
        last.annotate(objects)
        last.remove(objects)
        cluster.end("kube-apiserver")
        problems += first.refused + ours.refused + last.refused
        for log in ("turns/kube-apiserver.log", "turns/trireme.log", "guest/kube-apiserver.log"):
            problems += errors(folder / log)
    finally:
        guest.stop()
        cluster.stop()
    print("\n".join(problems))
    print(f"{len(wanted)} kinds of objects, {len(problems)} problems", flush=True)
    return not problems
