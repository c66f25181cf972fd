"""One HTTPS server on loopback that plays all that extends an API server: webhooks, an aggregated API, an identity provider.
Cases reach it by $HOOK, and trust it by $HOOK_CA (base64)."""

import base64
import contextlib
import http.server
import json
import os
import ssl
import subprocess
import threading
import time

GROUP = "aggregated.example.com"
SWAGGER = {
    "swagger": "2.0", "info": {"title": "widgets", "version": "1"},
    "paths": {f"/apis/{GROUP}/v1/widgets/{{name}}": {
        "get": {"operationId": "readWidget", "responses": {"200": {"description": "OK", "schema": {"$ref": "#/definitions/com.example.Widget"}}}}}},
    "definitions": {"com.example.Widget": {
        "type": "object", "properties": {"caller": {"type": "object", "description": "The headers of the request."}},
        "x-kubernetes-group-version-kind": [{"group": GROUP, "version": "v1", "kind": "Widget"}]}}}


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def patched(operations):
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(operations).encode()).decode()}


def admit(action, request):
    """The response of the admission webhook /admit/ACTION."""
    word, _, argument = action.partition("/")
    if word == "append":  # to the annotation `calls`, which then lists the webhooks in the order of their calls
        calls = request["object"]["metadata"].get("annotations", {}).get("calls", "")
        return patched([{"op": "add", "path": "/metadata/annotations", "value": {"calls": calls + argument}}])
    if word == "sidecar":
        return patched([{"op": "add", "path": "/spec/containers/-", "value": {"name": "sidecar", "image": "proxy", "unknown": 1}}])
    if word == "replicas":
        return patched([{"op": "add", "path": "/spec/replicas", "value": int(argument)}])
    if word == "echo":
        return {"allowed": False, "status": {"code": 403, "message": json.dumps(without_noise(request), sort_keys=True)}}
    if word == "hang":
        time.sleep(3)
    return {"warn": {"allowed": True, "warnings": ["look out"]}, "silent": {"allowed": False}, "other-uid": {"allowed": True, "uid": "other"},
            "reason": {"allowed": False, "status": {"code": 409, "reason": "Conflict"}}, "patch": patched([])}.get(word, {"allowed": True})


def without_noise(value):
    if not isinstance(value, dict):
        return value
    noise = ("managedFields", "resourceVersion", "status", "extra")
    return {key: without_noise(member) for key, member in value.items() if key not in noise}


def convert(item, version):
    """Version 1 has `address`, version 2 `host` and `port`. The label `shown-as`, if an object has it, names the version."""
    spec = item.get("spec", {})
    if item["kind"] == "Renamed":
        old, new = ("host", "address") if version.endswith("v2") else ("address", "host")
        spec = {new if name == old else name: value for name, value in spec.items()}
    elif version.endswith("v2"):
        spec = dict(zip(("host", "port"), spec["address"].split(":")))
    else:
        spec = {"address": f"{spec['host']}:{spec['port']}"}
    metadata = {**item["metadata"], "finalizers": ["example.com/ignored"]}
    if "shown-as" in metadata.get("labels", {}):
        metadata["labels"] = {"shown-as": version.partition("/")[2]}
    return {**item, "apiVersion": version, "spec": spec, "metadata": metadata}


def review_conversion(request):
    if any(item["metadata"]["name"] == "broken" for item in request["objects"]):
        return {"result": {"status": "Failure", "message": "cannot convert this one"}}
    return {"result": {"status": "Success"}, "convertedObjects": [convert(item, request["desiredAPIVersion"]) for item in request["objects"]]}


def review_token(spec):
    if spec["token"] != "bob-token":
        return {"authenticated": False}
    return {"authenticated": True, "user": {"username": "bob", "uid": "7", "groups": ["guests"], "extra": {"by": ["webhook"]}}}


