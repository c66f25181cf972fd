#!/usr/bin/env python3
"""Installs the full release by the README on a machine that stands for a kind of host, runs the guide's redis pod, an Ingress and
a volume, and reboots. Exits 77, which ctest counts as skipped, when this machine lacks what the test needs.
"""

import argparse
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time

from foreign_files import files_for, image_of, unpack_packages
from harness.manual import commands_of
from harness.processes import ROOT, SKIPPED, exit_on_sigterm
from inputs import archive_of, newest, tar_of
from machine import HERE, Failure, VirtualMachine, why_no_machine

WORK = ROOT / "build/booted"
ENTERPRISE = ("trixie", "firewalld", "network-manager", "selinux-policy-default", "selinux-utils", "policycoreutils", "lxc")
PROGRAMS = "/opt/kubernetes/bin"
PING = "exec 3<>/dev/tcp/127.0.0.1/6379 && printf 'PING\\r\\n' >&3 && read -t 10 -u 3 answer && [[ $answer == +PONG* ]]"
PAGE = "curl -sSf --max-time 10 -H 'Host: notes.test' http://127.0.0.1/"
UNIT_TESTS = ("base_test", "api_test", "store_test", "net_test", "linux_test")


class Bare:
    """Flatcar and Fedora CoreOS: a read-only /usr, and neither a package manager nor iptables nor container programs"""

    arch = "amd64"
    settings = {}

    def __init__(self, folder, options):
        self.folder, self.options = folder, options
        self.machine = self.build()
        self.run = self.machine.run
        self._began = time.monotonic()

    def build(self):
        machine = VirtualMachine(WORK / f"bare-{self.arch}")
        machine.build(self.arch, script="build_bare.sh")
        return machine

    def say(self, text):
        print(f"{time.monotonic() - self._began:6.0f} s  {text}", flush=True)

    def wait(self, what, condition):
        self.run(f"""until seen=$(bash -c {shlex.quote(condition)} 2>&1); do
            [ $SECONDS -lt 180 ] || {{ echo "still false after $SECONDS s: $seen"; exit 1; }}; sleep 2; done""")
        self.say(what)

    def files(self):
        """What the machine gets in /root."""
        tarball = newest(self.options.packages, f"trireme-full_*_linux_{self.arch}.tar.gz")
        tree = unpack_packages(WORK / f"images-{self.arch}", self.arch, "redis-server", "busybox-static")
        images = {"docker.io/dockerfile/redis:latest": image_of(tree, self.arch, "/usr/bin/redis-server", "--protected-mode", "no"),
                  "docker.io/library/busybox:latest": image_of(tree, self.arch, "/usr/bin/busybox")}
        return {tarball.name: tarball.read_bytes(), "images.tar.gz": archive_of(images), "notes.yaml": (HERE / "notes.yaml").read_bytes(),
                "redis.json": (ROOT / "deploy/examples/redis.json").read_bytes()}

    def boot(self):
        (self.folder / "files.tar").write_bytes(tar_of(self.files()))
        self.machine.discard_changes()
        self.machine.boot(SECOND_DISK=self.folder / "files.tar", **self.settings)
        self.machine.run("tar -xf /dev/vdb")

    def prepare(self):
        self.run("! touch /usr/local/bin/file 2>/dev/null && ! type -p apt-get dpkg rpm iptables nft containerd runc nginx kubectl")

    def install(self, command):
        self.say(self.run(command))

    def examine(self):
        """What is special about this host, while the pods run."""

    def reboot(self):
        self.machine.reboot()

    def check_workload(self, starts):
        self.wait("redis answers at its host port", PING)
        self.wait("the Ingress serves the volume", f"[ $({PAGE} | wc -l) = {starts} ]")

    def test(self):
        self.boot()
        self.prepare()
        self.say(self.run("uname -mr"))
        self.run(commands_of("install.md", "cp images.tar.gz")[-1])
        for command in commands_of("../README.md", "tar -C /opt/kubernetes/bin"):
            (self.install if "trireme install" in command else self.run)(command)
            self.say(command)
        self.run(f"{PROGRAMS}/kubecfg -h http://127.0.0.1:8080 -c redis.json create /pods; kubectl create --validate=false -f notes.yaml")
        self.check_workload(starts=1)
        self.wait("kubecfg lists the pod", f"{PROGRAMS}/kubecfg -h http://127.0.0.1:8080 list /pods | grep -q '^redis .*Running'")
        self.examine()
        self.reboot()
        self.check_workload(starts=2)
        self.say(self.run("trireme doctor"))
        self.run("trireme uninstall --delete-volumes; [ ! -e /opt/kubernetes ] && [ ! -e /var/lib/trireme ]")
        self.say("uninstalled")

    def logs(self):
        return self.run("""journalctl --boot --quiet --output=cat -u trireme --lines=30; tail /var/lib/trireme/containerd/containerd.log
            dmesg | grep -E 'avc|apparmor|oom' | tail -n 30""", check=False)


