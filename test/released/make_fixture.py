#!/usr/bin/env python3
"""make_fixture.py PROGRAM FILE.tar.xz: has a released program write a cluster, and packs it for released_test.py.

The archive holds the data folder after a SIGKILL, a backup and an encryption key if the release has these features, a service
account's token, and the server's answer for each object. docs/testing.md has the whole command.
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from harness.differential.schema import load_seeds
from harness.processes import ROOT
from server import KEYS, NO_CONTROLLERS, all_objects, collection_of, serving, stored_resources

ENCRYPTION = """{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
  resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{name: fixture, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}
"""
CENTURY = 100 * 365 * 86400


def fill(api):
    """Creates an object of each kind that the release serves, and lets the controllers act."""
    for name in ("generated", "limited"):
        api("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    for seed in load_seeds(ROOT / "test/differential/seeds.yaml"):
        time.sleep(0.1)
        for resource in stored_resources(api, seed["apiVersion"]):
            if resource["kind"] == seed["kind"]:
                path = collection_of(seed["apiVersion"], resource, seed["metadata"].get("namespace", "generated"))
                status, body = api.send("POST", path, seed)
                if status != 201:
                    print(f"left out: {json.loads(body)['message']}")
    time.sleep(5)


def main():
    program, archive = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])

    def help_of(*command):
        return subprocess.run([program, *command, "--help"], capture_output=True, text=True, check=True).stdout

    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        has_backup = " backup " in help_of()  # Encryption came in the same release.
        if has_backup:
            KEYS.write_text(ENCRYPTION, encoding="utf-8")
        with serving(program, kill=True) as api:
            fill(api)
        with serving(program, NO_CONTROLLERS, kill=True) as api:
            api("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "last-write"}, "data": {"in": "the write-ahead log"}})
            token = api("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", {"spec": {"expirationSeconds": CENTURY}})
            pathlib.Path("token").write_text(json.loads(token)["status"]["token"], encoding="utf-8")
            pathlib.Path("objects.json").write_text(json.dumps(all_objects(api)), encoding="utf-8")
            if has_backup:
                subprocess.run([program, "backup", "backup", "--data-dir=data"], check=True)
        subprocess.run(["tar", "--create", "--xz", f"--file={archive}", "--exclude=server.log", "--exclude=ready", "."], check=True)


if __name__ == "__main__":
    main()
