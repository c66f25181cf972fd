#!/usr/bin/env python3
"""Measures a whole cluster of Trireme, then one of kubeadm with its CoreDNS and kube-proxy, on machines that run systemd.

    whole_cluster_bench.py --trireme PATH [--servers 1]

Every machine is a server that runs pods, and both clusters use the host's containerd and etcd. The figures cover all processes
but systemd and the pods' own programs. Memory is proportional (PSS), and machines share the pages of their programs.
"""

import argparse
import contextlib
import pathlib
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from harness import kubeconfigs
from harness.differential.clusters import upstream_programs
from harness.takeover import kubeadm_cluster
from harness.takeover.testbed import Testbed, check, expect
from harness.takeover.workloads import deployment

PODS = 110
MAX_PODS = 130  # kubeadm's own pods count, too.
SETTLING_SECONDS = 35  # Shims return free memory every 30 s.
IDLE_SECONDS = 60
UNCOUNTED = ("systemd", "httpd")


class Usage(NamedTuple):
    megabytes: float
    cpu_seconds: float
    written_bytes: int


def usage(bed: Testbed) -> Usage:
    kilobytes = ticks = written = 0
    for process in (each for host in bed.hosts for each in host.path("/proc").glob("[0-9]*")):
        with contextlib.suppress(OSError):  # The process has ended.
            name, _, stat = (process / "stat").read_text().partition("(")[2].rpartition(")")
            if name not in UNCOUNTED:
                ticks += sum(map(int, stat.split()[11:15]))  # with those of its ended children
                kilobytes += number_in(process / "smaps_rollup", "Pss:")
                written += number_in(process / "io", "write_bytes:")
    return Usage(kilobytes / 1024, ticks / 100, written)


def number_in(file: pathlib.Path, label: str) -> int:
    return sum(int(line.split()[1]) for line in file.read_text().splitlines() if line.startswith(label))


def at_rest(bed: Testbed, state: str) -> dict[str, str]:
    time.sleep(SETTLING_SECONDS)
    before = usage(bed)
    time.sleep(IDLE_SECONDS)
    after = usage(bed)
    return {f"memory, {state}": f"{after.megabytes:,.0f} MB",
            f"share of a core, {state}": f"{(after.cpu_seconds - before.cpu_seconds) / IDLE_SECONDS * 100:.1f} %",
            f"written a day, {state}": f"{(after.written_bytes - before.written_bytes) * 86400 / IDLE_SECONDS / 1e6:,.0f} MB"}


def run_pods(bed: Testbed, count: int) -> None:
    web = deployment("web", "default", ["httpd", "-f", "-h", "/etc"])
    probe = {"httpGet": {"path": "/hostname", "port": 80}}
    pod = web["spec"]["template"]["spec"]
    pod["containers"][0] |= {"image": "busybox:latest", "imagePullPolicy": "IfNotPresent", "readinessProbe": probe, "livenessProbe": probe}
    pod |= {"terminationGracePeriodSeconds": 0, "tolerations": [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]}
    web["spec"]["replicas"] = count
    bed.apply([web])
    bed.kubectl("wait", "deployment/web", f"--for=jsonpath={{.status.readyReplicas}}={count}", "--timeout=600s")


@contextlib.contextmanager
def timed(figures: dict[str, str], name: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    figures[name] = f"{time.monotonic() - began:.0f} s"


def measure(bed: Testbed, start: Callable[[], None]) -> dict[str, str]:
    figures: dict[str, str] = {}
    with timed(figures, "from the first command to a ready pod"):
        start()
        run_pods(bed, 1)
    expect(lambda: bed.kubectl("wait", "nodes", "--all", "--for=condition=Ready").count("met"), len(bed.hosts))
    figures |= at_rest(bed, "one pod")
    with timed(figures, f"{PODS} pods with probes are ready"):
        run_pods(bed, PODS)
    return figures | at_rest(bed, f"{PODS} pods")


def start_trireme(bed: Testbed) -> None:
    first, *others = bed.hosts
    flags = f"--max-pods={MAX_PODS} --registry-mirror=docker.io=http://127.0.0.1:5000"
    first.run(f"trireme install {flags} {'--etcd' if others else ''}")
    kubeconfigs.publish(first.output("trireme kubeconfig"), bed.kubeconfig)
    for host in others:
        words = first.output("trireme token create --print-join-command --control-plane").removeprefix("trireme ")
        host.run(f"trireme install {words} {flags}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--servers", type=int, default=1)
    options = parser.parse_args()
    programs, why_not = upstream_programs()
    check(programs, why_not)
    with Testbed(options.trireme, programs, options.servers) as bed:
        ours = measure(bed, lambda: start_trireme(bed))
    with Testbed(options.trireme, programs, options.servers) as bed:
        release = kubeadm_cluster.prepare_all(bed, options.servers, max_pods=MAX_PODS)
        theirs = measure(bed, lambda: kubeadm_cluster.start(bed, release, options.servers))
    print(f"| Servers: {options.servers} | Trireme | kubeadm {release} |\n|---|---|---|")
    for name, figure in ours.items():
        print(f"| {name} | {figure} | {theirs[name]} |")


if __name__ == "__main__":
    main()
