"""Cases: what a user does, without what is expected, since upstream's answer is the expectation.

    # One line says what the case is about.
    kubectl apply -f -                         a command of the shell; indented lines are its input
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: a}

    POST /api/v1/namespaces/$NS/configmaps     a request; the body is written as YAML and sent as JSON
      metadata: {name: b}

    PATCH /api/v1/namespaces/$NS/configmaps/b merge
      data: {x: "1"}

    until 1 kubectl get rs -o name | wc -l     waits until the command prints this word

    needs /apis/resource.k8s.io/v1             the case ends here if neither cluster serves the path, as with an older release

Words after a request's path: `merge`, `strategic`, `apply`, `json-patch` (the patch's type); `yaml`, `json` (the body is
sent as it is); `table`, `metadata`, `metadata-list`, `protobuf` (the form of the answer); `as=USER`; or any header as
'Name: value'.

Each case has a namespace of its own, $NS, which is also kubectl's. Reads (GET, `kubectl get` and such) are tried again for
some seconds while the answers differ, because controllers take their time. After a request that has written an object,
the stored object is compared, too. Objects outside the namespace are deleted in the end by `finally`, a command that is run
but not compared. A case whose first line begins with "Alone:" changes what others depend on, and runs after them.
"""

import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import shlex
import subprocess
import time

import yaml

from . import normal
from .clusters import Answer, wait_until
from .protobuf import CONTENT_TYPE as PROTOBUF

METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")
PATCHES = {"merge": "application/merge-patch+json", "strategic": "application/strategic-merge-patch+json",
           "json-patch": "application/json-patch+json", "apply": "application/apply-patch+yaml"}
FORMS = {"table": "application/json;as=Table;g=meta.k8s.io;v=v1,application/json",
         "metadata": "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json",
         "protobuf": PROTOBUF,
         "metadata-list": "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"}
HEADERS = ("content-type", "warning", "location", "retry-after", "allow", "www-authenticate")
READS = re.compile(r"GET |kubectl (-\S+ \S+ )*(get|describe|top|explain|api-resources|auth|rollout (status|history))\b")
COLLECTION = re.compile(r"/(api/v1|apis/[^/]+/[^/]+)(/namespaces/[^/]+)?/[^/]+")
OUTCOMES = ("status", "exit code", "waited for")  # places at which one side may have refused what the other has done
CONTROLLERS = ("kube-controller-manager", "kube-scheduler", "ResourceClaimController")  # as managers of fields
PATIENCE = 5.0  # seconds in which a read's answers may become equal
WAIT = 60.0
LONGEST_PAUSE = 0.6  # seconds between the runs of a command that is waited for
RECONCILED = {"Pod", "Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job"}
COMMAND_TIMEOUT = 60.0


class Step:
    def __init__(self, line_number, text):
        self.line_number = line_number
        self.text = text
        self.input = []
        self.kind = "command"
        if text.startswith("until "):
            _, self.expected, self.text = text.split(" ", 2)
            self.kind = "until"
        elif text.startswith(("finally ", "needs ")):
            self.kind, self.text = text.split(" ", 1)
        elif text.split(" ", 1)[0] in METHODS:
            self.kind = "request"

    def is_read(self):
        return READS.match(self.text) is not None

    def is_harmless(self):
        """Nothing that follows depends on it."""
        return self.is_read() or "dryRun=All" in self.text

    def body(self):
        lines = self.input
        while lines and not lines[-1].strip():
            lines = lines[:-1]
        indent = min((len(line) - len(line.lstrip()) for line in lines if line.strip()), default=0)
        return "".join(line[indent:] + "\n" for line in lines)


class Case:
    def __init__(self, name, text):
        self.name = name
        self.about = ""
        self.steps = []
        for number, line in enumerate(text.splitlines(), 1):
            if line.startswith("#"):
                self.about = self.about or line.lstrip("# ")
            elif line[:1] in (" ", "\t") or not line:
                if self.steps:
                    self.steps[-1].input.append(line)
            else:
                self.steps.append(Step(number, line))


class Difference:
    def __init__(self, situation, where, upstream, ours, whole=None, body=""):
        """`whole`: all of our answer. `body`: what a step of a case has sent."""
        self.situation = situation
        self.whole = whole
        self.body = body
        self.where = where
        self.upstream = upstream
        self.ours = ours

    def __str__(self):
        return f"  {self.where}\n    upstream: {normal.show(self.upstream)}\n    trireme:  {normal.show(self.ours)}"


def expand(text, namespace):
    """With $NS and the variables of extension.py."""
    return re.sub(r"\$HOOK\w*", lambda found: os.environ[found[0][1:]], text.replace("$NS", namespace))


