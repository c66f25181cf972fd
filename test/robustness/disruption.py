#!/usr/bin/env python3
"""Runs every operation of docs/disruption.md under the bystander, which allows exactly the costs that the page states."""

import argparse
import contextlib
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time

from harness import nodes
from harness.bystander import Bystander, Cost, Noticed, workloads
from harness.bystander.host import HostWatch
from harness.bystander.record import RECOVERY_TIMEOUT
from harness.processes import ROOT, SKIPPED, SLOWDOWN, exit_on_sigterm, storm_seed, use_program, wait_until
from harness.release import copies_of_hosts_programs, make_key, make_release, shipped_programs
from harness.services import ENCRYPTION, blank_machines

COMPACTION_SECONDS = 20 * SLOWDOWN
STALL_SECONDS = 35  # Longer than every timeout of a probe or ping, and shorter than a node's grace period.
OUTAGE_SECONDS = 65  # Longer than a node's grace period.
OTHER_SOFTWARE = """
nft 'add table inet own; add chain inet own input { type filter hook input priority 0; }; add rule inet own input tcp dport 5432 drop'
ip route add unreachable 198.51.100.0/24
"""


def stated_costs():
    table = (ROOT / "docs/disruption.md").read_text().split("|---|---|\n")[1].partition("\n\n")[0]
    rows = [re.sub(r"\[(.*)\]\(.*\)", r"\1", line).strip("| ").split(" | ") for line in table.splitlines()]
    return {name: [Cost(each) for each in costs.split(", ") if each != "nothing"] for name, costs in rows}


def operation(row):
    def mark(method):
        method.row = row
        return method

    return mark


def eventually(condition, what):
    assert wait_until(condition, RECOVERY_TIMEOUT, 0.5), f"waited in vain until {what}"


@contextlib.contextmanager
def own_disk():
    """Temporary folders, and so the machines' files, are on a file system that the test may freeze."""
    with tempfile.NamedTemporaryFile(prefix="trireme-disk-") as image, tempfile.TemporaryDirectory(prefix="") as folder:
        image.truncate(40 << 30)
        subprocess.run(["mke2fs", "-q", "-t", "ext4", image.name], check=True)
        subprocess.run(["mount", "-o", "loop,noatime", image.name, folder], check=True)
        tempfile.tempdir = folder
        try:
            yield folder
        finally:
            tempfile.tempdir = None
            subprocess.run(["umount", "--lazy", folder], check=True)


