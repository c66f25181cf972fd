#!/usr/bin/env python3
"""Measures the ingress with 1,000 Ingresses beside a plain nginx with one server and Debian's proxy_params. Needs wrk, which repeats no request.

    with_cluster.py --trireme PATH --node --isolated --images DIR --server-flag=--ingress --needs=wrk ingress_bench.py
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

from harness.api import Api
from harness.processes import wait_until

ADDRESS = "192.0.2.1"
PLAIN_PORT = 8080
BACKEND = "server { listen 9001; listen 9002; keepalive_requests 1000000; return 200 hello; }"
PLAIN = f"""upstream web {{ server {ADDRESS}:9001; keepalive 32; }}
server {{ listen {PLAIN_PORT}; include /etc/nginx/proxy_params;
proxy_http_version 1.1; proxy_set_header Connection ""; location / {{ proxy_pass http://web; }} }}"""


def collection(item: dict[str, Any]) -> str:
    plural = "ingresses" if item["kind"] == "Ingress" else f"{item['kind'].lower()}s"
    return f"/{'apis' if '/' in item['apiVersion'] else 'api'}/{item['apiVersion']}/namespaces/default/{plural}"


def endpoints(name: str, port: int) -> dict[str, Any]:
    return {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "ports": [{"port": port}],
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}}, "endpoints": [{"addresses": [ADDRESS]}]}


def ingress(name: str, path: str = "/") -> dict[str, Any]:
    route = {"path": path, "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 80}}}}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": {"name": name, "annotations": {"nginx.ingress.kubernetes.io/proxy-body-size": "8m"}},
            "spec": {"ingressClassName": "trireme", "rules": [{"host": f"{name}.test", "http": {"paths": [route]}}]}}


def service(name: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {"ports": [{"port": 80}]}}


@contextlib.contextmanager
def nginx(http: str, workers: int) -> Iterator[None]:
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "conf").write_text(
            f"daemon off; pid pid; error_log log; worker_processes {workers}; events {{}} http {{ access_log off; {http} }}")
        with subprocess.Popen(["/usr/sbin/nginx", "-p", folder, "-c", "conf"]) as process:
            try:
                yield
            finally:
                process.terminate()


@contextlib.contextmanager
def changes(api: Api, interval: float) -> Iterator[None]:
    """Changes the endpoint of the measured service and the path of another Ingress, in turn."""
    done = threading.Event()

    def change() -> None:
        for number in itertools.count():
            changed = ingress("app-1", f"/v{number}") if number % 2 else endpoints("app-0", 9002 - number // 2 % 2)
            api("PUT", f"{collection(changed)}/{changed['metadata']['name']}", changed)
            if done.wait(interval):
                return

    thread = threading.Thread(target=change)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def load(port: int, seconds: int) -> tuple[int, int]:
    """The requests that were answered with 200, and those that were not."""
    report = subprocess.run(["wrk", "-t1", "-c32", f"-d{seconds}", "-H", "Host: app-0.test", f"http://{ADDRESS}:{port}/"],
                            check=True, capture_output=True, text=True).stdout
    failures = re.findall(r"(?:connect|read|write|timeout|responses:) (\d+)", report)
    return int(re.findall(r"(\d+) requests in", report)[0]), sum(map(int, failures))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ingresses", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--interval", type=float, default=1, help="seconds between two changes")
    options = parser.parse_args()
    names = [f"app-{number}" for number in reversed(range(options.ingresses))]
    api = Api()
    with nginx(BACKEND, 1), nginx(PLAIN, 2):
        for item in (each for name in names for each in (service(name), endpoints(name, 9001), ingress(name))):
            api("POST", collection(item), item)
        config = pathlib.Path(os.environ["TRIREME_DATA_DIR"], "ingress/nginx.conf")
        if not wait_until(lambda: "app-0.test" in config.read_text() and load(80, 1)[1] == 0, 60):
            raise SystemExit("the Ingresses are not served")
        runs: dict[str, list[tuple[int, int]]] = {"plain nginx": [], "ingress": [], "ingress under change": []}
        for _ in range(options.rounds):
            runs["plain nginx"].append(load(PLAIN_PORT, options.seconds))
            runs["ingress"].append(load(80, options.seconds))
            with changes(api, options.interval):
                runs["ingress under change"].append(load(80, options.seconds))
    rates = {name: statistics.median(answered for answered, _ in results) / options.seconds for name, results in runs.items()}
    for name, results in runs.items():
        answered, lost = map(sum, zip(*results, strict=True))
        print(f"{name:22} {rates[name]:7.0f} requests/s  {rates[name] / rates['plain nginx']:4.0%}  lost {lost} of {answered + lost}")


if __name__ == "__main__":
    main()
