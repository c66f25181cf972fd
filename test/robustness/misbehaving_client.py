#!/usr/bin/env python3
"""One user misbehaves in many ways. Each time the server has to refuse with a clear answer, to stay within a bound of
memory, and to answer every request of another user. Run by with_cluster.py; times are printed, not judged.

    misbehaving_client.py [--watches 10000] [NAME...]
"""

import argparse
import contextlib
import json
import re
import resource
import socket
import sys
import threading
import time

from harness.api import Api, endpoint, memory, server_pid
from harness.processes import wait_until

MAPS = "/api/v1/namespaces/default/configmaps"
REGISTRATION = "/apis/admissionregistration.k8s.io/v1"
USER = "mallory"


def expect(answer, status, words):
    if answer[0] != status or not re.search(words, answer[1].decode(errors="replace")):
        sys.exit(f"expected {status} with {words!r}, got {answer[0]} {answer[1][:500]}")


def head(method, path, more=""):
    return f"{method} {path} HTTP/1.1\r\nHost: a\r\nImpersonate-User: {USER}\r\nContent-Type: application/json\r\n{more}\r\n".encode()


def opened(request):
    """A connection on which `request` has been sent, as far as the server took it."""
    host, port, context = endpoint()
    connection = context.wrap_socket(socket.create_connection((host, port), timeout=60), server_hostname=host)
    with contextlib.suppress(OSError):
        connection.sendall(request)
    return connection


def first_answer(connection):
    data = connection.recv(65536)
    return int(data.split()[1]), data


def huge_bodies(_):
    with opened(head("POST", MAPS, "Content-Length: 10000000000\r\n")) as connection:
        expect(first_answer(connection), 413, "")
    with opened(head("POST", MAPS, "Transfer-Encoding: chunked\r\n") + (b"100000\r\n" + b" " * 0x100000 + b"\r\n") * 4) as connection:
        expect(first_answer(connection), 413, "")


def deep_bodies(_):
    api = Api(USER)
    expect(api.send("POST", MAPS, b'{"a":' + b"[" * 1_000_000 + b"]" * 1_000_000 + b"}"), 413, "max-request-values")
    expect(api.send("POST", MAPS, b'{"a":' + b"[" * 100_000 + b"]" * 100_000 + b"}"), 400, "dept?h|deep")
    expect(api.send("POST", MAPS, b"a: " + b"[" * 1_000_000, {"Content-Type": "application/yaml"}), 413, "max-request-values")
    expect(api.send("POST", MAPS, b"a: " + b"[" * 220_000, {"Content-Type": "application/yaml"}), 400, "brackets")
    expect(api.send("POST", MAPS, b"a: " + b"[" * 100_000, {"Content-Type": "application/yaml"}), 400, "Status")
    aliases = "a0: &a0 [x, x]\n" + "".join(f"a{i}: &a{i} [*a{i - 1}, *a{i - 1}]\n" for i in range(1, 60))
    expect(api.send("POST", MAPS, aliases.encode(), {"Content-Type": "application/yaml"}), 400, "alias")
    copies = [{"op": "copy", "from": "/metadata", "path": f"/metadata/a{i}"} for i in range(60)]
    expect(api.send("PATCH", f"{MAPS}/quiet", copies, {"Content-Type": "application/json-patch+json"}), 422, "exceeding the limit")


def floods_of_headers(_):
    with opened(head("GET", MAPS, "A: b\r\n" * 50_000)) as connection:
        expect(first_answer(connection), 431, "")


def slow_readers(_):
    """100 lists and 100 watches of 20 MB each that the client does not read. Each may hold one object and a buffer, up to the user's limit."""
    api = Api(USER)
    for number in range(40):
        api("POST", "/api/v1/namespaces/default/secrets", {"metadata": {"name": f"large-{number}"}, "stringData": {"a": "x" * 380_000}})
    connections = [opened(head("GET", f"/api/v1/namespaces/default/secrets{query}")) for query in ("", "?watch=1") * 100]
    statuses = [first_answer(connection)[0] for connection in connections]
    if statuses.count(200) < 100 or set(statuses) - {200, 429}:
        sys.exit(f"expected 200 for most and 429 for the rest, got {statuses}")
    yield
    for connection in connections:
        connection.close()
    Api()("DELETE", "/api/v1/namespaces/default/secrets")
    wait_until(lambda: Api(USER).send("GET", "/version")[0] == 200, 30)


def idle_watches(options):
    connections = []
    for _ in range(0, options.watches, 100):
        batch = [opened(head("GET", "/api/v1/namespaces/default/podtemplates?watch=1")) for _ in range(100)]
        for connection in batch:
            expect(first_answer(connection), 200, "")
        connections += batch
    yield
    for connection in connections:
        connection.close()


