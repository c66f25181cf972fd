"""Trireme on a machine as an operator handles it: started by hand, or installed under systemd. Both have the same methods."""

import contextlib
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

from . import nodes
from .machines import Switch
from .processes import MIRRORED, ROOT, START_TIMEOUT, wait_until
from .takeover.testbed import PATH, Host, Testbed

ENCRYPTION = """{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
  resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{name: first, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}
"""


def copy_program(program: str, target: pathlib.Path) -> None:
    """An upgrade replaces the copy."""
    target.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["strip", "--strip-debug", "-o", target, program], check=True)


class ByHand:
    def __init__(self, node: nodes.Node) -> None:
        self.node, self.machine, self.data = node, node.machine, node.data_dir
        copy_program(node.trireme, node.machine.folder / "trireme")
        node.trireme = str(node.machine.folder / "trireme")
        self.start, self.stop, self.kill = node.start, node.stop, node.kill

    def install(self, role: list[str], flags: list[str]) -> None:
        """`role` is ["server"], or the arguments of a join command."""
        self.node.words = [role[0], *self.node.common, *flags, f"--upgrade-restart-command={ROOT}/test/scripts/restart.sh {self.data}"]
        self.node.start(role)

    def change_setting(self, flag: str) -> None:
        self.node.words.append(flag)
        self.stop()
        self.start()

    def disable(self) -> None:
        self.stop()

    def run(self, *words: object, check: bool = True) -> subprocess.CompletedProcess:
        return self.machine.run(self.node.trireme, *words, "--data-dir", self.data, check=check)


class UnderSystemd:
    PROGRAM = "/opt/kubernetes/bin/trireme"

    def __init__(self, host: Host, program: str) -> None:
        self.host, self.machine, self.data = host, host.machine, host.machine.folder / "var/lib/trireme"
        self.unit = ""
        host.path("/usr/local/bin/trireme").unlink()
        host.path("/var/lib/nginx").mkdir()  # nginx's package has it, but the machine's /var/lib is new.
        host.write("/etc/systemd/system/service.d/log.conf", "[Service]\nStandardOutput=append:/var/log/services.log\n")
        for name in ("containerd", "containerd-shim-runc-v2", "ctr"):  # Those of the test's PATH.
            host.path(f"/usr/local/sbin/{name}").symlink_to(shutil.which(name) or name)
        copy_program(program, host.path(self.PROGRAM))

    def install(self, role: list[str], flags: list[str]) -> None:
        self.unit = "trireme" if role[0] == "server" else "trireme-node"
        mirrors = [f"--registry-mirror={each}=http://127.0.0.1:5000" for each in MIRRORED]
        self.run("install", *role[role[0] == "server":], *mirrors, *flags)

    def start(self) -> None:
        self.host.run(f"systemctl reset-failed; systemctl start {self.unit}")  # systemd allows five starts in ten seconds.

    def stop(self) -> None:
        self.host.run(f"systemctl stop {self.unit}")

    def kill(self) -> None:
        self.host.run(f"systemctl kill --kill-who=main --signal=KILL {self.unit}")
        wait_until(lambda: self.host.output(f"systemctl is-active {self.unit}") != "active", START_TIMEOUT)

    def change_setting(self, flag: str) -> None:
        self.host.run("systemctl reset-failed")
        self.run("install", "server" if self.unit == "trireme" else "join", flag)

    def disable(self) -> None:
        self.host.run(f"systemctl disable --now {self.unit}; rm -f /etc/trireme/config.yaml")

    def run(self, *words: object, check: bool = True) -> subprocess.CompletedProcess:
        return self.machine.run("env", "-i", f"PATH={PATH}", "HOME=/root", self.PROGRAM, *words, check=check)


Service = ByHand | UnderSystemd


@contextlib.contextmanager
def blank_machines(program: str, count: int, systemd: bool) -> Iterator[tuple[Switch, list[Service]]]:
    if systemd:
        with tempfile.TemporaryDirectory() as no_programs, Testbed(program, no_programs, count) as testbed:
            yield testbed.switch, [UnderSystemd(each, program) for each in testbed.hosts]
    else:
        with nodes.Cluster(program, ROOT / "build/images", count, joined=0) as cluster:
            yield cluster.switch, [ByHand(each) for each in cluster.nodes.values()]
