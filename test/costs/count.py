#!/usr/bin/env python3
"""Counts the instructions and allocations of the API server for each kind of request, and fails over a budget.

    count.py PROGRAM [--profiles DIR]

The server runs under valgrind, so the counts do not depend on the machine's speed or load. They include TLS, HTTP and
the embedded store, but not the kernel. --profiles keeps a file for callgrind_annotate of each kind and thread.
"""

import argparse
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import NamedTuple

from harness.api import Api
from harness.processes import SKIPPED, STOP_TIMEOUT, StartTimeout, conclude, exit_on_sigterm, free_port, last_lines, wait_until

PODS = "/api/v1/namespaces/default/pods"
POD_COUNT = 100
START_SECONDS = 400
ALLOCATORS = {"malloc", "calloc", "realloc"}
# The checks of the parts run every 30 seconds on a thread of their own, whatever the requests. That thread's profile is left out,
# because --toggle-collect would still count its calls.
CHECKS = b"trireme::health::Supervisor::attempt"


class Counts(NamedTuple):
    instructions: int
    allocations: int


# For one request.
BUDGETS = {
    "create": Counts(530_000, 310),
    "get": Counts(90_000, 56),
    "patch": Counts(640_000, 320),
    "apply": Counts(700_000, 360),
    "list": Counts(1_600_000, 170),
}


def pod(name):
    container = {"name": "main", "image": "registry.example/team/app:1.0", "ports": [{"containerPort": 8080}],
                 "env": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}],
                 "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "100m", "memory": "64Mi"}}}
    metadata = {"name": name, "labels": {"app": "web", "tier": "backend"}, "annotations": {"note": "x" * 300}}
    return {"metadata": metadata, "spec": {"containers": [container]}}


def patch(api, path, kind, body):
    status, answer = api.send("PATCH", path, body, {"Content-Type": f"application/{kind}"})
    assert status == 200, answer


REQUESTS: dict[str, Callable[[Api, str], object]] = {
    "create": lambda api, name: api("POST", PODS, pod(name)),
    "get": lambda api, name: api("GET", f"{PODS}/{name}"),
    "patch": lambda api, name: patch(api, f"{PODS}/{name}", "strategic-merge-patch+json", {"metadata": {"labels": {"patched": "yes"}}}),
    "apply": lambda api, name: patch(api, f"{PODS}/{name}?fieldManager=test", "apply-patch+yaml",
                                     {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"applied": "yes"}}}),
    "list": lambda api, _: api("GET", PODS),
}


def read_profile(path):
    text = path.read_text(encoding="utf-8", errors="replace")
    instructions = int(re.findall(r"^totals: (\d+)", text, re.M)[0])
    calls = re.findall(r"^cfn=(\w+)\S*\ncalls=(\d+)", text, re.M)
    return Counts(instructions, sum(int(count) for function, count in calls if function in ALLOCATORS))


def await_idle(pid):
    """Work outside the requests must end first: the last steps of the start, and the dispatch of the last write."""
    quiet = 0
    deadline = time.monotonic() + START_SECONDS
    while quiet < 10 and time.monotonic() < deadline:
        time.sleep(0.02)
        try:
            states = {stat.read_text(encoding="utf-8").rpartition(") ")[2][0] for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")}
        except OSError:
            continue  # A thread has ended.
        quiet = quiet + 1 if states == {"S"} else 0


def measure(server, api, folder):
    """Yields each kind of request with the profiles of the threads."""
    def monitor(*command):
        await_idle(server.pid)
        subprocess.run(["vgdb", f"--vgdb-prefix={folder}/vgdb", f"--pid={server.pid}", *command], check=True,
                       capture_output=True, timeout=STOP_TIMEOUT)

    api("POST", "/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "default"}})
    for send in REQUESTS.values():  # The first request of a kind loads caches and tables.
        send(api, "first")
    monitor("instrumentation", "on")
    for dump, (kind, send) in enumerate(REQUESTS.items(), 1):
        monitor("zero")
        for number in range(POD_COUNT):
            send(api, f"pod-{number}")
        monitor("dump")
        yield kind, [each for each in folder.glob(f"profile.{dump}-*") if CHECKS not in each.read_bytes()]


def report(profiles, keep_in):
    """Prints the counts. Returns whether all are within their budgets."""
    print("| Request | Instructions | Budget | Allocations | Budget |\n|---|---|---|---|---|")
    within = True
    for kind, threads in profiles:
        instructions, allocations = (sum(counts) // POD_COUNT for counts in zip(*map(read_profile, threads)))
        budget = BUDGETS[kind]
        print(f"| {kind} | {instructions:,} | {budget.instructions:,} | {allocations:,} | {budget.allocations:,} |")
        within = within and 0 < instructions <= budget.instructions and 0 < allocations <= budget.allocations
        for number, profile in enumerate(threads if keep_in else []):
            shutil.copy(profile, keep_in / f"{kind}.{number}.callgrind")
    return within


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("program")
    parser.add_argument("--profiles", type=pathlib.Path)
    options = parser.parse_args()
    if shutil.which("valgrind") is None:
        print("skipped: needs valgrind")
        return SKIPPED

    exit_on_sigterm()
    with tempfile.TemporaryDirectory(prefix="trireme-costs-") as name:
        folder = pathlib.Path(name)
        command = ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--instr-atstart=no", "--compress-strings=no", "--fair-sched=try",
                   f"--callgrind-out-file={folder}/profile", f"--vgdb-prefix={folder}/vgdb",
                   options.program, "apiserver", f"--data-dir={folder}/data", f"--https-port={free_port()}",
                   "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--ready-file={folder}/ready"]
        with open(folder / "log", "wb") as log:
            server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            if not wait_until(lambda: (folder / "ready").exists() or server.poll() is not None, START_SECONDS):
                raise StartTimeout("the API server does not become ready under valgrind")
            if server.poll() is not None:
                print(last_lines(folder / "log"))
                return 1
            api = Api(kubeconfig=(folder / "data/admin.kubeconfig").read_text(encoding="utf-8"))
            if report(measure(server, api, folder), options.profiles):
                return 0
            print("over the budget; --profiles and callgrind_annotate show where the instructions are")
            return 1
        finally:
            server.kill()
            server.wait()


if __name__ == "__main__":
    conclude(main)
