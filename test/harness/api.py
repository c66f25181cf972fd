"""The API server of with_cluster.py, for Python programs."""

import base64
import functools
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import urllib.parse

from .processes import START_TIMEOUT, STOP_TIMEOUT, wait_until


@functools.cache
def endpoint(kubeconfig=None):
    """Host, port, and a TLS context with the user's certificate. `kubeconfig` is a text; by default that of KUBECONFIG."""
    text = kubeconfig or pathlib.Path(os.environ["KUBECONFIG"]).read_text(encoding="utf-8")
    found = {name: value.strip('"') for name, value in re.findall(r"([\w-]+): (\S+)", text)}
    server = urllib.parse.urlsplit(found["server"])
    context = ssl.create_default_context(cafile=found.get("certificate-authority"),
                                         cadata=base64.b64decode(found.get("certificate-authority-data", "")).decode() or None)
    with tempfile.NamedTemporaryFile() as pair:
        pair.write(base64.b64decode(found["client-certificate-data"]) + b"\n" + base64.b64decode(found["client-key-data"]))
        pair.flush()
        context.load_cert_chain(pair.name)
    return server.hostname, server.port, context


class Api:
    """One kept-alive connection, as the administrator or as the `user` that the administrator impersonates."""

    def __init__(self, user=None, kubeconfig=None, timeout=START_TIMEOUT):
        host, port, context = endpoint(kubeconfig)
        self.connection = http.client.HTTPSConnection(host, port, context=context, timeout=timeout)
        self.headers = {"Content-Type": "application/json", **({"Impersonate-User": user} if user else {})}

    def send(self, method, path, body=None, headers=None):
        """The status and the body of the answer. `body`: bytes, or what is to be sent as JSON."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body)
        self.connection.request(method, path, data, {**self.headers, **(headers or {})})
        response = self.connection.getresponse()
        return response.status, response.read()

    def __call__(self, method, path, body=None):
        """Ends the program when the request is refused."""
        status, data = self.send(method, path, body)
        if status >= 300:
            sys.exit(f"{method} {path}: {status} {data.decode()}")
        return data


def server_pid():
    return int((pathlib.Path(os.environ["TRIREME_DATA_DIR"]) / "lock").read_text(encoding="utf-8"))


def restart_server():
    """with_cluster.py stops the new process, too."""
    data = pathlib.Path(os.environ["TRIREME_DATA_DIR"])
    os.kill(server_pid(), signal.SIGTERM)
    subprocess.run(["flock", data / "lock", "true"], check=True, timeout=STOP_TIMEOUT)
    ready = data.parent / "ready"
    ready.unlink(missing_ok=True)
    subprocess.run(f"setsid -f {os.environ['TRIREME_COMMAND']}", shell=True, stdin=subprocess.DEVNULL, check=True)
    if not wait_until(ready.exists, START_TIMEOUT):
        sys.exit("the server does not start again")


def thread_names(pid):
    names = []
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            names.append((task / "comm").read_text(encoding="utf-8").strip())
        except OSError:
            pass  # it has just ended
    return names


def memory(pid):
    """Resident megabytes by the kernel's names: Rss, and of it Anonymous."""
    rollup = pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text(encoding="utf-8")
    return {name: int(value) / 1024 for name, value in re.findall(r"^(Rss|Anonymous):\s+(\d+)", rollup, re.M)}
