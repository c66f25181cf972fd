"""Makes requests about upstream's kinds: valid, nearly valid and wrong ones, decided by a seed.

Nearly all are dry runs on objects that both clusters have, so that no request depends on another. Kinds that would
act on later requests, or make the server call an address, are never written: see DRY_ONLY.
"""

import copy
import json
import random

import yaml

from . import normal
from .case import FORMS, PATCHES, Case, attempt
from .clusters import wait_until
from .protobuf import CONTENT_TYPE as PROTOBUF
from .schema import DROPPED, NAMESPACE, SCALARS, Corpus, at, changed, places, value_at

DRY_ONLY = {"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration", "ValidatingAdmissionPolicy",
            "ValidatingAdmissionPolicyBinding", "APIService", "CustomResourceDefinition", "Namespace", "Node",
            "LimitRange", "ResourceQuota", "PriorityClass", "RuntimeClass"}
STRINGS = ["a", "seed", "", "A_B", "a.example.com", "/tmp", "192.0.2.1", "2001:db8::1", "10.0.0.0/8", "example.com/a", "x" * 64, "a b", "-a", "1",
           "true", "None", "ü", "a\nb", "../a", "x" * 254]
INTEGERS = [1, 0, 2, 5, 80, 100, -1, 3600, 65535, 65536, 2**31 - 1, 2**31, 2**63 - 1, 2**63]
WRONG = [5, "text", True, [], {}, None, 1.5, [None], {"a": None}, ["a"]]
QUERIES = ["labelSelector=app%3Dseed", "labelSelector=app", "labelSelector=%21app", "labelSelector=app+in+%28seed%2Cb%29", "labelSelector=app%21%3Dseed",
           "fieldSelector=metadata.name%3Dseed", "fieldSelector=metadata.name%21%3Dseed", "limit=1", "resourceVersion=0", "resourceVersion=1",
           "resourceVersion=0&resourceVersionMatch=NotOlderThan", "timeoutSeconds=1", "pretty=true"]
# Wrong ones, or wrong for most kinds: each alone, since it does not matter which of several is reported.
ODD_QUERIES = ["labelSelector=a%3D%3D%3Db", "fieldSelector=metadata.namespace%3Dgenerated", "fieldSelector=status.phase%3DRunning", "fieldSelector=type%3DOpaque",
               "fieldSelector=a", "fieldSelector=spec.nodeName%3D", "fieldSelector=involvedObject.name%3Dseed", "limit=-1", "limit=a", "continue=a",
               "resourceVersion=a", "resourceVersionMatch=Exact", "resourceVersionMatch=NotOlderThan", "resourceVersion=0&resourceVersionMatch=Exact",
               "sendInitialEvents=true", "timeoutSeconds=a"]
DELETIONS = [{}, {"gracePeriodSeconds": 0}, {"gracePeriodSeconds": -1}, {"propagationPolicy": "Foreground"}, {"propagationPolicy": "Orphan"},
             {"propagationPolicy": "Sideways"}, {"orphanDependents": True}, {"orphanDependents": True, "propagationPolicy": "Background"},
             {"preconditions": {"uid": "x"}}, {"preconditions": {"resourceVersion": "1"}}, {"dryRun": ["All"]}, {"dryRun": ["Some"]}, {"unknown": 1}]
MERGE_KEYS = ("name", "containerPort", "port", "ip", "key", "type", "mountPath", "topologyKey", "uid", "devicePath")


class Request:
    def __init__(self, method, path, body=None, word=""):
        """`word` says how the body or the answer is written, as in a case."""
        self.method = method
        self.path = path
        self.body = body
        self.word = word

    def with_body(self, body):
        return Request(self.method, self.path, body, self.word)

    def send(self, cluster, upstream):
        """The answer, without the random end of a generated name."""
        answer = self._send(cluster, upstream)
        if answer.status == 201 and isinstance(answer.body, dict):
            answer.name = answer.body.get("metadata", {}).get("name")
        if answer.status in (200, 201) and self.method != "GET" and "/flowschemas" in self.path and "dryRun" not in self.path:
            await_dangling(cluster, answer.body["metadata"]["name"])
        metadata = self.body.get("metadata") if self.method == "POST" and isinstance(self.body, dict) else None
        prefix = metadata.get("generateName") if isinstance(metadata, dict) else None
        if prefix and isinstance(prefix, str):
            answer.body = normal.without_random_end(answer.body, prefix)
        return answer

    def _send(self, cluster, upstream):
        """Bodies in protobuf are written by upstream, which answers the same request with them."""
        headers = {}
        body = self.body
        if self.word == "protobuf" and body is not None:
            written = attempt(upstream, self.method, self.path, body, {"Accept": PROTOBUF})
            if written.status != 201:
                return attempt(cluster, self.method, self.path, body, headers)
            body = written.data
            headers["Content-Type"] = PROTOBUF
        if self.word in PATCHES:
            headers["Content-Type"] = PATCHES[self.word]
        elif self.word in FORMS:
            headers["Accept"] = FORMS[self.word]
        answer = attempt(cluster, self.method, self.path, body, headers)
        if self.word == "protobuf" and answer.status >= 400:
            return attempt(cluster, self.method, self.path, body, {**headers, "Accept": "application/json"})
        return answer

    def __str__(self):
        """As in a case file."""
        lines = [" ".join(filter(None, (self.method, self.path, self.word)))]
        if self.body is not None:
            lines.append("  " + json.dumps(self.body, ensure_ascii=False))
        return "\n".join(lines)


