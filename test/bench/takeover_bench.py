#!/usr/bin/env python3
"""Measures how long the API is away while Trireme takes over a cluster of kubeadm's.

    takeover_bench.py --trireme PATH [--objects 10000]

The objects are ConfigMaps, encrypted Secrets and Deployments without replicas, in equal parts. A client reads a Secret every 20 ms.
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import socket
import subprocess
import time

from harness.differential.clusters import upstream_programs
from harness.processes import START_TIMEOUT, wait_until
from harness.takeover import kubeadm_cluster
from harness.takeover.testbed import Testbed, check
from harness.takeover.workloads import deployment, named


def ask(proxy, method, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(str(proxy))
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        return connection.getresponse().status


def create(proxy, number):
    name, data = f"object-{number}", {"text": "x" * 1000}
    idle = deployment(name, "default")
    idle["spec"] |= {"replicas": 0, "paused": True}
    group, body = [("api/v1", named("v1", "Secret", name, stringData=data)), ("api/v1", named("v1", "ConfigMap", name, data=data)), ("apis/apps/v1", idle)][number % 3]
    check(ask(proxy, "POST", f"/{group}/namespaces/default/{body['kind'].lower()}s", body) == 201, f"cannot create {name}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--objects", type=int, default=10_000)
    options = parser.parse_args()
    programs, why_not = upstream_programs()
    check(programs, why_not)
    with Testbed(options.trireme, programs, 1) as bed, concurrent.futures.ThreadPoolExecutor(8) as pool:
        kubeadm_cluster.create(bed)
        proxy = bed.folder / "proxy"
        with subprocess.Popen(bed.outside("kubectl", "proxy", f"--unix-socket={proxy}"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                wait_until(proxy.exists, START_TIMEOUT)
                list(pool.map(lambda number: create(proxy, number), range(options.objects)))
                answered = [time.monotonic()]
                takeover = pool.submit(bed.hosts[0].run, "trireme takeover")
                while not takeover.done():
                    if ask(proxy, "GET", "/api/v1/namespaces/default/secrets/object-0") == 200:
                        answered.append(time.monotonic())
                    time.sleep(0.02)
            finally:
                process.kill()
        answered.append(time.monotonic())
        print(takeover.result().stdout)
        check(bed.kubectl("get", "secrets,configmaps,deployments", "-o", "name").count("/object-") == options.objects, "objects are missing")
        print(f"{options.objects} objects: the command took {answered[-1] - answered[0]:.1f} s, "
              f"and the API was away for {max(later - earlier for earlier, later in itertools.pairwise(answered)):.1f} s")


if __name__ == "__main__":
    main()
