#!/usr/bin/env python3
"""Works with a cluster as a pod does, without a pause, until SIGTERM; then prints what failed.

    steady_client.py SERVER CA_FILE TOKEN_FILE NAMESPACE REPORT

Like many programs it reads the authority once, at its start; the token before each request. It writes a config map and reads
it again, each time over a connection of its own, and watches config maps meanwhile: every change has to arrive once and in
order. REPORT ends with "N changes, M failures".
"""

import json
import pathlib
import signal
import ssl
import sys
import threading
import time
import urllib.request

PAUSE = 0.05
MOST_FAILURES = 20  # It ends by itself when its cluster is gone.


def main():
    server, authority, token_file, namespace, report = sys.argv[1:]
    trust = ssl.create_default_context(cafile=authority)
    maps = f"/api/v1/namespaces/{namespace}/configmaps"
    stopped = threading.Event()
    for each in (signal.SIGTERM, signal.SIGINT):
        signal.signal(each, lambda *_: stopped.set())
    failures = []
    seen = []

    def send(method, path, body=None, timeout=20):
        request = urllib.request.Request(server + path, method=method, data=json.dumps(body).encode() if body else None)
        request.add_header("Authorization", "Bearer " + pathlib.Path(token_file).read_text().strip())
        request.add_header("Content-Type", "application/merge-patch+json" if method == "PATCH" else "application/json")
        return urllib.request.urlopen(request, context=trust, timeout=timeout)

    def attempt(what, action):
        try:
            return action()
        except Exception as error:  # whatever it is, a pod would have failed
            failures.append(f"{what}: {error}")
            if len(failures) >= MOST_FAILURES:
                stopped.set()
            return None

    first = attempt("create", lambda: json.load(send("POST", maps, {"metadata": {"name": "steady"}, "data": {"n": "0"}})))
    version = first["metadata"]["resourceVersion"] if first else "0"

    def watch():
        since = version
        while not stopped.is_set():
            def events():
                nonlocal since
                path = f"{maps}?watch=1&fieldSelector=metadata.name%3Dsteady&resourceVersion={since}&timeoutSeconds=300"
                with send("GET", path, timeout=310) as stream:
                    for line in stream:
                        event = json.loads(line)
                        if event["type"] == "ERROR":
                            raise RuntimeError(event["object"])
                        since = event["object"]["metadata"]["resourceVersion"]
                        seen.append(int(event["object"]["data"]["n"]))
            attempt("watch", events)

    threading.Thread(target=watch, daemon=True).start()
    count = 0
    while not stopped.is_set():
        count += 1
        attempt("write", lambda: send("PATCH", maps + "/steady", {"data": {"n": str(count)}}).read())
        answer = attempt("read", lambda: json.load(send("GET", maps + "/steady")))
        if answer and answer["data"]["n"] != str(count):
            failures.append(f"read {answer['data']['n']} after writing {count}")
        time.sleep(PAUSE)

    deadline = time.monotonic() + 10
    while len(seen) < count and time.monotonic() < deadline:
        time.sleep(0.02)
    if seen != list(range(1, count + 1)):
        failures.append(f"the watch has shown {len(seen)} of {count} changes, or not in order")
    pathlib.Path(report).write_text("".join(f"{each}\n" for each in failures)
                                    + f"{count} changes, {len(failures)} failures\n")


if __name__ == "__main__":
    main()
