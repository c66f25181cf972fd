#!/usr/bin/env python3
"""Kills the commands that change a cluster's state before each of their renames and deletions, and repeats them.

    interrupted_commands.py TRIREME [STORE...]      STORE: embedded, own-etcd, external-etcd (default: all)

For each store, plain and encrypted: a dry run changes no file; a start after a kill serves all objects or refuses;
the repeated command reaches its goal. strace delivers the kill. Everything runs in namespaces of its own.
"""

import base64
import collections
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.request

from harness import api
from harness.control_plane import ControlPlane
from harness.processes import SKIPPED, StartTimeout, conclude, wait_until

STORES = ("embedded", "own-etcd", "external-etcd")
ETCD = "http://127.0.0.1:12379"
FILE_CALLS = "rename,renameat,renameat2,unlink,unlinkat,rmdir"
KEYS = """{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets],
  providers: [{aesgcm: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}"""
SECRETS = "/api/v1/namespaces/default/secrets"
OBJECTS = 40


class FilledControlPlane(ControlPlane):
    """A control plane that has changed and deleted objects, and runs only while it is examined."""

    def __init__(self, trireme, folder, encrypted):
        super().__init__(trireme, folder)
        (folder / "keys.yaml").write_text(KEYS)
        self.flags = [f"--encryption-provider-config={folder}/keys.yaml"] if encrypted else []
        self.store_flags = []
        client = self.must_start()
        for number in range(OBJECTS + 1):
            client("POST", SECRETS, {"metadata": {"name": f"s{number}"}, "stringData": {"v": "first"}})
            client("PUT", f"{SECRETS}/s{number}", {"metadata": {"name": f"s{number}"}, "stringData": {"v": str(number)}})
        client("DELETE", f"{SECRETS}/s{OBJECTS}")
        self.stop()

    def command(self, words, before=()):
        return subprocess.run([*before, self.program, *words, f"--data-dir={self.data}"], text=True, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def run(self, *words, done_already=None):
        done = self.command(words)
        if done.returncode != 0 and not (done_already and done_already in done.stdout):
            sys.exit(f"trireme {' '.join(words)}: {done.stdout}")

    def start(self):
        return super().start("--node-ip=127.0.0.1", "--node-name=test", *self.flags, *self.store_flags)

    def check_objects(self, without_later):
        """Of the running server. Leaves the secret "later", which no backup has."""
        client = api.Api()
        found = {item["metadata"]["name"]: base64.b64decode(item["data"]["v"]).decode()
                 for item in json.loads(client("GET", SECRETS))["items"]}
        later = found.pop("later", None)
        if found != {f"s{number}": str(number) for number in range(OBJECTS)} or (without_later and later):
            sys.exit(f"the cluster has the wrong secrets: {found}, later: {later}")
        if not later:
            client("POST", SECRETS, {"metadata": {"name": "later"}, "stringData": {"v": "yes"}})
        self.stop()

    def digest(self):
        """Of all files but locks and SQLite's index of its log, which readers write to."""
        files = sorted(path for path in self.data.rglob("*")
                       if path.is_file() and path.stat().st_size and not path.name.endswith(("-shm", "lock")))
        return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


def kill_points(trace):
    """(call, its number among those of that name): the last twelve file calls, some earlier ones, and one amid a copy."""
    counts, points = collections.Counter(), []
    for name in re.findall(r"^(\w+)\(", trace.read_text(), re.M):
        counts[name] += 1
        if name != "sendmsg":
            points.append((name, counts[name]))
    amid_copy = [("sendmsg", counts["sendmsg"] // 2)] if counts["sendmsg"] > OBJECTS else []
    return amid_copy + points[:-12:6] + points[-12:]


def interrupt(cluster, words, prepare=lambda: None, finish=lambda: None, done_already=None, restores=False):
    """`prepare` brings about the state before the command; `finish` does what the command's output asks for."""
    trace = cluster.folder / "trace"
    prepare()
    before = cluster.digest()
    cluster.run(*words, "--dry-run")
    if changed := set(cluster.digest().items()) ^ set(before.items()):
        sys.exit(f"{words} --dry-run changed {sorted({name for name, _ in changed})}")
    strace = ["strace", "-o", str(trace), "-e", f"trace={FILE_CALLS},sendmsg"]
    if (done := cluster.command(words, strace)).returncode != 0:
        sys.exit(f"{words}: {done.stdout}")
    finish()
    points, killed = kill_points(trace), 0
    for index, (call, number) in enumerate(points):
        print(f"  {' '.join(words[:3])}: {call} {number}", flush=True)
        prepare()
        killed += cluster.command(words, [*strace, "-e", f"inject={call}:signal=KILL:when={number}"]).returncode < 0
        if index % 2 and cluster.start():
            cluster.check_objects(without_later=False)
        cluster.run(*words, done_already=done_already)
        finish()
        cluster.must_start()
        cluster.check_objects(without_later=restores)
    if killed * 2 < len(points) or not points:
        sys.exit(f"{words}: only {killed} of {len(points)} runs were killed")


def empty_external_etcd():
    everything = json.dumps({"key": "AA==", "range_end": "AA=="}).encode()
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{ETCD}/v3/kv/deleterange", everything).close()


def try_moves(cluster, store):
    """Leaves the state in etcd."""
    etcd = [f"--etcd-servers={ETCD}"] if store == "external-etcd" else []
    there, back = ["store", "migrate", "--to=etcd", *etcd], ["store", "migrate", "--to=embedded"]

    def in_file():
        cluster.store_flags = []

    def in_etcd():
        cluster.store_flags = etcd

    def to_file():
        cluster.run(*back, done_already="there is a store")
        in_file()
        if etcd:
            empty_external_etcd()

    def to_etcd():
        to_file()
        cluster.run(*there)
        in_etcd()

    interrupt(cluster, there, to_file, in_etcd, done_already="in etcd already")
    interrupt(cluster, back, to_etcd, in_file, done_already="there is a store")
    to_etcd()


def try_rotation(cluster):
    for what in ("authority", "service-account-key"):
        begin, end = ["certs", "rotate", what], ["certs", "rotate", what, "--finish", "--force"]
        interrupt(cluster, begin, lambda end=end: cluster.run(*end, done_already="no earlier"))
        interrupt(cluster, end, lambda begin=begin: cluster.run(*begin), done_already="no earlier")


def try_store(trireme, folder, store, encrypted):
    print(f"{store}, {'encrypted' if encrypted else 'plain'}", flush=True)
    folder.mkdir()
    cluster = FilledControlPlane(trireme, folder, encrypted)
    backup = str(folder / "backup")
    cluster.run("backup", backup)
    if store != "embedded":
        try_moves(cluster, store)
    interrupt(cluster, ["restore", backup], restores=True)
    # The next start takes itself for an upgrade, and saves the state first.
    cluster.run("restore", backup)
    last_start = cluster.data / "last-start.json"
    last_start.write_text(json.dumps({**json.loads(last_start.read_text()), "program": "v1.0.0+trireme"}))
    cluster.must_start()
    cluster.stop()
    interrupt(cluster, ["rollback"], restores=True)
    if store == "embedded" and not encrypted:
        try_rotation(cluster)  # It changes only files, whatever the store.
    # A backup of any store restores into the embedded store of a blank machine.
    cluster.run("backup", backup + "-2")
    cluster.data, cluster.store_flags = folder / "blank", []
    cluster.run("restore", backup + "-2")
    cluster.must_start()
    cluster.check_objects(without_later=False)
    if store == "external-etcd":
        empty_external_etcd()
    shutil.rmtree(folder)


def main():
    missing = [program for program in ("strace", "etcd", "unshare", "ip") if not shutil.which(program)]
    if missing or os.geteuid() != 0:
        print(f"skipped: needs {', '.join(missing) or 'root'}")
        return SKIPPED
    if os.getpid() != 1:
        # The end of the first process ends all others, also an etcd that a killed command has left.
        os.execvp("unshare", ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        root = pathlib.Path(temporary)
        with (root / "etcd.log").open("w") as log:
            subprocess.Popen(["etcd", f"--data-dir={root}/etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}",
                              "--listen-peer-urls=http://127.0.0.1:12380"], stdout=log, stderr=log)
        if not wait_until(lambda: "ready to serve client requests" in (root / "etcd.log").read_text(), 60):
            raise StartTimeout("etcd does not start")
        for store in sys.argv[2:] or STORES:
            for encrypted in (False, True):
                try_store(os.path.abspath(sys.argv[1]), root / "cluster", store, encrypted)
    return 0


if __name__ == "__main__":
    conclude(main)