def await_dangling(cluster, name):
    """Each server writes a flow schema's condition Dangling some moments after the schema. The next request must not race with it."""
    def is_written():
        schema = cluster.request("GET", f"/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/{name}").body
        level = json.dumps(value_at(schema, ("spec", "priorityLevelConfiguration", "name")))
        return any(each.get("type") == "Dangling" and level in each.get("message", "") for each in value_at(schema, ("status", "conditions")) or [])

    wait_until(is_written, 10)


def parse(text):
    """A situation from requests in the notation of the cases, as `Generator.situation` returns one."""
    requests = []
    for step in Case("", text).steps:
        method, path, *word = step.text.split()
        requests.append(Request(method, path, yaml.load(step.body(), yaml.CSafeLoader), *word))
    first = requests[0]
    if first.method == "GET" or "dryRun" in first.path or first.path.endswith("reviews"):
        return requests, None
    path = first.path.partition("?")[0]
    return requests, f"{path}/{first.body['metadata']['name']}" if first.method == "POST" else path


class Generator:
    def __init__(self, schemas, seeds, seed, names=()):
        """`names`: the resources that requests are about, rather than all."""
        self.schemas = schemas
        self.seeds = [each for each in seeds if (each["apiVersion"], each["kind"]) in schemas.kinds]
        self.chosen = [each for each in self.seeds if not names or self.kind(each).resource in names]
        self.corpus = Corpus(schemas, seeds)
        self.random = random.Random(seed)

    def kind(self, seed):
        return self.schemas.kinds[(seed["apiVersion"], seed["kind"])]

    # Values

    def value(self, schema, field="", is_item=False, depth=0):
        """A value that fits a schema, more or less."""
        pick = self.random
        if pick.random() < 0.04:
            return pick.choice(WRONG)
        seen = self.corpus.like(schema, field, is_item)
        schema, type_name = self.schemas.resolve(schema)
        if seen and pick.random() < 0.5:
            return copy.deepcopy(pick.choice(seen))
        if type_name in SCALARS:
            return self._early(SCALARS[type_name])
        if schema.get("enum"):
            return pick.choice(schema["enum"]) if pick.random() < 0.85 else "Odd"
        kind = schema.get("type")
        if kind == "boolean":
            return pick.random() < 0.5
        if kind in ("integer", "number"):
            return self._early(INTEGERS)
        if kind == "array":
            return [self.value(schema.get("items", {}), field, True, depth + 1) for _ in range(pick.choice((0, 1, 1, 1, 2)))]
        if kind == "object" or "properties" in schema:
            return self._object(schema, depth)
        return "AAEC" if schema.get("format") == "byte" and pick.random() < 0.8 else self._early(STRINGS)

    def _early(self, values):
        """One of the values, more often one of the first."""
        return values[min(int(self.random.expovariate(4 / len(values))), len(values) - 1)]

    def _object(self, schema, depth):
        pick = self.random
        if "properties" not in schema:
            item = schema.get("additionalProperties") or {}
            return {self._early(("a", "cpu", "example.com/a", "memory", "A_B", "", "a b")): self.value(item, "", False, depth + 1) for _ in range(pick.choice((0, 1, 1, 2)))}
        members = schema["properties"]
        chosen = [name for name in members if name in schema.get("required", ()) and pick.random() < 0.95]
        if depth < 4:
            chosen += pick.sample(list(members), min(len(members), pick.choice((0, 1, 1, 2))))
        return {name: self.value(members[name], name, False, depth + 1) for name in chosen}

    # Objects

    def mutated(self, found, schema, roots=("metadata", "spec")):
        """A copy with a few changes, and the paths that were changed. `roots`: the members that are changed rather than others."""
        count = self.random.choice((1, 1, 1, 2, 3))
        paths = []
        for _ in range(count):
            path, value = self._change(found, schema, roots)
            found = changed(found, path, value)
            paths.append(path)
        return found, paths

    def _change(self, found, schema, roots):
        pick = self.random
        existing = [path for path in places(found) if path[0] not in ("apiVersion", "kind") and path != ("metadata", "name")
                    and (path[0] in roots or path[0] not in ("metadata", "spec", "status"))]
        if pick.random() < 0.9:
            existing = [path for path in existing if path[0] != "metadata"] or existing
        path = pick.choice(existing) if existing else ()
        action = pick.random()
        if path and action < 0.15:
            return path, DROPPED
        if path and action < 0.35:
            return path, self._value_at(schema, path)
        # A new member or item, in what holds the chosen one or in itself.
        while path and not isinstance(at(found, path), (dict, list)):
            path = path[:-1]
        parent = at(found, path)
        if isinstance(parent, list):
            path = (*path, len(parent))
            return path, self._value_at(schema, path)
        declared, _ = self.schemas.resolve(self.schemas.at(schema, path))
        names = [name for name in declared.get("properties", {}) if name not in parent and (path or name in roots)]
        name = pick.choice(names) if names and pick.random() < 0.98 else self._early(("a", "unknown", "example.com/a", "A b", ""))
        return (*path, name), self._value_at(schema, (*path, name))

    def _value_at(self, schema, path):
        return self.value(*self.schemas.field_at(schema, path), depth=1)

    # Requests

    def situation(self):
        """Requests to be sent one after the other, and the path of an object to be removed afterwards."""
        seed = self.random.choice(self.chosen)
        kind = self.kind(seed)
        if not kind.stored:
            return self._create(kind, seed)
        makers = [(45, self._create), (15, self._update), (20, self._patch), (6, self._subresource), (6, self._list), (2, self._delete)]
        if kind.name not in DRY_ONLY:
            makers.append((6, self._write))
        return self.random.choices([maker for _, maker in makers], [weight for weight, _ in makers])[0](kind, seed)

    def _dry(self):
        return "?dryRun=All" + self.random.choice(("", "", "&fieldValidation=Strict", "&fieldValidation=Ignore", "&fieldValidation=Warn"))

    @staticmethod
    def fresh(seed):
        """The same object by another name."""
        made = json.loads(json.dumps(seed).replace('"name": "seed', '"name": "fresh', 1).replace("seed.example", "fresh.example")
                          .replace('"name": "10.201.0.1"', '"name": "10.201.0.2"'))  # an IPAddress is named by its address
        return {**made, "apiVersion": seed["apiVersion"]}

    def _create(self, kind, seed):
        body, _ = self.mutated(self.fresh(seed), kind.schema, ("metadata", "spec"))
        return [Request("POST", kind.collection(seed) + self._dry(), body, self._encoding(kind))], None

    def _encoding(self, kind):
        """Custom resources have JSON only, and the status of definitions differs on purpose."""
        return "protobuf" if kind.name not in ("Thing", "CustomResourceDefinition") and self.random.random() < 0.15 else ""

    def _update(self, kind, seed):
        body, _ = self.mutated(seed, kind.schema)
        return [Request("PUT", f"{kind.collection(seed)}/{seed['metadata']['name']}{self._dry()}", body)], None

    def _patch(self, kind, seed):
        path = f"{kind.collection(seed)}/{seed['metadata']['name']}{self._dry()}"
        return [self._patch_request(kind, seed, path, ("metadata", "spec"))], None

    def _patch_request(self, kind, seed, path, roots):
        word = self.random.choice(("merge", "strategic", "strategic", "json-patch"))
        after, paths = self.mutated(seed, kind.schema, roots)
        if word == "json-patch":
            return Request("PATCH", path, [self._operation(seed, after, each) for each in paths], word)
        patch = {}
        for changed_path in paths:
            patch = combined(patch, self._partial(seed, after, changed_path, word == "strategic"))
        return Request("PATCH", path, patch, word)

    def _operation(self, before, after, path):
        pointer = "".join("/" + str(key).replace("~", "~0").replace("/", "~1") for key in path)
        try:
            value = at(after, path)
        except (KeyError, IndexError, TypeError):
            return {"op": "remove", "path": pointer}
        try:
            at(before, path)
            return {"op": self.random.choice(("replace", "replace", "add", "test")), "path": pointer, "value": value}
        except (KeyError, IndexError, TypeError):
            return {"op": self.random.choice(("add", "add", "add", "replace")), "path": pointer, "value": value}

    def _partial(self, before, after, path, strategic):
        """What a patch says to change one place. A merge patch holds the whole of a list, a strategic one the items by their keys."""
        if not path:
            return after
        key = path[0]
        holds = isinstance(after, dict) and key in after
        if not holds:
            return {key: None}
        inner, old = after[key], before.get(key) if isinstance(before, dict) else None
        if isinstance(inner, dict) and isinstance(old, dict) and len(path) > 1:
            return {key: self._partial(old, inner, path[1:], strategic)}
        if strategic and isinstance(inner, list) and isinstance(old, list) and len(path) > 1 and isinstance(value_at(inner, path[1:2]), dict):
            item = inner[path[1]]
            identity = {name: item[name] for name in MERGE_KEYS if name in item and not isinstance(item[name], (dict, list))}
            if len(path) > 2 and path[1] < len(old):
                return {key: [{**identity, **self._partial(old[path[1]], item, path[2:], strategic)}]}
            return {key: [{**identity, "$patch": "delete"} if self.random.random() < 0.2 else item]}
        if strategic and isinstance(inner, dict) and self.random.random() < 0.1:
            return {key: {**inner, "$patch": self.random.choice(("replace", "delete", "merge", "odd"))}}
        return {key: inner}

    def _subresource(self, kind, seed):
        path = f"{kind.collection(seed)}/{seed['metadata']['name']}"
        choices = [each for each in kind.subresources if each in ("status", "scale", "approval", "ephemeralcontainers", "resize", "token", "eviction")]
        if not choices:
            return self._list(kind, seed)
        chosen = self.random.choice(choices)
        target = f"{path}/{chosen}{self._dry()}"
        if chosen == "scale":
            body, _ = self.mutated({"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": seed["metadata"]["name"]}, "spec": {"replicas": 1}},
                                   {"properties": {"spec": {"type": "object", "properties": {"replicas": {"type": "integer"}}}}})
            return [Request("PUT", target, body)], None
        if chosen == "eviction":
            body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": seed["metadata"]["name"]}, "deleteOptions": {**self.random.choice(DELETIONS), "dryRun": ["All"]}}
            return [Request("POST", target, body)], None
        if chosen == "token":
            body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
                    "spec": {"audiences": self.random.choice((["a"], [], None)), "expirationSeconds": self._early((3600, 600, 599, 0, -1, 2**32, 2**33))}}
            return [Request("POST", target, body)], None
        if chosen == "resize":
            return [Request("PUT", target, self.mutated(seed, kind.schema, ("spec",))[0])], None
        with_status = {**seed, "status": seed.get("status", {})}
        if self.random.random() < 0.5:
            return [self._patch_request(kind, with_status, target, ("status",))], None
        return [Request("PUT", target, self.mutated(with_status, kind.schema, ("status",))[0])], None

    def _list(self, kind, seed):
        query = self.random.choice(ODD_QUERIES) if self.random.random() < 0.4 else "&".join(sorted(self.random.sample(QUERIES, self.random.choice((0, 1, 1, 2)))))
        if query == "limit=1&resourceVersion=1":  # exactly the first revision, which each server keeps for its own time
            query = "limit=1"
        path = kind.collection(seed)
        metadata = "metadata-list"
        if self.random.random() < 0.2:
            path += f"/{seed['metadata']['name']}"
            metadata = "metadata"
        elif self.random.random() < 0.2:
            path = f"/{kind.group_version}/{kind.resource}"
        return [Request("GET", path + (f"?{query}" if query else ""), word=self.random.choice(("", "table", "table", metadata, self._encoding(kind))))], None

    def _delete(self, kind, seed):
        options = {"dryRun": ["All"], **self.random.choice(DELETIONS)}
        return [Request("DELETE", f"{kind.collection(seed)}/{seed['metadata']['name']}?dryRun=All", options)], None

    def _write(self, kind, seed):
        body, _ = self.mutated(self.fresh(seed), kind.schema, ("metadata", "spec", "status"))
        return self._write_and_read(kind, seed, body)

    def _write_and_read(self, kind, seed, body):
        """An object that is stored and read in several forms."""
        path = f"{kind.collection(seed)}/{self.fresh(seed)['metadata']['name']}"
        requests = [Request("POST", kind.collection(seed), body), Request("GET", path), Request("GET", path, word="table")]
        for other in {id(each): each for each in self.schemas.kinds.values()}.values():
            if other.name == kind.name and other.group_version != kind.group_version:
                requests.append(Request("GET", path.replace(f"/{kind.group_version}/", f"/{other.group_version}/")))
        return requests, path


