#!/usr/bin/env python3
"""What controller-runtime's envtest does with KUBEBUILDER_ASSETS, with a folder made by `trireme envtest`. Prints how long the
start took."""

import json
import os
import pathlib
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

from harness.processes import free_port, last_lines, wait_until

SKIPPED = 77
TIMEOUT = 60.0
KEYS = """
openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=ca -days 1
openssl genrsa -out sa.key 2048
openssl rsa -in sa.key -pubout -out sa.pub
openssl req -newkey rsa:2048 -nodes -keyout admin.key -out admin.csr -subj /O=system:masters/CN=admin
openssl x509 -req -in admin.csr -CA ca.crt -CAkey ca.key -CAcreateserial -out admin.crt -days 1
openssl req -newkey rsa:2048 -nodes -keyout apiserver.key -out apiserver.csr -subj /CN=localhost
echo subjectAltName=IP:127.0.0.1 >names
openssl x509 -req -in apiserver.csr -CA ca.crt -CAkey ca.key -extfile names -out apiserver.crt -days 7
"""


def wait_for(url, process, context=None):
    end = time.monotonic() + TIMEOUT
    while time.monotonic() < end and process.poll() is None:
        try:
            return urllib.request.urlopen(url, timeout=1, context=context).read().decode()
        except OSError:
            time.sleep(0.005)
    raise RuntimeError(f"{url} does not answer")


def start(programs, folder, name, *words):
    with open(folder / f"{name}.log", "wb") as log:
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", programs / name, *words], cwd=folder, stdout=log, stderr=log)


def check_garbage_collection(base, context):
    def send(method, path, body=None):
        request = urllib.request.Request(base + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
        try:
            return json.load(urllib.request.urlopen(request, context=context))
        except urllib.error.HTTPError as error:
            assert error.code == 404, error.read()
            return None

    shop = "/api/v1/namespaces/shop"
    send("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
    uid = send("POST", f"{shop}/configmaps", {"metadata": {"name": "owner"}})["metadata"]["uid"]
    owners = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid}]
    assert send("POST", f"{shop}/secrets", {"metadata": {"name": "owned", "ownerReferences": owners}})
    assert send("POST", f"{shop}/persistentvolumeclaims",
                {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    send("DELETE", f"{shop}/configmaps/owner")
    assert wait_until(lambda: not send("GET", f"{shop}/secrets/owned"), TIMEOUT)
    send("DELETE", shop)
    assert wait_until(lambda: not send("GET", shop), TIMEOUT)
    return send


def check_fake_nodes(base, context):
    send = check_garbage_collection(base, context)
    pods = "/api/v1/namespaces/default/pods"
    send("POST", pods, {"metadata": {"name": "web"}, "spec": {"containers": [{"name": "web", "image": "nginx"}]}})
    assert wait_until(lambda: send("GET", f"{pods}/web")["status"]["phase"] == "Running", TIMEOUT)


def run(trireme, folder, flags=(), check=None):
    programs = folder / "programs"
    named = subprocess.run([trireme, "envtest", programs, *flags], capture_output=True, text=True, check=True).stdout
    assert named.strip() == f"export KUBEBUILDER_ASSETS={programs}", named
    subprocess.run(["sh", "-ec", KEYS], cwd=folder, check=True, capture_output=True)
    context = ssl.create_default_context(cafile=folder / "ca.crt")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # envtest's certificates have no more extensions than these
    context.load_cert_chain(folder / "admin.crt", folder / "admin.key")
    etcd_url, port = f"http://127.0.0.1:{free_port()}", free_port()
    began = time.monotonic()
    etcd = start(programs, folder, "etcd", "--listen-peer-urls=http://localhost:0", "--unsafe-no-fsync=true", f"--data-dir={folder}/etcd",
                 f"--advertise-client-urls={etcd_url}", f"--listen-client-urls={etcd_url}")
    try:
        wait_for(f"{etcd_url}/health", etcd)
        server = start(programs, folder, "kube-apiserver", f"--etcd-servers={etcd_url}", f"--cert-dir={folder}", "--authorization-mode=RBAC",
                       "--bind-address=127.0.0.1", f"--secure-port={port}", "--service-cluster-ip-range=10.0.0.0/24", "--allow-privileged=true",
                       "--disable-admission-plugins=ServiceAccount", "--client-ca-file=ca.crt", "--service-account-issuer=https://127.0.0.1/",
                       "--service-account-key-file=sa.pub", "--service-account-signing-key-file=sa.key")
        try:
            assert wait_for(f"https://127.0.0.1:{port}/readyz", server, context) == "ok"
            print(f"ready after {1000 * (time.monotonic() - began):.0f} ms")
            assert '"name":"default"' in wait_for(f"https://127.0.0.1:{port}/api/v1/namespaces/default", server, context).replace(" ", "")
            if check:
                check(f"https://127.0.0.1:{port}", context)
        except (RuntimeError, AssertionError):
            print(last_lines(folder / "kube-apiserver.log"))
            raise
        finally:
            server.terminate()
            assert server.wait(TIMEOUT) == 0
    finally:
        etcd.terminate()
        assert etcd.wait(TIMEOUT) == 0


if __name__ == "__main__":
    if not any(os.access(f"{each}/openssl", os.X_OK) for each in os.environ["PATH"].split(":")):
        print("skipped: needs openssl")
        sys.exit(SKIPPED)
    with tempfile.TemporaryDirectory(prefix="envtest-") as made:
        run(sys.argv[1], pathlib.Path(made), ["--collect-garbage"], check_garbage_collection)
        run(sys.argv[1], pathlib.Path(made), ["--fake-nodes=3"], check_fake_nodes)
        run(sys.argv[1], pathlib.Path(made))