class Pi(Bare):
    """Raspberry Pi 5: arm64 with pages of 16K, and 1 GB"""

    arch = "arm64"
    settings = {"MEGABYTES": 1024}

    def prepare(self):
        self.run("grep -m1 KernelPageSize /proc/self/smaps | grep -w 16")

    def examine(self):
        self.say(self.run("grep -E 'MemTotal|MemAvailable' /proc/meminfo"))


class PiUnitTests(Pi):
    """the unit tests of the libraries, on that machine"""

    settings = {"MEGABYTES": 2048}

    def files(self):
        root = ROOT / "build/roots/trixie-arm64"
        subprocess.run([ROOT / "tools/in_debian.sh", "trixie", root, "tools/build.sh", "arm64", *UNIT_TESTS], check=True)
        files = files_for(root, [f"/trireme/build/arm64/bin/{name}" for name in UNIT_TESTS])
        files["node.md"] = (ROOT / "docs/node.md").read_bytes()  # linux_test compares it with the code.
        return {f"tests/{pathlib.Path(name).name}": content for name, content in files.items()}

    def test(self):
        self.boot()
        self.prepare()
        self.run("install -D tests/node.md /trireme/docs/node.md")
        failed = []
        for name in UNIT_TESTS:
            output = self.run(f"chmod +x tests/*; LD_LIBRARY_PATH=$PWD/tests tests/{name} --gtest_brief=1; echo exit code $?", check=False)
            self.say(f"{name}: {output[-3000:]}")
            failed += [] if output.endswith("exit code 0") else [name]
        if failed:
            raise Failure(f"failed: {', '.join(failed)}")


class Enterprise(Bare):
    """Rocky and Fedora: SELinux enforcing, firewalld and NetworkManager, with Debian's reference policy"""

    settings = {"KERNEL_FLAGS": "security=selinux enforcing=1"}

    def build(self):
        machine = VirtualMachine(WORK / "enterprise")
        machine.build(*ENTERPRISE)
        return machine

    def prepare(self):
        self.run("""[ $(getenforce) = Enforcing ]; systemctl enable --now NetworkManager firewalld; systemctl disable --now systemd-networkd{,.socket}
            nmcli connection add type ethernet ifname $(cd /sys/class/net; echo e*) con-name uplink ip4 10.0.2.15/24 gw4 10.0.2.2 ipv6.method ignore
            nmcli connection up uplink""")

    def install(self, command):
        refusal = self.run(command, check=False)
        if not (remedy := re.search("`(firewall-cmd .*)`", refusal)):
            raise Failure(f"install has not named the firewall:\n{refusal}")
        self.say(refusal.splitlines()[-1])
        super().install(f"{remedy[1]} && {command}")

    def examine(self):
        volume = self.run("echo /var/lib/trireme/volumes/*")
        self.run("kubectl create --validate=false -f -", data=(HERE / "neighbour.yaml").read_text().replace("VOLUME", volume).encode())
        self.wait("another pod reads its own volume, but not the first one's",
                  "cat /var/log/pods/default_neighbour_*/main/*.log | tee /dev/stderr | tr -d '\\n' | grep -q 'own data.*Permission denied'")
        labels = self.run("ps -e -o label=,comm= | grep -E 'busybox|redis' | cut -d' ' -f1 | sort -u").split()
        if len(labels) != 3 or not all(re.search(r":container_t:s0:c\d+,c\d+$", each) for each in labels):
            raise Failure(f"the three pods are not confined, each at its own level: {labels}")
        self.say(" ".join(labels))