class ManagersGenerator(Generator):
    """Sequences of applies and patches by three managers, about one stored object each."""

    def situation(self):
        seed = self.random.choice([each for each in self.chosen if self.kind(each).stored and each["kind"] not in DRY_ONLY])
        kind = self.kind(seed)
        whole = self.fresh(seed)
        path = f"{kind.collection(seed)}/{whole['metadata']['name']}"
        first = Request("PATCH", f"{path}?fieldManager=a", whole, "apply")
        if self.random.random() < 0.3:
            first = Request("POST", f"{kind.collection(seed)}?fieldManager=a", whole)
        return [first, *(self._step(kind, whole, path) for _ in range(self.random.randint(2, 6)))], path

    def _step(self, kind, whole, path):
        pick = self.random
        roots = ("metadata", "spec")
        if "status" in kind.subresources and pick.random() < 0.15:
            path, roots, whole = path + "/status", ("status",), {**whole, "status": whole.get("status", {})}
        path += f"?fieldManager={pick.choice('abc')}"
        if pick.random() < 0.2:
            return self._patch_request(kind, whole, path, roots)
        body = self.mutated(whole, kind.schema, roots)[0] if pick.random() < 0.5 else whole
        # What a manager leaves out, it gives up.
        for _ in range(pick.choice((0, 1, 2, 4))):
            optional = [each for each in places(body) if each[0] not in ("apiVersion", "kind") and each not in (("metadata",), ("metadata", "name"))]
            body = changed(body, pick.choice(optional), DROPPED) if optional else body
        return Request("PATCH", path + pick.choice(("", "&force=true", "&force=true")), body, "apply")


