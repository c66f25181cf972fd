#!/usr/bin/env python3
"""Shows an API server each chain of certificate_shapes.py as that of a webhook, of a user and of a front proxy.

    certificates.py --trireme PATH     checks Trireme against the table
    certificates.py --upstream         checks the table against upstream's kube-apiserver
"""

import argparse
import base64
import http.client
import http.server
import json
import pathlib
import shutil
import ssl
import sys
import tempfile
import threading

from certificate_shapes import HOST, NAMESAKE, SHAPES, Shape, leaf, middle
from certificate_writer import Writer
from harness.crashes import Crashes
from harness.processes import SKIPPED, exit_on_sigterm, wait_until
from harness.differential import clusters

# The API server and etcd both have this chain, which OpenSSL's rules refuse. So the start of the server tests its gRPC client.
OWN = Shape("own", (), leaf(names=["IP:127.0.0.1"], by=middle(name="peer", by=NAMESAKE)))
SERVING = Shape("serving", (), leaf(names=["IP:127.0.0.1"]))


class Files:
    """A shape as PEM files."""

    def __init__(self, shape, name, writer):
        self.shape, self.name = shape, name
        texts = {each: each if isinstance(each, str) else writer.pem(each, name) for each in {shape.leaf, *shape.sent, *shape.trusted}}
        self.key, self.chain, self.roots = writer.key_file(shape.leaf.key), writer.folder / f"{name}.crt", writer.folder / f"{name}.ca"
        self.chain.write_text("".join(texts[each] for each in (shape.leaf, *shape.sent)))
        self.roots.write_text("".join(texts[each] for each in shape.trusted))

    def context(self, protocol):
        context = ssl.SSLContext(protocol)
        context.set_ciphers("DEFAULT:@SECLEVEL=0")  # OpenSSL would otherwise refuse to show the weak shapes.
        context.load_cert_chain(self.chain, self.key)
        return context


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": False, "status": {"message": "webhook reached"}}
        body = json.dumps(review).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


class WebhookServer(http.server.HTTPServer):
    context = None  # The certificate of the next connection.

    def get_request(self):
        connection, address = super().get_request()
        return self.context.wrap_socket(connection, server_side=True), address


def start(server, command, serving, own, table):
    client, peer = clusters.free_ports(2)
    server.etcd = f"https://127.0.0.1:{client}"
    server.spawn("etcd", "etcd", f"--listen-client-urls={server.etcd}", f"--advertise-client-urls={server.etcd}",
                 f"--listen-peer-urls=http://127.0.0.1:{peer}", f"--cert-file={own.chain}", f"--key-file={own.key}",
                 f"--trusted-ca-file={own.roots}", "--client-cert-auth")
    (server.folder / "ca.crt").write_text("".join(each.roots.read_text() for each in table if each.shape.accepted[1] is not None))
    # These two sign and verify the tokens of service accounts.
    shutil.copy(serving.key, server.folder / "ca.key")
    shutil.copy(serving.chain, server.folder / "ca.pub")
    server.flags = [f"--tls-cert-file={serving.chain}", f"--tls-private-key-file={serving.key}", f"--etcd-cafile={own.roots}",
                    f"--etcd-certfile={own.chain}", f"--etcd-keyfile={own.key}", "--requestheader-client-ca-file=ca.crt",
                    f"--requestheader-allowed-names=peer,{HOST}", "--requestheader-username-headers=X-Remote-User"]
    server.serve("kube-apiserver", *command)


