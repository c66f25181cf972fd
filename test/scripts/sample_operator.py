#!/usr/bin/env python3
"""A small operator that runs in a pod (nodes/operator.test). Every replica serves the webhooks of the kind Site and an
aggregated metrics.k8s.io; the replica that holds the lease writes the status of each Site."""

import base64
import contextlib
import datetime
import http.server
import json
import os
import pathlib
import ssl
import threading
import time
import urllib.request

ACCOUNT = pathlib.Path("/var/run/secrets/kubernetes.io/serviceaccount")
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
SITES = "/apis/example.com/v2/namespaces/default/sites"
LEASE_SECONDS = 2
NAME = os.environ["HOSTNAME"]


def call(method, path, body=None, media="application/json"):
    url = f"https://{os.environ['KUBERNETES_SERVICE_HOST']}:{os.environ['KUBERNETES_SERVICE_PORT']}{path}"
    headers = {"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}", "Content-Type": media}
    request = urllib.request.Request(url, body and json.dumps(body).encode(), headers, method=method)
    with urllib.request.urlopen(request, timeout=5, context=ssl.create_default_context(cafile=ACCOUNT / "ca.crt")) as answer:
        return json.load(answer)


def convert(request):
    """Version 1 has `address`, version 2 `host` and `port`."""
    for item in request["objects"]:
        item["apiVersion"], spec = request["desiredAPIVersion"], item["spec"]
        if "address" in spec:
            host, port = spec["address"].split(":")
            item["spec"] = {"host": host, "port": int(port)}
        else:
            item["spec"] = {"address": f"{spec['host']}:{spec['port']}"}
    return {"result": {"status": "Success"}, "convertedObjects": request["objects"]}


def mutate(request):
    patch = [{"op": "add", "path": "/metadata/labels", "value": {"host": request["object"]["spec"]["host"]}}]
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}


def validate(request):
    """Calls the API server back, as many webhooks do."""
    spec = request["object"]["spec"]
    same = [site["metadata"]["name"] for site in call("GET", SITES)["items"] if site["spec"] == spec]
    return {"allowed": not same, "status": {"message": f"site {''.join(same)} has that address"}}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, document, status=200):
        data = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        webhook = {"/convert": convert, "/mutate": mutate, "/validate": validate}[self.path.partition("?")[0]]
        self.answer({**review, "response": {"uid": request["uid"], **webhook(request)}})

    def do_GET(self):
        if not self.connection.getpeercert():
            return self.answer({}, 401)
        if self.path == "/apis/metrics.k8s.io/v1beta1":
            nodes = {"name": "nodes", "singularName": "", "namespaced": False, "kind": "NodeMetrics", "verbs": ["list"]}
            return self.answer({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "metrics.k8s.io/v1beta1", "resources": [nodes]})
        if not self.path.startswith("/apis/metrics.k8s.io/v1beta1/nodes"):
            return self.answer({}, 404)
        item = {"metadata": {"name": "node-1", "labels": {"asked-by": self.headers["X-Remote-User"]}}, "usage": {"cpu": "123m", "memory": "45Mi"}}
        return self.answer({"kind": "NodeMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "items": [item]})


def holds_lease():
    now = datetime.datetime.now(datetime.timezone.utc)
    spec = {"holderIdentity": NAME, "renewTime": now.strftime("%Y-%m-%dT%H:%M:%S.%fZ")}
    leases = call("GET", f"{LEASES}?fieldSelector=metadata.name=operator")["items"]
    if not leases:
        return call("POST", LEASES, {"metadata": {"name": "operator"}, "spec": spec})
    held = leases[0]["spec"]
    if held["holderIdentity"] != NAME and (now - datetime.datetime.fromisoformat(held["renewTime"])).total_seconds() < LEASE_SECONDS:
        return False
    return call("PUT", f"{LEASES}/operator", {**leases[0], "spec": spec})


def reconcile():
    for site in call("GET", SITES)["items"]:
        status = {"apiVersion": "example.com/v2", "kind": "Site", "metadata": {"name": site["metadata"]["name"]}, "status": {"servedBy": NAME}}
        call("PATCH", f"{SITES}/{site['metadata']['name']}/status?fieldManager=operator", status, "application/apply-patch+yaml")


def main():
    published = call("GET", "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication")["data"]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tls/tls.crt", "/tls/tls.key")
    context.load_verify_locations(cadata=published["requestheader-client-ca-file"])
    context.verify_mode = ssl.CERT_OPTIONAL
    server = http.server.ThreadingHTTPServer(("", 8443), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    while True:
        with contextlib.suppress(OSError):  # a conflict over the lease, or a webhook that is not ready yet
            if holds_lease():
                reconcile()
        time.sleep(0.3)


if __name__ == "__main__":
    main()