def combined(one, other):
    """Two merge patches as one."""
    if not isinstance(one, dict) or not isinstance(other, dict):
        return other
    return {**one, **{key: combined(one[key], value) if key in one else value for key, value in other.items()}}


def define(pair, seeds):
    """Makes the definitions among the seeds, so that their kinds are published, too."""
    for cluster in pair:
        for seed in seeds:
            if seed["kind"] != "CustomResourceDefinition":
                continue
            spec = seed["spec"]
            cluster.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", seed)
            served = f"apis/{spec['group']}/{spec['versions'][0]['name']}"
            if not wait_until(lambda c=cluster, s=served: s in c.request("GET", "/openapi/v3").body["paths"], 30, 0.1):
                print(f"{cluster.name} does not publish {served}")


def create_seeds(pair, generator):
    """Makes the objects that dry runs are about; says where a cluster refused one."""
    for cluster in pair:
        for namespace in (NAMESPACE, "limited"):
            cluster.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
            cluster.request("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "default"}})
    # Upstream's controller manager, which does not run, collects the rules of aggregated roles.
    roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
    for role in pair[1].request("GET", roles).body["items"]:
        if role.get("aggregationRule"):
            rules = {"rules": role["rules"]}
            path = f"{roles}/{role['metadata']['name']}?fieldManager=kube-apiserver"
            pair[0].request("PATCH", path, rules, {"Content-Type": PATCHES["merge"]})
    refused = []
    for number, seed in enumerate(generator.seeds):
        if not generator.kind(seed).stored:
            continue
        if seed["kind"] == "Service" and seed["spec"].get("type") != "ExternalName":
            seed = changed(seed, ("spec", "clusterIP"), f"10.96.1.{number}")  # IPAddresses are listed in the order of their addresses
        path = generator.kind(seed).collection(seed)
        answers = [cluster.request("POST", path, seed) for cluster in pair]
        if any(answer.status not in (201, 409) and "already allocated" not in str(answer.body) for answer in answers):
            refused.append(f"{seed['kind']} {seed['metadata']['name']}: " + " / ".join(f"{answer.status} {normal.show(answer.body, 300)}" for answer in answers))
    return refused


def remove_repair_events(cluster):
    """Upstream's repair loops report a service that they happen to look at while it is created or deleted."""
    for event in cluster.request("GET", "/api/v1/events").body["items"]:
        if event.get("reportingComponent", "").endswith("-repair-controller"):
            cluster.request("DELETE", "/api/v1/namespaces/{namespace}/events/{name}".format(**event["metadata"]))


def remove(cluster, path):
    """At once, and whatever finalizers it has: the clusters have no controllers."""
    answer = cluster.request("DELETE", path, {"gracePeriodSeconds": 0, "propagationPolicy": "Background"})
    if answer.status in (200, 202) and cluster.request("GET", path).status == 200:
        cluster.request("PATCH", path, {"metadata": {"finalizers": None}}, {"Content-Type": PATCHES["merge"]})
