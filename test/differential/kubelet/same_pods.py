#!/usr/bin/env python3
"""Runs the pods of pods.yaml on Trireme's node-1 and on upstream's node-2, and prints where statuses and events differ."""

import json
import pathlib
import re
import time

from harness.api import Api

import yaml  # The harness finds a PyYAML in the build folder.

HERE = pathlib.Path(__file__).resolve().parent
NAMESPACE = "/api/v1/namespaces/same"
NODES = {"node-1": "trireme", "node-2": "upstream"}
PATIENCE = 40  # seconds without a change in any pod
DEFAULTS = {"image": "busybox:latest", "imagePullPolicy": "IfNotPresent", "command": ["sh", "-c", "trap 'exit 7' TERM; sleep 600 & wait"]}
# Only whether these are set is compared.
INDIVIDUAL = {"containerID", "hostIP", "hostIPs", "podIP", "podIPs", "startTime", "startedAt", "finishedAt", "lastTransitionTime"}
# Which pod pulls the shared image is chance, and Trireme pulls while it sets volumes up.
IMAGE_EVENTS = {"Pulling", "Pulled"}
MEANT = {
    r"no-(secret|host-path): .*podIP": "Trireme creates the sandbox while it sets volumes up.",
    r"not-alive: .*Killing": "Trireme's event names the probe.",
}


def complete(spec, node):
    spec = {**spec, "nodeName": node, "automountServiceAccountToken": False, "terminationGracePeriodSeconds": 2}
    for kind in {"containers", "initContainers"} & set(spec):
        spec[kind] = [{"name": f"{kind[0]}{number}", **DEFAULTS, **each} for number, each in enumerate(spec[kind])]
    return spec


def leaves(value, path):
    """A line for each value of a status."""
    if path.rpartition(".")[2] in INDIVIDUAL:
        yield f"{path} is set"
    elif isinstance(value, dict) and value:
        for name, member in value.items():
            yield from leaves(member, f"{path}.{name}")
    elif isinstance(value, list):
        for member in value:
            yield from leaves(member, f"{path}[{member.get('type') or member.get('name') if isinstance(member, dict) else ''}]")
    else:
        yield f"{path}: {value}"


def observe(api):
    """The lines of each pod's status and events."""
    seen = {}
    for pod in json.loads(api("GET", f"{NAMESPACE}/pods"))["items"]:
        seen[pod["metadata"]["name"]] = {*leaves(pod["status"], "status")}
    for event in json.loads(api("GET", f"{NAMESPACE}/events"))["items"]:
        if event["reason"] not in IMAGE_EVENTS:
            # Before 1.35 upstream's message named the container, which the event's field path does too.
            message = re.sub(r"^(Created|Started) container:? \w+$", lambda old: f"Container {old[1].lower()}", event["message"])
            seen[event["involvedObject"]["name"]].add(f"event: {event['type']} {event['reason']}: {message}")
    return {name: {re.sub(r"node-\d|[0-9a-f-]{36,}", "*", line) for line in found} for name, found in seen.items()}


def differences(lines):
    for name in sorted(lines):
        situation, node = name[:-7], name[-6:]
        other = lines[f"{situation}-{next(each for each in NODES if each != node)}"]
        if "status.startTime is set" not in lines[name]:
            yield f"{situation}: {NODES[node]} has not reported the pod"
        yield from (f"{situation}: only {NODES[node]}: {line}" for line in sorted(lines[name] - other))


def final_differences(api):
    """Waits as long as the kubelets make progress, which takes longer on a busy machine."""
    lines, changed = {}, time.monotonic()
    while True:
        time.sleep(1)
        if (latest := observe(api)) != lines:
            lines, changed = latest, time.monotonic()
        found = [line for line in differences(lines) if not any(re.match(each, line) for each in MEANT)]
        if not found or time.monotonic() - changed >= PATIENCE:
            return found


def main():
    api = Api()
    api("POST", "/api/v1/namespaces", {"metadata": {"name": "same"}})
    while api.send("GET", f"{NAMESPACE}/serviceaccounts/default")[0] != 200:
        time.sleep(0.1)
    for name, spec in yaml.safe_load((HERE / "pods.yaml").read_text()).items():
        for node in NODES:
            api("POST", f"{NAMESPACE}/pods", {"metadata": {"name": f"{name}-{node}"}, "spec": complete(spec, node)})
    time.sleep(10)  # The deadline in pods.yaml passes meanwhile.
    found = final_differences(api)
    api("DELETE", NAMESPACE)
    print("\n".join(found) or "no difference")


if __name__ == "__main__":
    main()
