"""A node without containers: the pods that are bound to it become Running by their status, and end when they are deleted.
A container with the command `[exit, "1"]` ends at once with this code."""

import contextlib
import datetime
import http.client
import threading
import time

from .case import PATCHES

INTERVAL = 0.1
HEARTBEAT = 5.0  # seconds
NAME = "node-1"


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def node():
    """As a kubelet registers itself; valid for the minute that a controller waits for the next sign of life."""
    amounts = {"cpu": "8", "memory": "16Gi", "pods": "110"}
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "lastHeartbeatTime": now(), "lastTransitionTime": now()}
    return {"metadata": {"name": NAME, "labels": {"kubernetes.io/hostname": NAME, "kubernetes.io/os": "linux"}},
            "status": {"capacity": amounts, "allocatable": amounts, "conditions": [ready], "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}}


class HollowNode:
    def __init__(self, cluster):
        self._cluster = cluster
        self._stop = threading.Event()
        self._addresses = {}
        self._last_beat = time.monotonic()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._cluster.request("POST", "/api/v1/nodes", node())
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._thread.join()

    def _run(self):
        while not self._stop.wait(INTERVAL):
            with contextlib.suppress(http.client.HTTPException, OSError):
                if time.monotonic() > self._last_beat + HEARTBEAT:
                    self._last_beat = time.monotonic()
                    self._cluster.request("PATCH", f"/api/v1/nodes/{NAME}/status", {"status": {"conditions": node()["status"]["conditions"]}},
                                          {"Content-Type": PATCHES["strategic"]})
                for pod in self._cluster.request("GET", f"/api/v1/pods?fieldSelector=spec.nodeName%3D{NAME}").body["items"]:
                    self._serve(pod)

    def _serve(self, pod):
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"
        if "deletionTimestamp" in pod["metadata"]:
            self._cluster.request("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})
        elif pod["status"].get("phase") == "Pending":
            uid = pod["metadata"]["uid"]
            # Each case has a namespace, and its addresses must not depend on how many short-lived pods another case had.
            taken = self._addresses.setdefault(pod["metadata"]["namespace"], {})
            address = taken.setdefault(uid, f"192.0.2.{len(taken) % 250 + 1}")
            codes = [int(container["command"][1]) for container in pod["spec"]["containers"] if container.get("command", [""])[0] == "exit"]
            phase = "Running" if not codes else "Failed" if any(codes) else "Succeeded"
            state = {"running": {"startedAt": now()}} if not codes else {"terminated": {"exitCode": max(codes), "startedAt": now(), "finishedAt": now()}}
            ready = "False" if codes else "True"
            self._cluster.request("PATCH", f"{path}/status", {"metadata": {"uid": uid}, "status": {
                "phase": phase, "podIP": address, "podIPs": [{"ip": address}], "hostIP": "127.0.0.1", "startTime": now(),
                "conditions": [{"type": "Initialized", "status": "True", "lastTransitionTime": now()},
                               *({"type": each, "status": ready, "lastTransitionTime": now()} for each in ("ContainersReady", "Ready"))],
                "containerStatuses": [{"name": container["name"], "image": "x", "imageID": "x", "ready": not codes, "restartCount": 0, "state": state}
                                      for container in pod["spec"]["containers"]]}}, {"Content-Type": PATCHES["strategic"]})