@contextlib.contextmanager
def busy_processors():
    """Two endless loops for each core."""
    with contextlib.ExitStack() as cleanup:
        for _ in range(2 * len(os.sched_getaffinity(0))):
            cleanup.callback(cleanup.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"])).kill)
        yield


class Life:
    """The workloads run on `first` and `node`. `first` is the server, or a standby until it is promoted."""

    def __init__(self, switch, services, disk, options):
        self.switch, self.disk, self.options = switch, disk, options
        self.first, self.node, *self.spares = services
        self.servers = []
        self.is_upgraded = False
        self.folder = switch.machine.folder
        self.chance = random.Random(options.seed)
        self.bystander = Bystander(switch.machine, [self.first.machine, self.node.machine], self.kubeconfig,
                                   [each.machine for each in self.spares], options.seed)
        make_key(self.folder / "key")
        self.flags = ["--allow-cluster-upgrades", f"--upgrade-key-file={self.folder}/key.pub"]
        self.server_flags = [*self.flags, "--ingress", "--load-balancer-ip-range=192.0.2.100-192.0.2.109"]
        if options.hardened:
            self.server_flags += ["--encryption-provider-config=/etc/trireme/encryption.yaml",
                                  f"--apiserver-cert-extra-sans={switch.machine.address}", f"--etcd-compaction-interval={COMPACTION_SECONDS:.0f}s"]
            backends = [f"{each.machine.address}:6443" for each in (self.first, *self.spares)]
            balancer = [ROOT / "test/harness/balancer.py", f"{switch.machine.address}:6443", *backends]
            switch.machine.spawn(["sh", "-c", 'echo $$ >"$0"; exec "$@"', self.folder / "balancer.pid", *balancer], self.folder / "balancer.log")
        for each in services:
            each.machine.shell(OTHER_SOFTWARE)
            self.keys_of(each).parent.mkdir(exist_ok=True)
            self.keys_of(each).write_text(ENCRYPTION)

    @staticmethod
    def keys_of(service):
        return pathlib.Path(f"/proc/{service.machine.pid}/root/etc/trireme/encryption.yaml")

    def api_address(self):
        return (self.switch if self.options.hardened else self.servers[0]).machine.address

    def kubeconfig(self):
        return (self.servers[0].data / "admin.kubeconfig").read_text().replace("https://127.0.0.1:", f"https://{self.api_address()}:")

    def invitation(self, *flags):
        return self.servers[0].run("token", "create", "--print-join-command", *flags).stdout.split()[1:]

    def begin(self, with_standby):
        self.servers = [self.spares.pop() if with_standby else self.first]
        self.servers[0].install(["server"], self.server_flags + ["--no-node"] * with_standby)
        if with_standby:
            rbac = "rbac.authorization.k8s.io"
            self.bystander.admin("POST", f"/apis/{rbac}/v1/clusterrolebindings", workloads.make(
                f"{rbac}/v1", "ClusterRoleBinding", "ingress", roleRef={"apiGroup": rbac, "kind": "ClusterRole", "name": "system:trireme-ingress"},
                subjects=[{"kind": "User", "name": f"system:node:{self.first.machine.name}"}]))
            self.first.install(self.invitation("--standby"), [*self.flags, "--ingress", "--standby-interval=2s"])
        self.node.install(["join", f"{self.api_address()}:6443", *self.invitation()[2:]], self.flags)

    def await_endpoints(self):
        def addresses():
            try:
                subsets = self.bystander.admin("GET", "/api/v1/namespaces/default/endpoints/kubernetes").get("subsets", [])
            except OSError:
                return None
            return {each["ip"] for subset in subsets for each in subset["addresses"]}

        eventually(lambda: addresses() == {each.machine.address for each in self.servers}, "the Service of the API has the servers")

    def while_stopped(self, services, *command):
        for each in services:
            each.stop()
        if command:
            self.first.run(*command)
        self.bystander.await_work()
        for each in services:
            each.start()

    def repeat(self, end, start):
        for _ in range(self.options.restarts):
            time.sleep(self.chance.uniform(0, 2))
            end()
            start()

    def lose(self, server):
        self.switch.cut_off(server.machine, "drop")
        server.disable()

    def wipe(self, server):
        server.run("reset", "--force")
        self.switch.heal(server.machine)
        self.spares.append(server)

    def release(self, **options):
        return make_release(self.options.trireme, self.folder / f"release-{time.time_ns()}", self.folder / "key", **options)

    def run_upgrade(self, argument, expected):
        """Afterwards every machine runs the version of the program `expected`."""
        with busy_processors() if self.options.busy else contextlib.nullcontext():
            self.first.run("upgrade", "--cluster", argument)
        version = subprocess.run([expected, "version"], capture_output=True, text=True, check=True).stdout
        for each in (*self.servers, self.node):
            assert each.machine.shell(f"/proc/$(cat {each.data}/lock)/exe version").stdout == version, each.machine.name
        self.is_upgraded = expected == self.options.trireme

    @operation(None)
    def age(self):
        """Nothing happens for two compactions, the first of which comes after two intervals."""
        if self.options.hardened:
            time.sleep(3 * COMPACTION_SECONDS)

    @operation("Promote a standby")
    def promote(self):
        def is_copied():
            with contextlib.suppress(FileNotFoundError):  # A whole copy has replaced the changes.
                if any(b"configmaps/default/copied" in each.read_bytes() for each in self.first.data.glob("standby/changes-*")):
                    return True
            with tarfile.open(self.first.data / "standby/state.backup") as copy:
                return any(b"configmaps/default/copied" in copy.extractfile(each).read() for each in copy if each.isfile())

        self.bystander.admin("POST", "/api/v1/namespaces/default/configmaps", workloads.make("v1", "ConfigMap", "copied"))
        eventually(is_copied, "the standby has a copy")
        lost = self.servers[0]
        self.lose(lost)
        self.first.disable()
        self.first.run("promote")
        self.first.install(["server"], self.server_flags)
        self.servers = [self.first]
        self.wipe(lost)
        self.await_endpoints()

    @operation("Stop or restart a node")
    def restart_node(self):
        self.while_stopped([self.node])
        self.repeat(self.node.stop, self.node.start)

    @operation("Stop or restart a server")
    def restart_server(self):
        self.while_stopped([self.first])
        self.repeat(self.first.stop, self.first.start)

    @operation("Kill a node")
    def kill_node(self):
        self.repeat(self.node.kill, self.node.start)

    @operation("Kill a server")
    def kill_server(self):
        self.repeat(self.first.kill, self.first.start)

    @operation("A balancer's connections hang")
    def stall_balancer(self):
        self.switch.machine.shell(f"kill -USR1 $(cat {self.folder}/balancer.pid)")
        eventually(lambda: "stalled" in (self.folder / "balancer.log").read_text(), "the balancer has stalled")

    @operation("containerd pauses")
    def pause_containerd(self):
        def signal(name):
            for each in (self.first, self.node):
                each.machine.run("kill", f"-{name}", (each.data / "containerd/containerd.pid").read_text().strip())

        signal("STOP")
        try:
            self.bystander.await_work()
            time.sleep(STALL_SECONDS)
        finally:
            signal("CONT")

    @operation("The disk stalls")
    def stall_disk(self):
        # In a session of its own, so that Ctrl-C cannot leave the disk frozen.
        stall = f'fsfreeze --freeze "$0"; sleep {STALL_SECONDS}; fsfreeze --unfreeze "$0"'
        assert subprocess.Popen(["sh", "-ec", stall, self.disk], start_new_session=True).wait() == 0

    @operation("A webhook for everything is down")
    def lose_webhook(self):
        group = "admissionregistration.k8s.io/v1"
        rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*/*"]}
        webhook = {"name": "all.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "rules": [rule],
                   "clientConfig": {"service": {"namespace": "default", "name": "absent"}}}
        path = f"/apis/{group}/validatingwebhookconfigurations"
        self.bystander.admin("POST", path, workloads.make(group, "ValidatingWebhookConfiguration", "down", webhooks=[webhook]))
        time.sleep(OUTAGE_SECONDS)
        self.bystander.admin("DELETE", f"{path}/down")

    @operation("Reset a node and keep its data")
    def reset_keeping_data(self):
        self.bystander.finish_jobs()
        self.node.stop()
        self.node.run("reset", "--keep-data")
        self.node.start()

    @operation("Change containerd's configuration")
    def configure_containerd(self):
        folder = self.node.data / "containerd"
        before = (folder / "containerd.pid").read_text()
        (folder / "conf.d").mkdir(exist_ok=True)
        (folder / f"conf.d/{time.time_ns()}.toml").write_text("version = 2\n")
        self.node.stop()
        self.node.start()
        assert (folder / "containerd.pid").read_text() != before

    @operation("Upgrade")
    def upgrade(self):
        self.run_upgrade(self.release(), expected=self.options.trireme)

    @operation("Upgrade")
    def go_back(self):
        self.run_upgrade("--back", expected=self.options.older or self.options.trireme)

    @operation("Upgrade that goes back")
    def failed_upgrade(self):
        done = self.first.run("upgrade", "--cluster", "--timeout=15s", self.release(broken=True), check=False)
        assert "runs again" in done.stdout, done.stdout + done.stderr

    @operation("Change to the shipped programs, or upgrade them")
    def ship_programs(self):
        programs = shipped_programs() if self.options.shipped else copies_of_hosts_programs(self.folder / "programs")
        self.first.run("upgrade", "--cluster", self.release(programs=programs))
        for each in (*self.servers, self.node):
            each.change_setting("--programs=shipped")
            assert (each.data / "programs").is_symlink()

    @operation("Roll back")
    def roll_back(self):
        self.upgrade()
        self.while_stopped(self.servers, "rollback")

    @operation("Renew certificates")
    def renew(self):
        self.first.run("certs", "renew")

    @operation("Rotate the CA")
    def rotate_ca(self):
        certificates = {file: file.read_text() for file in self.node.data.glob("pki/kubelet-*.pem")}
        self.first.run("certs", "rotate", "ca")
        self.node.stop()  # A node notices at its start what it would otherwise notice within ten minutes.
        self.node.start()
        eventually(lambda: all(file.read_text() != text for file, text in certificates.items()), "the node has new certificates")
        self.first.run("certs", "rotate", "ca", "--finish", "--force")

    @operation("Rotate the front proxy's CA")
    def rotate_front_proxy_ca(self):
        self.first.run("certs", "rotate", "front-proxy-ca")
        self.first.run("certs", "rotate", "front-proxy-ca", "--finish", "--force")

    @operation("Rotate the service account key")
    def rotate_account_key(self):
        self.first.run("certs", "rotate", "service-account-key")

    @operation("Finish that rotation by force")
    def drop_account_key(self):
        self.first.run("certs", "rotate", "service-account-key", "--finish", "--force")
        self.bystander.restart_pods()

    @operation("Rotate the encryption key")
    def rotate_encryption_key(self):
        self.first.run("certs", "rotate", "encryption-key")

    @operation("Rotate etcd's CA")
    def rotate_etcd_ca(self):
        self.first.run("certs", "rotate", "etcd-ca")

    @operation("Back up")
    def back_up(self):
        self.first.run("backup", self.folder / "backup", "--volumes")

    @operation("Restore")
    def restore(self):
        self.first.run("backup", self.folder / "backup")
        self.bystander.await_work()
        self.while_stopped(self.servers, "restore", self.folder / "backup")
        self.await_endpoints()

    @operation("Move the store")
    def move_to_etcd(self):
        self.while_stopped(self.servers, "store", "migrate", "--to=etcd")

    @operation("Move the store")
    def move_to_file(self):
        self.while_stopped(self.servers, "store", "migrate", "--to=embedded")

    @operation("Join a server")
    def join_servers(self):
        while self.spares:
            server = self.spares.pop()
            self.keys_of(server).write_text(self.keys_of(self.first).read_text())
            server.install(self.invitation("--control-plane"), [*self.server_flags, "--no-node"])
            self.servers.append(server)
        self.await_endpoints()

    @operation("Lose one of three servers")
    def lose_server(self):
        lost = self.servers.pop()
        self.lose(lost)
        self.await_endpoints()
        self.first.run("server", "remove", lost.machine.name)
        self.wipe(lost)

    @operation("Remove a server")
    def remove_server(self):
        leaving = self.servers.pop()
        leaving.run("server", "leave")
        leaving.disable()
        self.wipe(leaving)
        self.await_endpoints()


WHOLE_LIFE = """promote age restart_node restart_server kill_node kill_server stall_balancer pause_containerd stall_disk lose_webhook
    reset_keeping_data configure_containerd upgrade failed_upgrade roll_back
    renew rotate_ca rotate_front_proxy_ca rotate_account_key drop_account_key rotate_encryption_key back_up restore move_to_etcd restart_server join_servers
    rotate_etcd_ca rotate_encryption_key restart_server ship_programs restore lose_server remove_server move_to_file""".split()

WITH_OLDER = "In addition, stop 0.1.0 or go back to it"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trireme", required=True, type=os.path.abspath)
    parser.add_argument("--older", type=os.path.abspath, help="the program that the machines run until they are upgraded")
    parser.add_argument("--busy", action="store_true", help="keep all processors busy during upgrades")
    parser.add_argument("--hardened", action="store_true", help="with encryption, frequent compactions and a TCP balancer")
    parser.add_argument("--systemd", action="store_true", help="installed by `trireme install`, under a real systemd")
    parser.add_argument("--containerd-2", action="store_true", help="with that of Debian testing, unless the host has one")
    parser.add_argument("--shipped", action="store_true", help="change to the full release's programs instead of copies of the host's; needs Go")
    parser.add_argument("--restarts", type=int, default=3, help="how often a restart or kill is repeated")
    parser.add_argument("--seed", type=int, default=storm_seed())
    parser.add_argument("operations", nargs="*", default=WHOLE_LIFE, help="default: %(default)s")
    options = parser.parse_args()
    costs = {None: [], **stated_costs()}
    assert costs.keys() == {getattr(Life, name).row for name in WHOLE_LIFE} | {WITH_OLDER}, "docs/disruption.md has other operations than this test"
    lacks_containerd = options.containerd_2 and not use_program("containerd", r" v?2\.\d+\.", "containerd", "testing")
    lacks_go = options.shipped and not shutil.which("go")
    if reason := nodes.why_no_nodes(ROOT / "build/images") or (lacks_containerd and "needs containerd 2") or (lacks_go and "needs Go"):
        print(f"skipped: {reason}")
        return SKIPPED
    if "HAS_OWN_MOUNTS" not in os.environ:
        # The machines of another run would inherit this run's disk, and report its removal as a change to their hosts.
        os.execvp("unshare", ["unshare", "--mount", "env", "HAS_OWN_MOUNTS=1", sys.executable, *sys.argv])
    print(f"TRIREME_SEED={options.seed}", flush=True)
    exit_on_sigterm()
    names = [name for name in options.operations if options.hardened or name not in ("age", "stall_balancer", "rotate_encryption_key")]
    count = 4 if {"promote", "join_servers"} & set(names) else 2
    with own_disk() as disk, blank_machines(options.older or options.trireme, count, options.systemd) as (switch, services):
        life = Life(switch, services, disk, options)
        hosts = HostWatch([each.machine for each in services])
        life.begin(with_standby="promote" in names)
        node = life.bystander.admin("GET", f"/api/v1/nodes/{life.node.machine.name}")
        print(runtime := node["status"]["nodeInfo"]["containerRuntimeVersion"])
        assert not options.containerd_2 or re.match(r"containerd://v?2\.", runtime)
        failed = []
        with life.bystander as bystander:
            for name in names:
                action, began = getattr(life, name), time.monotonic()
                print(f"{time.strftime('%T')} {name:24}", end="", flush=True)
                meets_older = options.older and (name == "go_back" or not life.is_upgraded)
                try:
                    with bystander.judging(*costs[action.row], *(costs[WITH_OLDER] if meets_older else [])):
                        action()
                    print(f"{time.monotonic() - began:4.0f} s  {', '.join(sorted(each.value for each in bystander.incurred)) or 'nothing'}")
                except Noticed as noticed:
                    print(f"NOTICED\n{noticed}")
                    failed.append(name)
            print(bystander.totals(), flush=True)
            failed += hosts.unlisted_changes()
        assert not failed, "\n".join(failed)
    return 0


if __name__ == "__main__":
    sys.exit(main())
