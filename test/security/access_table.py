#!/usr/bin/env python3
"""Checks the table "Who may do what" of docs/security.md against a running `trireme server --etcd`, on its machine.

    access_table.py DATA_DIR

Every cell is tried. A listener, a route that upstream does not have, or a role of Trireme's own fails without a row.
"""

import base64
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import time

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/security.md"
UPSTREAM_PATHS = re.compile(r"/(api|api/v1|apis(/.*)?|(healthz|livez|readyz|metrics|openapi)(/.*)?|version"
                            r"|\.well-known/openid-configuration|openid/v1/jwks)")
OWN_ROLES = re.compile(r".*trireme.*|kubeadm:.*|system:aggregated-metrics-reader")
PLAIN_PORTS = {"10249", "10256", "9153"}
TEST_REGISTRY = 5000
RBAC = "/apis/rbac.authorization.k8s.io/v1"


class Caller:
    def __init__(self, data, certificate=None, token=None):
        self.context = ssl.create_default_context(cafile=data / "pki/ca.crt")
        self.context.load_verify_locations(data / "pki/etcd/ca.crt")
        if certificate:
            self.context.load_cert_chain(certificate)
        self.headers = {"Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {})}

    def send(self, host, port, method, path, body=None):
        """The status and the body. A refused TLS handshake counts as 401."""
        connection = (http.client.HTTPConnection(host, int(port), timeout=30) if port in PLAIN_PORTS
                      else http.client.HTTPSConnection(host, int(port), context=self.context, timeout=30))
        try:
            connection.request(method, path, None if body is None else json.dumps(body), self.headers)
            response = connection.getresponse()
            return response.status, response.read()
        except ssl.SSLCertVerificationError:
            raise
        except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
            return 401, b""
        finally:
            connection.close()

    def api(self, method, path, body=None):
        status, data = self.send("127.0.0.1", "6443", method, path, body)
        assert status < 300, (method, path, status, data)
        return json.loads(data)


def run(*words, data=None):
    return subprocess.run(words, input=data, check=True, capture_output=True).stdout


def make_callers(data, folder):
    """By the table's column names."""
    def certified(subject):
        path = folder / base64.urlsafe_b64encode(subject.encode()).decode()
        request = run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", subject,
                      "-keyout", path)
        signed = run("openssl", "x509", "-req", "-CA", data / "pki/ca.crt", "-CAkey", data / "pki/ca.key", "-set_serial", "1", data=request)
        path.write_bytes(path.read_bytes() + signed)
        return Caller(data, certificate=path)

    def token(*flags):
        return Caller(data, token=run("trireme", "token", "create", "--data-dir", data, *flags).decode().strip())

    callers = {"Anonymous": Caller(data), "User": certified("/CN=user"), "Reader": certified("/CN=reader"),
               "Namespace admin": certified("/CN=owner"), "Join token": token(),
               "Node": certified("/O=system:nodes/CN=system:node:other"), "Server token": token("--control-plane"),
               "Admin": certified("/O=system:masters/CN=admin")}
    admin = callers["Admin"]
    admin.api("POST", f"{RBAC}/clusterroles", {"metadata": {"name": "reader"}, "rules": [
        {"verbs": ["get", "list", "watch"], "apiGroups": ["*"], "resources": ["*"]}, {"verbs": ["get"], "nonResourceURLs": ["*"]}]})
    for path, user, role in (("clusterrolebindings", "reader", "reader"), ("namespaces/default/rolebindings", "owner", "admin")):
        admin.api("POST", f"{RBAC}/{path}", {"metadata": {"name": user}, "subjects": [{"kind": "User", "name": user}],
                                             "roleRef": {"kind": "ClusterRole", "name": role}})
    # The controller that aggregates the role admin may not have run yet.
    deadline = time.monotonic() + 30
    while callers["Namespace admin"].send("127.0.0.1", "6443", "GET", "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods")[0] == 403:
        assert time.monotonic() < deadline, "the role admin has no rules"
        time.sleep(0.1)
    return callers