def register_webhooks(server, table, port):
    def webhook(files):
        place = ({"url": f"https://127.0.0.1:{port}/"} if files.shape.by_address
                 else {"service": {"namespace": "default", "name": "hook", "port": port}})
        return {"name": f"{files.name}.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
                "clientConfig": {**place, "caBundle": base64.b64encode(files.roots.read_bytes()).decode()},
                "objectSelector": {"matchLabels": {"shape": files.name}},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}]}

    assert wait_until(lambda: server.request("GET", "/api/v1/namespaces/default").status == 200, clusters.TIMEOUT)
    for path, body in {
        "/api/v1/namespaces/default/services": {"spec": {"type": "ExternalName", "externalName": "127.0.0.1"}},
        "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations": {"webhooks": [webhook(each) for each in table]},
    }.items():
        answer = server.request("POST", path, {"metadata": {"name": "hook"}, **body})
        assert answer.status == 201, answer.body


def as_webhook(server, hook, files):
    """Whether the chain is accepted (None: the call has failed for another reason), and the answer."""
    hook.context = files.context(ssl.PROTOCOL_TLS_SERVER)
    body = {"metadata": {"name": "trial", "labels": {"shape": files.name}}}
    said = server.request("POST", "/api/v1/namespaces/default/configmaps?dryRun=All", body).body.get("message", "")
    refused = any(words in said for words in ("tls: ", "TLS handshake", "root certificates"))
    return True if "webhook reached" in said else False if refused else None, said


def as_client(server, serving, files, proxied_user=None):
    """Whether the chain authenticates its own user or the proxied one, and the answer."""
    context = files.context(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(serving.roots)
    connection = http.client.HTTPSConnection("127.0.0.1", server.port, context=context, timeout=clusters.TIMEOUT)
    headers = {"Content-Type": "application/json", **({"X-Remote-User": proxied_user} if proxied_user else {})}
    try:
        connection.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", headers)
        response = connection.getresponse()
        said = json.load(response)
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError) as error:
        return False, error
    finally:
        connection.close()
    if response.status in (401, 403):
        return False, said
    return said["status"]["userInfo"]["username"] == (proxied_user or files.shape.leaf.name) or None, said


def count_wrong(server, command):
    writer = Writer(server.folder)
    table = [Files(shape, f"shape{index}", writer) for index, shape in enumerate(SHAPES)]
    serving = Files(SERVING, "serving", writer)
    start(server, command, serving, Files(OWN, "own", writer), table)
    hook = WebhookServer(("127.0.0.1", 0), Webhook)
    threading.Thread(target=hook.serve_forever, daemon=True).start()
    register_webhooks(server, table, hook.server_port)
    wait_until(lambda: as_webhook(server, hook, table[0])[0], clusters.TIMEOUT)
    wrong = 0
    for files in table:
        from_server, from_client = files.shape.accepted
        trials = [("webhook", from_server, *as_webhook(server, hook, files))]
        if from_client is not None:
            trials.append(("user", from_client, *as_client(server, serving, files)))
            trials.append(("front proxy", from_client, *as_client(server, serving, files, "guest")))
        for role, expected, accepted, said in trials:
            if accepted != expected:
                wrong += 1
                print(f"{files.shape.about}: should be {'accepted' if expected else 'refused'} from a {role}: {said}")
    return wrong


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    which = parser.add_mutually_exclusive_group(required=True)
    which.add_argument("--trireme", type=pathlib.Path)
    which.add_argument("--upstream", action="store_true")
    options = parser.parse_args()
    programs, missing = clusters.upstream_programs() if options.upstream else (None, None)
    if missing or not shutil.which("etcd"):
        print(f"skipped: {missing or 'needs etcd'}")
        return SKIPPED
    command = [programs / "kube-apiserver"] if programs else [options.trireme.resolve(), "kube-apiserver"]
    exit_on_sigterm()
    crashes = Crashes()
    with tempfile.TemporaryDirectory() as folder:
        server = clusters.Upstream(pathlib.Path(folder) / "server", programs)
        with clusters.stopped_afterwards([server]):
            wrong = count_wrong(server, command)
        crashes.examine_files(server.folder.glob("*.log"))
    print(f"{len(SHAPES)} shapes, {wrong} wrong answers")
    return str(crashes) if crashes else int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
