#!/usr/bin/env python3
"""Churns pods on one node, kills Trireme and containerd meanwhile, and compares the machine with how it was before.

    node_soak.py --trireme PATH --images DIR [--pods 500] [--seed N] [--no-kills]

Ten pods at a time are created and deleted. Each kill comes after a random pause, so over many rounds it meets pods in every
phase. Without kills the same process serves all pods, and its descriptors and memory are compared, too.
"""

import argparse
import json
import os
import random
import time

from harness import machines, nodes
from harness.processes import SKIPPED, conclude, storm_seed, wait_until

AT_ONCE = 10
PATIENCE = 120  # seconds; housekeeping comes once a minute
SLEEPS = {"name": "main", "image": "busybox", "command": ["sh", "-c", "trap exit TERM; sleep 1000 & wait"]}
# What each kind of pod has besides, and the phase that it must reach.
KINDS = [
    ({"containers": [SLEEPS]}, "Running"),
    ({"containers": [{**SLEEPS, "command": ["true"]}], "restartPolicy": "Never"}, "Succeeded"),
    ({"containers": [SLEEPS], "initContainers": [{**SLEEPS, "name": "first", "command": ["true"]}]}, "Running"),
    ({"containers": [{**SLEEPS, "volumeMounts": [{"name": "v", "mountPath": "/v", "subPath": "part"}],
                      "resources": {"limits": {"cpu": "100m", "memory": "20Mi"}}}],
      "volumes": [{"name": "v", "emptyDir": {"medium": "Memory"}}]}, "Running"),
    ({"containers": [{**SLEEPS, "readinessProbe": {"exec": {"command": ["true"]}, "periodSeconds": 1}}]}, "Running"),
]


class Soak:
    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.node = cluster.nodes["node-2"]  # joined, so that its process has no API server
        self.random = random.Random(seed)
        self.created = 0
        self.killed_containerd = False

    def kubectl(self, *words, **options):
        done = self.cluster.run(["kubectl", *words], capture_output=True, text=True, **options)
        if done.returncode != 0:
            raise RuntimeError(f"kubectl {words}: {done.stderr}")
        return done.stdout

    def pods(self):
        return {pod["metadata"]["name"]: pod["status"] for pod in json.loads(self.kubectl("get", "pods", "-o", "json"))["items"]}

    def kill_something(self, longest_pause):
        time.sleep(self.random.uniform(0, longest_pause))
        if self.random.random() < 0.5:
            self.node.kill()
            self.node.start()
        else:
            self.killed_containerd = True
            self.node.machine.shell("pkill -KILL -x containerd", check=False)

    def round(self, kills):
        wanted, items = {}, []
        for _ in range(AT_ONCE):
            self.created += 1
            spec, wanted[f"pod-{self.created}"] = KINDS[self.created % len(KINDS)]
            items.append({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"pod-{self.created}"},
                          "spec": {**spec, "nodeName": self.node.name}})
        self.kubectl("create", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        if kills:
            self.kill_something(3)
            # A container that is not to be restarted fails if containerd dies while starting it.
            wanted = {name: "Succeeded Failed" if phase == "Succeeded" else phase for name, phase in wanted.items()}

        def late():
            return {name: status for name, status in self.pods().items() if status["phase"] not in wanted[name].split()}

        if not wait_until(lambda: not late(), PATIENCE, 0.3):
            raise AssertionError(f"pods do not reach their phase: {json.dumps(late(), indent=1)}")
        self.kubectl("delete", "pods", "--all", "--wait=false")
        if kills:
            self.kill_something(0.5)
        if not wait_until(lambda: not self.pods(), PATIENCE, 0.3):
            raise AssertionError(f"pods are not deleted: {json.dumps(self.pods(), indent=1)}")

    def left_behind(self, before):
        lines = self.picture() - before
        if self.killed_containerd:
            # A containerd that dies while it creates a sandbox forgets the empty namespace and the idle shim.
            lines = {line for line in lines if not line.startswith(("cni-", "process containerd-shim"))}
        return sorted(lines)

    def picture(self):
        """What pods may leave behind, a line each."""
        data = self.node.data_dir
        listed = self.node.machine.shell(f"""
            ps -e -o stat=,comm= | awk '$1 !~ /Z/ {{print "process", $2}}'
            cut -d' ' -f5 /proc/self/mountinfo | grep {data}/ | grep -v '/kubelet$'; ls /run/netns
            find {data}/kubelet/pods {data}/logs/* -mindepth 1 -maxdepth 1; find {data}/cni -name '10.*'
            ctr --address {data}/containerd/containerd.sock -n k8s.io containers ls -q""", check=False).stdout
        groups = [path for top in nodes.leftover_groups(data) for path, _, _ in os.walk(top) if "/pod" in path]
        links = [line for line in machines.picture(self.node.machine).splitlines() if "veth" in line]
        return {*listed.splitlines(), *groups, *links}

    def weight(self):
        """Open descriptors, and anonymous megabytes."""
        text = self.node.machine.shell(f"cd /proc/$(cat {self.node.data_dir}/lock); ls fd | wc -l; grep RssAnon status").stdout.split()
        return int(text[0]), int(text[2]) / 1024


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--images", required=True)
    parser.add_argument("--pods", type=int, default=500)
    parser.add_argument("--seed", type=int, default=storm_seed(), help="default: TRIREME_SEED, or a new one")
    parser.add_argument("--no-kills", action="store_true")
    options = parser.parse_args()
    if reason := nodes.why_no_nodes(options.images):
        print(f"skipped: {reason}")
        return SKIPPED
    print(f"--seed {options.seed}", flush=True)
    with nodes.Cluster(options.trireme, options.images, count=2) as cluster:
        soak = Soak(cluster, options.seed)
        before = soak.picture()
        soak.round(kills=False)
        first = soak.weight()
        while soak.created < options.pods:
            soak.round(kills=not options.no_kills)
            if options.no_kills and soak.created % 500 == 0:
                print(f"{soak.created} pods: {soak.weight()[1]:.1f} MB", flush=True)
        if not wait_until(lambda: not soak.left_behind(before), PATIENCE, 1):
            raise AssertionError("left behind:\n" + "\n".join(soak.left_behind(before)))
        print(f"{soak.created} pods have left nothing behind")
        if options.no_kills:
            time.sleep(15)  # Idle threads end after ten seconds, and return memory.
            last = soak.weight()
            print(f"descriptors: {first[0]} after the first round, {last[0]} after the last; megabytes: {first[1]:.1f}, {last[1]:.1f}")
            # The number of idle connections to the API server varies by a few. A leak adds at least one for each pod.
            return int(last[0] - first[0] >= AT_ONCE)
    return 0


if __name__ == "__main__":
    conclude(main)