def read_table():
    section = PAGE.read_text(encoding="utf-8").partition("## Who may do what")[2].partition("\n## ")[0]
    lines = [[cell.strip() for cell in line.strip("|").split("|")] for line in section.splitlines() if line.startswith("|")]
    return [dict(zip(lines[0], line)) for line in lines[2:]]


def listening():
    """Addresses by port, of this machine's TCP listeners."""
    found = {}
    for table, family in (("tcp", socket.AF_INET), ("tcp6", socket.AF_INET6)):
        for line in pathlib.Path("/proc/net", table).read_text(encoding="utf-8").splitlines()[1:]:
            _, local, _, state = line.split()[:4]
            address, port = local.split(":")
            packed = b"".join(bytes.fromhex(address[at:at + 8])[::-1] for at in range(0, len(address), 8))
            if state == "0A" and int(port, 16) != TEST_REGISTRY:
                found.setdefault(str(int(port, 16)), set()).add(socket.inet_ntop(family, packed))
    return found


def open_sockets():
    """The Unix sockets that a user other than root can connect to."""
    lines = [line.split() for line in pathlib.Path("/proc/net/unix").read_text(encoding="utf-8").splitlines()[1:]]
    paths = {words[7] for words in lines if len(words) > 7 and words[3] == "00010000"}
    assert any(path.endswith("containerd.sock") for path in paths), paths
    reachable = []
    os.seteuid(65534)
    try:
        for path in sorted(paths):
            with socket.socket(socket.AF_UNIX) as client:
                if client.connect_ex(path.replace("@", "\0", 1) if path.startswith("@") else path) == 0:
                    reachable.append(path)
    finally:
        os.seteuid(0)
    return reachable


def check_listeners(rows, listeners):
    for port, addresses in listeners.items():
        stream_server = int(port) >= 32768 and addresses == {"127.0.0.1"}
        described = [row["Port"] for row in rows if row["Port"].split()[0] == ("any" if stream_server else port)]
        if not described:
            yield f"the listener on port {port} of {sorted(addresses)} has no row"
        elif "loopback" in described[0] and not addresses <= {"127.0.0.1", "::1"}:
            yield f"port {port} is open on {sorted(addresses)}"
    if sum(int(port) >= 32768 for port in listeners) > 1:
        yield f"more than one listener has a random port: {sorted(listeners)}"
    for path in open_sockets():
        yield f"every local user can connect to {path}"


def check_complete(rows, admin):
    requests = " ".join(row["Request"] for row in rows if row["Port"] == "6443")
    for path in admin.api("GET", "/")["paths"]:
        if not UPSTREAM_PATHS.fullmatch(path) and not re.search(f" {re.escape(path)}[/`]", requests):
            yield f"the route {path} has no row"
    for kind in ("clusterroles", "roles"):
        for role in admin.api("GET", f"{RBAC}/{kind}")["items"]:
            name = role["metadata"]["name"]
            if OWN_ROLES.fullmatch(name) and not any(f"`{name}`" in row["Serves"] for row in rows):
                yield f"the role {name} has no row"


def check_cells(rows, callers, listeners):
    for row in rows:
        if not (request := re.fullmatch(r"`([A-Z]+) (\S+)`", row["Request"])):
            continue  # not HTTP
        port = row["Port"].split()[0]
        host = next(iter(listeners[port] - {"0.0.0.0", "::", "127.0.0.1"}), "127.0.0.1")
        host = os.environ.get("NODE_ADDRESS", host) if port == "10250" else host
        for name, caller in callers.items():
            status, _ = caller.send(host, port, request[1], request[2], None if request[1] == "GET" else {})
            if status >= 500 or (status not in (401, 403)) != (row[name] == "yes"):
                yield f"{name}: {row['Request']} on port {port} was answered {status}, but the table says \"{row[name]}\""


def main():
    rows, listeners = read_table(), listening()
    with tempfile.TemporaryDirectory() as folder:
        callers = make_callers(pathlib.Path(sys.argv[1]), pathlib.Path(folder))
    faults = [*check_listeners(rows, listeners), *check_complete(rows, callers["Admin"]), *check_cells(rows, callers, listeners)]
    print("\n".join(faults) or f"{len(rows)} rows hold for {len(callers)} callers")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