def headers_of(answer):
    chosen = {}
    for name, content in answer.headers:
        if name.lower() in HEADERS:
            chosen.setdefault(name.lower(), []).append(content)
    return {name: sorted(contents) for name, contents in chosen.items()}


def attempt(cluster, method, path, body, headers):
    try:
        return cluster.request(method, path, body, headers)
    except (http.client.HTTPException, OSError) as error:
        return Answer(0, [], f"no answer: {error}".encode())


def send(cluster, namespace, step):
    """The normal form of a request's answer, and the path of the object that it wrote."""
    method, path, *words = shlex.split(expand(step.text, namespace))
    text = expand(step.body(), namespace)
    headers = {}
    body = None
    if text:
        body = text.encode() if {"yaml", "json"} & set(words) else json.dumps(yaml.load(text, yaml.CSafeLoader)).encode()
        headers["Content-Type"] = "application/json"
    for word in words:
        if word in PATCHES:
            headers["Content-Type"] = PATCHES[word]
        elif word in FORMS:
            headers["Accept"] = FORMS[word]
        elif word.startswith("as="):
            headers["Impersonate-User"] = word[3:]
        elif word == "yaml":
            headers["Content-Type"] = "application/yaml"
        elif word != "json":
            name, _, content = word.partition(":")
            headers[name] = content.strip()
    answer = attempt(cluster, method, path, body, headers)
    written = None
    if method in ("POST", "PUT", "PATCH") and answer.status in (200, 201) and "dryRun" not in path and isinstance(answer.body, dict):
        path = path.partition("?")[0]
        name = (answer.body.get("metadata") or {}).get("name")
        if method != "POST":
            written = path
        elif name and COLLECTION.fullmatch(path):
            written = f"{path}/{name}"
    body = normal.value(answer.body)
    if method in ("PUT", "PATCH", "DELETE") and not path.partition("?")[0].endswith("/status"):
        drop_controllers_status(body)
    return {"status": answer.status, "headers": normal.value(headers_of(answer)), "body": body}, written


def drop_controllers_status(body):
    """A write cannot be repeated until the controllers of both clusters have reported, as a read is. The generator, whose
    clusters have no controllers, compares what writes do to a status."""
    if not isinstance(body, dict) or body.get("kind") not in RECONCILED:
        return
    body.pop("status", None)
    metadata = body.get("metadata", {})
    metadata["managedFields"] = [entry for entry in metadata.get("managedFields", []) if entry.get("subresource") != "status"]


def stored(cluster, path):
    """What a write has left. Unless the status was written, it is the controllers', and so are its field managers."""
    body = normal.value(attempt(cluster, "GET", path, None, {}).body)
    if isinstance(body, dict) and not path.endswith("/status"):
        body.pop("status", None)
        metadata = body.get("metadata", {})
        metadata["managedFields"] = [entry for entry in metadata.get("managedFields", [])
                                     if entry.get("subresource") != "status" or entry.get("manager") not in CONTROLLERS]
    return {"stored": body}


def unequal(theirs, mine):
    """Where the status codes differ, the answers have nothing else in common."""
    if theirs.get("status") != mine.get("status"):
        return [("status", *map(in_one_line, (theirs, mine)))]
    return normal.differences(theirs, mine)


def in_one_line(answer):
    body = answer["body"]
    if isinstance(body, dict) and body.get("kind") == "Status":
        return f"{answer['status']} {body.get('reason', '')}: {body.get('message', '')}"
    return f"{answer['status']} {normal.show(body, 300)}"