class Container(Enterprise):
    """Proxmox: an unprivileged LXC container with nesting"""

    settings = {}

    def files(self):
        bare = Bare.build(self)
        return {"root.tar": (bare.folder / "root.tar").read_bytes(), "files.tar": tar_of(super().files()), "lxc.conf": (HERE / "lxc.conf").read_bytes()}

    def prepare(self):
        self.machine.run("""modprobe -a br_netfilter overlay nf_conntrack; echo root:100000:65536 | tee -a /etc/subuid /etc/subgid
            ip link add lxcbr0 type bridge; ip address add 10.0.3.1/24 dev lxcbr0; ip link set lxcbr0 up
            install -d -o 100000 -g 100000 /var/lib/lxc/node/rootfs; cp lxc.conf /var/lib/lxc/node/config; cd /var/lib/lxc/node/rootfs
            as_its_root() { lxc-usernsexec -m b:0:100000:65536 -- "$@"; }
            as_its_root tar -x --exclude='./dev/*' <~/root.tar; as_its_root tar -x -C root <~/files.tar
            printf 'ADDRESS=10.0.3.15/24\\nROUTER=10.0.3.1\\n' | as_its_root tee etc/uplink; lxc-start node""")
        self.run = self.run_inside
        self.wait("the container has booted", "systemctl is-active multi-user.target && grep -w 100000 /proc/self/uid_map")

    def run_inside(self, script, **options):
        return self.machine.run(f"lxc-attach node --clear-env -v HOME=/root -- bash -ec {shlex.quote(f'cd; {script}')} | cat; exit $PIPESTATUS", **options)

    install = Bare.install
    examine = Bare.examine

    def reboot(self):
        self.machine.run("lxc-stop node --timeout 120; lxc-start node")


HOSTS = {"bare": Bare, "pi": Pi, "pi-unit-tests": PiUnitTests, "selinux": Enterprise, "lxc": Container}


def main():
    listing = "\n".join(f"  {name:14} {kind.__doc__}" for name, kind in HOSTS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"hosts:\n{listing}", formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("host", choices=HOSTS)
    parser.add_argument("--packages", type=pathlib.Path, default=os.environ.get("TRIREME_PACKAGES"),
                        help="a folder with the files of tools/package.sh --full; default: they are built ($TRIREME_PACKAGES)")
    parser.add_argument("--keep", action="store_true", help="after a failure, the machine runs until this process is ended")
    options = parser.parse_args()
    if reason := why_no_machine() or (not options.packages and not shutil.which("go") and "needs Go"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    WORK.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=WORK, prefix="test-") as name:
        kind = HOSTS[options.host]
        if not options.packages and kind is not PiUnitTests:
            options.packages = pathlib.Path(name)
            foreign = ["--release", "trixie", "--arch", "arm64"] if kind.arch == "arm64" else []
            subprocess.run([ROOT / "tools/package.sh", "--full", *foreign, "--output", name], check=True, stdout=subprocess.DEVNULL)
        host = kind(pathlib.Path(name), options)
        try:
            host.test()
        except Failure as failure:
            print(f"FAILED: {failure}\n{host.logs() if host.machine.running else host.machine.console()[-3000:]}", flush=True)
            while options.keep:
                time.sleep(1)
            return 1
        finally:
            host.machine.cut_power()
    return 0


if __name__ == "__main__":
    sys.exit(main())