def review_access(spec):
    resource = spec.get("resourceAttributes", {}).get("resource")
    guest = "guests" in spec.get("group", [])
    if guest and resource == "podtemplates":
        return {"allowed": False, "reason": json.dumps(spec["resourceAttributes"], sort_keys=True)}
    return {"allowed": guest and resource in ("configmaps", "limitranges"), "denied": guest and resource == "secrets", "reason": "by the webhook" if guest else ""}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, document, status=200):
        data = document if isinstance(document, bytes) else json.dumps(document).encode()
        with contextlib.suppress(OSError):  # a caller that has given up
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

    def redirect(self):
        """/moved/PATH is at /PATH."""
        self.send_response(307)
        self.send_header("Location", self.path.removeprefix("/moved"))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def is_first_review_of_limit_ranges(self, spec):
        caller = self.headers["User-Agent"]
        if spec.get("resourceAttributes", {}).get("resource") != "limitranges" or spec["user"] != "bob" or caller in self.server.failed_callers:
            return False
        self.server.failed_callers.add(caller)
        return True

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        kind, _, action = self.path.partition("?")[0][1:].partition("/")
        head = {"apiVersion": review.get("apiVersion"), "kind": review.get("kind")}
        if kind == "sign":
            return self.answer(self.server.sign(review, action or "RS256").encode())
        if kind == "moved":
            return self.redirect()
        if kind == "authorize" and self.is_first_review_of_limit_ranges(review["spec"]):
            return self.answer({}, 500)
        if kind in ("authenticate", "authorize"):
            return self.answer({**head, "status": (review_token if kind == "authenticate" else review_access)(review["spec"])})
        if kind == "images":
            allowed = all(container["image"] != "forbidden" for container in review["spec"]["containers"])
            return self.answer({**head, "status": {"allowed": allowed, "reason": "" if allowed else "it is on the list"}})
        if kind == "audit":
            self.server.audited += [event["requestURI"] for event in review["items"]]
            return self.answer(b"")
        if action == "empty":
            return self.answer(head)
        request = review["request"]
        response = review_conversion(request) if kind == "convert" else admit(action, request)
        if action == "credentials":
            response = {"allowed": False, "status": {"message": self.headers["Authorization"]}}
        return self.answer({**head, "response": {"uid": request["uid"], **response}})

    def do_GET(self):
        if self.path.startswith("/moved/"):
            return self.redirect()
        caller = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers
                  if name.lower() in ("x-remote-user", "x-remote-group", "authorization", "impersonate-user")}
        widgets = {"name": "widgets", "singularName": "widget", "namespaced": False, "kind": "Widget", "verbs": ["get"]}
        document = {
            "/.well-known/openid-configuration": {"issuer": self.server.url, "jwks_uri": f"{self.server.url}/moved/keys"},
            "/keys": {"keys": [{"kty": "RSA", "use": "sig", "kid": "a", "n": self.server.modulus, "e": "AQAB"}]},
            "/openapi/v2": SWAGGER,
            "/audited": self.server.audited,
            f"/apis/{GROUP}/v1": {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": f"{GROUP}/v1", "resources": [widgets]},
            f"/apis/{GROUP}/v1/widgets/a": {"apiVersion": f"{GROUP}/v1", "kind": "Widget", "metadata": {"name": "a"}, "caller": caller},
        }.get(self.path.partition("?")[0])
        return self.answer({} if document is None else document, 404 if document is None else 200)


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        folder.mkdir(parents=True)
        self.key, self.certificate = folder / "tls.key", folder / "tls.crt"
        self.openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", self.key, "-out", self.certificate, "-subj", "/CN=extension",
                     "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:hook.aggregated-api.svc,DNS:hook.admission-webhooks.svc")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.modulus = base64url(bytes.fromhex(self.openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().partition("=")[2]))
        self.audited = []
        self.failed_callers = set()

    @staticmethod
    def openssl(*words, data=b""):
        return subprocess.run(["openssl", *words], input=data, check=True, capture_output=True).stdout

    def sign(self, claims, algorithm):
        """An ID token."""
        parts = ({"alg": algorithm, "kid": "a"}, {"iss": self.url, "aud": "kubernetes", "exp": int(time.time()) + 600, **claims})
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        padding = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm.startswith("PS") else []
        return f"{signed}.{base64url(self.openssl('dgst', f'-sha{algorithm[2:]}', '-sign', self.key, *padding, data=signed.encode()))}"

    def handle_error(self, *_):
        """Clients that do not trust the certificate are meant."""


@contextlib.contextmanager
def running(folder):
    """The server, named by variables of the environment."""
    with Server(folder) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        os.environ.update(HOOK=server.url, HOOK_PORT=str(server.server_port), HOOK_CA_FILE=str(server.certificate),
                          HOOK_CA=base64.b64encode(server.certificate.read_bytes()).decode())
        try:
            yield server
        finally:
            server.shutdown()