class Side:
    """One cluster as one case sees it."""

    def __init__(self, cluster, kubectl, namespace, folder):
        self.cluster = cluster
        self.namespace = namespace
        folder.mkdir(parents=True)
        self.folder = folder
        self.environment = {**os.environ, "KUBECONFIG": str(cluster.write_kubeconfig(folder / "kubeconfig", namespace)), "NS": namespace,
                            "HOME": str(cluster.folder), "PATH": f"{kubectl}:{os.environ['PATH']}", "TZ": "UTC",
                            "GOGC": "off", "GOMEMLIMIT": "400MiB"}  # kubectl ends before it needs its garbage collector

    def run(self, step):
        """What is compared, and the path of the object that was written."""
        if step.kind == "request":
            return send(self.cluster, self.namespace, step)
        if step.kind == "needs":
            return {"status": attempt(self.cluster, "GET", step.text, None, {}).status, "body": ""}, None
        try:
            done = subprocess.run(["bash", "-c", step.text], cwd=self.folder, env=self.environment, input=expand(step.body(), self.namespace).encode(),
                                  capture_output=True, timeout=COMMAND_TIMEOUT, check=False)
        except subprocess.TimeoutExpired:
            return {"output": f"no end within {COMMAND_TIMEOUT:.0f} s"}, None
        if step.kind == "until":
            return done.stdout.decode().strip(), None
        return {"exit code": done.returncode, "output": normal.output(done.stdout.decode("utf-8", "replace")),
                "errors": normal.output(done.stderr.decode("utf-8", "replace"))}, None

    def wait(self, step):
        deadline = time.monotonic() + WAIT
        pause = 0.1
        while (printed := self.run(step)[0]) != expand(step.expected, self.namespace):
            if time.monotonic() > deadline:
                # With the cluster's name, so that it is a difference when both wait in vain.
                return {"waited for": f"{step.expected} on {self.cluster.name}", "printed last": normal.output(printed)}, None
            time.sleep(pause)
            pause = min(pause * 1.5, LONGEST_PAUSE)
        return {}, None

    def await_definitions(self, text):
        """Upstream serves a new kind some moments after its definition was stored."""
        if "CustomResourceDefinition" not in text:
            return
        for found in yaml.load_all(text, yaml.CSafeLoader):
            if not isinstance(found, dict) or found.get("kind") != "CustomResourceDefinition":
                continue
            spec = found.get("spec") or {}
            for version in spec.get("versions") or []:
                if not isinstance(version, dict) or not version.get("served"):
                    continue
                served = f"apis/{spec.get('group')}/{version.get('name')}"
                deadline = time.monotonic() + PATIENCE
                name = (found.get("metadata") or {}).get("name")
                while time.monotonic() < deadline:
                    stored = self.cluster.request("GET", f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}")
                    if stored.status != 200:
                        return  # it was refused
                    listed = self.cluster.request("GET", f"/{served}/{spec['names']['plural']}")
                    if listed.status == 200 and served in self.cluster.request("GET", "/openapi/v3").body.get("paths", {}):
                        break
                    time.sleep(0.05)


def run(case, pair, kubectl, folder, is_known, show=lambda text: None):
    """The differences of a case, in order; `show` is given what upstream answers. A change that one cluster refused ends
    the case, because what follows would differ, too, and so does a server that no longer answers. A read is repeated
    while it shows a difference that is not known."""
    namespace = re.sub(r"[^a-z0-9-]", "-", case.name.lower())
    sides = [Side(cluster, kubectl, namespace, folder / f"{case.name}-{cluster.name}") for cluster in pair]
    found = []
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        def together(action):
            return list(pool.map(action, sides))

        def compare(step, action, is_read):
            deadline = time.monotonic() + PATIENCE
            while True:
                results = together(action)
                found_now = [Difference(f"{case.name}.case:{step.line_number}: {step.text}", *each, results[1][0], step.body())
                             for each in unequal(results[0][0], results[1][0])]
                if not is_read or all(map(is_known, found_now)) or time.monotonic() > deadline:
                    return results, found_now
                time.sleep(0.2)

        together(lambda side: prepare(side.cluster, namespace))
        try:
            for step in case.steps:
                if step.kind == "finally":
                    continue
                action = (lambda side, s=step: side.wait(s)) if step.kind == "until" else (lambda side, s=step: side.run(s))
                results, found_now = compare(step, action, step.is_read())
                found += found_now
                show(f"{step.text}\n  {normal.show(results[0][0], 2000)}")
                if step.kind == "needs" and results[0][0]["status"] == 404:
                    break
                written = [result[1] for result in results]
                if not found_now and all(written):
                    paths = dict(zip(sides, written))
                    found += compare(step, lambda side, p=paths: (stored(side.cluster, p[side]), None), True)[1]
                refused = any(each.where in OUTCOMES for each in found_now)
                if refused and (not step.is_harmless() or any("no answer" in str(each.ours) for each in found_now)):
                    break
                together(lambda side, s=step: side.await_definitions(s.body()))
        finally:
            for step in case.steps:
                if step.kind == "finally":
                    together(lambda side, s=step: side.run(s))
            together(lambda side: attempt(side.cluster, "DELETE", f"/api/v1/namespaces/{namespace}", None, {}))
    return found


def prepare(cluster, namespace):
    """A namespace of that name from an earlier run may still be ending."""
    wait_until(lambda: attempt(cluster, "POST", "/api/v1/namespaces", {"metadata": {"name": namespace}}, {}).status == 201, WAIT, 0.2)
    wait_until(lambda: attempt(cluster, "GET", f"/api/v1/namespaces/{namespace}/serviceaccounts/default", None, {}).status == 200, WAIT, 0.05)


def load(folder, names=()):
    cases = [Case(path.stem, path.read_text(encoding="utf-8")) for path in sorted(pathlib.Path(folder).glob("*.case"))]
    unknown = set(names) - {case.name for case in cases}
    if unknown:
        raise SystemExit(f"no such case: {', '.join(sorted(unknown))}")
    return [case for case in cases if not names or case.name in names]
