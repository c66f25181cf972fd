#!/usr/bin/env python3
"""Measures all that a cluster of one machine needs with 20 pods: Trireme, containerd and its shims.

    whole_node_bench.py --trireme PATH --images DIR [--crun]

Memory is proportional (PSS), so that a page which processes share counts once. Go's settings in the environment, such as
GOGC, reach containerd and the shims.
"""

import argparse
import os
import sys
import time

from harness import nodes
from harness.api import Api
from harness.machines import Machine
from harness.processes import SKIPPED
from kubelet_bench import Pods

PODS = 20
PROGRAMS = ("trireme", "containerd", "containerd-shim", "pause")
SETTLING_SECONDS = 35  # Shims return free memory every 30 s.


def proportional_megabytes(machine: Machine, program: str) -> float:
    text = machine.shell(f"for pid in $(pgrep -x {program}); do grep '^Pss:' /proc/$pid/smaps_rollup; done").stdout
    return sum(int(line.split()[1]) for line in text.splitlines()) / 1024


def measure(machine: Machine, handler: str) -> None:
    Api()("POST", "/apis/node.k8s.io/v1/runtimeclasses", {"metadata": {"name": handler}, "handler": handler})
    pods = Pods(machine.name, {"runtimeClassName": handler})
    pods.start(1)  # pulls the images
    seconds = pods.start(PODS - 1)
    time.sleep(SETTLING_SECONDS)
    sizes = [proportional_megabytes(machine, program) for program in PROGRAMS]
    print(f"| Runtime | {' | '.join(PROGRAMS)} | Together | {PODS - 1} pods start in |\n{'|---' * (len(PROGRAMS) + 3)}|")
    print(f"| {handler} | {' | '.join(f'{size:.0f} MB' for size in [*sizes, sum(sizes)])} | {seconds:.1f} s |")


def main() -> int:
    if "--inside" in sys.argv:
        _, members = nodes.attach(os.environ[nodes.STATE])
        measure(members["node-1"].machine, sys.argv[-1])
        return 0
    parser = argparse.ArgumentParser()
    for name in ("--trireme", "--images"):
        parser.add_argument(name, required=True, type=os.path.abspath)
    parser.add_argument("--crun", action="store_true")
    options = parser.parse_args()
    if reason := nodes.why_no_nodes(options.images):
        print(f"skipped: {reason}")
        return SKIPPED
    with nodes.Cluster(options.trireme, options.images, count=1) as cluster:
        return int(cluster.run([sys.executable, __file__, "--inside", "crun" if options.crun else "runc"]).returncode)


if __name__ == "__main__":
    sys.exit(main())