def endless_expressions(_):
    api = Api(USER)
    text = "object.data.a"
    for number, expression in enumerate([f"{text}.split('').all(a, {text}.split('').all(b, a == b))", f"{text}.matches({text} + 'y')",
                                         f"{text}.replace('x', {text}) != ''", f"{text}.matches('(((x{{1000}}){{1000}}){{1000}})' + 'y')"]):
        name = f"endless-{number}"
        matched = {"objectSelector": {"matchLabels": {"policy": name}},
                   "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}]}
        api("POST", f"{REGISTRATION}/validatingadmissionpolicies", {"metadata": {"name": name}, "spec": {"matchConstraints": matched, "validations": [{"expression": expression}]}})
        api("POST", f"{REGISTRATION}/validatingadmissionpolicybindings", {"metadata": {"name": name}, "spec": {"policyName": name, "validationActions": ["Deny"]}})
        expect(api.send("POST", MAPS, {"metadata": {"name": name, "labels": {"policy": name}}, "data": {"a": "x" * 100_000}}), 422, "cost limit|regexp")


def hanging_webhook(_):
    """The webhook accepts connections and never answers."""
    with socket.create_server(("127.0.0.1", 0), backlog=512) as webhook:
        hook = {"name": "hangs.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 1,
                "clientConfig": {"url": f"https://127.0.0.1:{webhook.getsockname()[1]}/"},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["podtemplates"]}]}
        Api(USER)("POST", f"{REGISTRATION}/mutatingwebhookconfigurations", {"metadata": {"name": "hangs"}, "webhooks": [hook]})
        body = json.dumps({"metadata": {"name": "a"}}).encode()
        connections = [opened(head("POST", "/api/v1/namespaces/default/podtemplates", f"Content-Length: {len(body)}\r\n") + body) for _ in range(200)]
        yield
        for connection in connections:
            with connection:
                expect(first_answer(connection), 500, "")


def flood_of_requests(_):
    """600 expensive requests at once: more than a user's queue holds."""
    body = json.dumps({"metadata": {"name": "a", "labels": {"policy": "endless-0"}}, "data": {"a": "x" * 3000}}).encode()
    connections = [opened(head("POST", f"{MAPS}?dryRun=All", f"Content-Length: {len(body)}\r\n")) for _ in range(600)]
    for connection in connections:
        connection.sendall(body)
    expect(first_answer(connections[-1]), 429, "Retry-After|retry-after")
    yield
    for connection in connections:
        connection.close()


# With the megabytes by which each may raise the server's resident memory.
BEHAVIOURS = [(huge_bodies, 20), (deep_bodies, 100), (floods_of_headers, 5), (slow_readers, 200), (idle_watches, 40),
              (endless_expressions, 100), (hanging_webhook, 60), (flood_of_requests, 60)]


class Bystander(threading.Thread):
    """Writes continuously as a second user of the same priority level. Also notes the server's largest memory."""

    def __init__(self):
        super().__init__(daemon=True)
        self.slowest, self.most_memory, self.refusals, self.done = 0.0, 0.0, [], threading.Event()
        self.start()

    def run(self):
        api = Api("alice")
        while True:
            began = time.monotonic()
            try:
                status, _ = api.send("PUT", f"{MAPS}/quiet", {"metadata": {"name": "quiet"}, "data": {"at": str(began)}})
            except OSError as error:
                status = error
            self.slowest = max(self.slowest, time.monotonic() - began)
            self.most_memory = max(self.most_memory, memory(server_pid())["Rss"])
            self.refusals += [] if status == 200 else [status]
            if self.done.wait(0.05):
                return


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--watches", type=int, default=1000)
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    admin = Api()
    admin("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
          {"metadata": {"name": "both"}, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
           "subjects": [{"kind": "User", "name": name} for name in (USER, "alice")]})
    admin("POST", MAPS, {"metadata": {"name": "quiet"}})
    for behaviour, allowed in BEHAVIOURS:
        if options.names and behaviour.__name__ not in options.names:
            continue
        allowed *= max(1, options.watches / 1000) if behaviour is idle_watches else 1
        before, began, bystander = memory(server_pid())["Rss"], time.monotonic(), Bystander()
        for _ in behaviour(options) or ():  # a generator yields while its load lasts
            time.sleep(0.3)
        bystander.done.set()
        bystander.join()
        grown = bystander.most_memory - before
        print(f"{behaviour.__name__}: {time.monotonic() - began:.1f} s, {grown:+.0f} MB; the other user's slowest write took {bystander.slowest * 1000:.0f} ms", flush=True)
        if bystander.refusals or grown > allowed:
            sys.exit(f"{allowed} MB are allowed; the other user was answered {bystander.refusals}")


if __name__ == "__main__":
    main()
