#!/usr/bin/env python3
"""Measures a joined node beside upstream's kubelet: the same pods on one, then on the other, each with a containerd of its own.

    kubelet_bench.py --trireme PATH --images DIR --kubelet PATH

Trireme's process also holds proxy, overlay, DNS and policies; upstream's kubelet makes no control groups for pods. The kube-proxy
that lies beside it is measured last, on its own.
Times end when a watch of the API server shows the change.
"""

import argparse
import json
import os
import pathlib
import queue
import statistics
import sys
import threading
import time

from harness import nodes
from harness.api import Api
from harness.processes import SKIPPED, wait_until

START_KUBELET = pathlib.Path(__file__).resolve().parent.parent / "differential/kubelet/start.sh"
PODS = "/api/v1/namespaces/default/pods"
IDLE_SECONDS = 30


class Pods:
    """Creates pods on one node, and follows them."""

    def __init__(self, node, spec=None):
        self.node = node
        self.spec = spec or {}
        self.count = 0
        self.changes = queue.Queue()
        watch = Api().connection
        watch.request("GET", f"{PODS}?watch=true&fieldSelector=spec.nodeName={node}")
        watch.sock.settimeout(None)
        threading.Thread(target=self._follow, args=[watch.getresponse()], daemon=True).start()

    def _follow(self, response):
        try:
            for line in response:
                self.changes.put(json.loads(line)["object"])
        except OSError:
            pass  # the server has ended

    def seconds_until(self, names, holds, began):
        while names:
            pod = self.changes.get(timeout=300)
            if holds(pod["status"]):
                names.discard(pod["metadata"]["name"])
        return time.monotonic() - began

    def start(self, count):
        """Seconds until all of `count` more pods run. Each sleeps for a number of seconds of its own, by which it is found."""
        began, names = time.monotonic(), set()
        for _ in range(count):
            self.count += 1
            names.add(name := f"{self.node}-{self.count}")
            Api()("POST", PODS, {"metadata": {"name": name}, "spec": {
                **self.spec, "nodeName": self.node, "terminationGracePeriodSeconds": 1,
                "containers": [{"name": "main", "image": "busybox:latest", "imagePullPolicy": "IfNotPresent",
                                "command": ["sleep", str(90000 + self.count)]}]}})
        return self.seconds_until(names, lambda status: status["phase"] == "Running", began)

    def kill(self, machine, number):
        """Seconds until the status tells that the container has ended."""
        machine.shell(f"pkill -KILL -fx 'sleep {90000 + number}'")
        ended = lambda status: any("terminated" in {**each["state"], **each["lastState"]} for each in status["containerStatuses"])  # noqa: E731
        return self.seconds_until({f"{self.node}-{number}"}, lambda status: "containerStatuses" in status and ended(status), time.monotonic())

    def delete(self):
        Api()("DELETE", PODS)
        wait_until(lambda: not json.loads(Api()("GET", PODS))["items"], 600, 1)


def idle(machine, pid):
    """Resident megabytes, the anonymous ones among them, and percent of a core."""
    def read():
        fields = machine.shell(f"cat /proc/{pid}/stat").stdout.split()
        return int(fields[23]) * os.sysconf("SC_PAGE_SIZE") / 2**20, (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    time.sleep(15)
    before = read()[1]
    time.sleep(IDLE_SECONDS)
    megabytes, after = read()
    anonymous = int(machine.shell(f"grep RssAnon /proc/{pid}/status").stdout.split()[1]) / 1024
    return f"{megabytes:.0f} MB, {anonymous:.0f} MB anonymous, {(after - before) / IDLE_SECONDS * 100:.2f} % of a core"


def pid_of(machine, program):
    return int(machine.shell(f"pgrep -x {program}").stdout)


def measure(machine, program, pid):
    def tell(what, figure):
        print(f"{program:8} {what:32} {figure}", flush=True)

    pods = Pods(machine.name)
    tell("0 pods", idle(machine, pid))
    pods.start(1)  # pulls the images
    tell("one pod to Running, median of 9", f"{statistics.median(pods.start(1) for _ in range(9)):.2f} s")
    tell("a dead container, median of 9", f"{statistics.median(pods.kill(machine, number) for number in range(2, 11)):.2f} s")
    pods.delete()
    tell("50 pods at once to Running", f"{pods.start(50):.1f} s")
    tell("50 pods", idle(machine, pid))
    for _ in range(3):
        pods.start(50)
    tell("200 pods", idle(machine, pid))
    pods.delete()


def main():
    if "--inside" in sys.argv:
        _, members = nodes.attach(os.environ[nodes.STATE])
        ours, theirs = members["node-2"], members["node-3"].machine
        # The machine's first process and the DNS fallback are named trireme, too.
        measure(ours.machine, "trireme", int((ours.data_dir / "lock").read_text()))
        measure(theirs, "kubelet", pid_of(theirs, "kubelet"))
        print(f"{'kube-proxy':41} {idle(theirs, pid_of(theirs, 'kube-proxy'))}")
        return 0
    parser = argparse.ArgumentParser()
    for name in ("--trireme", "--images", "--kubelet"):
        parser.add_argument(name, required=True, type=os.path.abspath)
    options = parser.parse_args()
    if reason := nodes.why_no_nodes(options.images):
        print(f"skipped: {reason}")
        return SKIPPED
    with nodes.Cluster(options.trireme, options.images, node_flags=["--max-pods=250"], joined=2) as cluster:
        machine, words = cluster.nodes["node-3"].machine, cluster.join_words()
        folder = machine.folder / "upstream"
        folder.mkdir()
        (folder / "ca.crt").write_bytes((cluster.server.data_dir / "pki/ca.crt").read_bytes())
        machine.spawn([START_KUBELET, options.kubelet, folder, words[1], words[words.index("--token") + 1], machine.address], folder / "start.log")
        wait_until(lambda: cluster.run(["kubectl", "wait", "--for=condition=Ready", "node/node-3"], capture_output=True).returncode == 0, 60, 1)
        machine.spawn([pathlib.Path(options.kubelet).with_name("kube-proxy"), f"--kubeconfig={cluster.folder / 'kubeconfig'}", "--proxy-mode=nftables",
                       "--conntrack-max-per-core=0", "--oom-score-adj=0"], folder / "kube-proxy.log")
        code = cluster.run([sys.executable, __file__, "--inside"]).returncode
    for group in nodes.folders_of_group("k8s.io"):  # containerd's own, when the kubelet names none
        nodes.remove_group(group)
    return code


if __name__ == "__main__":
    sys.exit(main())
