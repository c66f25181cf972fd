#!/usr/bin/env python3
"""Installs the Debian packages as a person would, on a Debian without compiler or checkout, and removes them again.

    packages_test.py [--trireme PROGRAM] --images DIR

The machine is made of namespaces, with a network from which nothing leaves. Images come from the folder for machines without
internet. Exits 77, which ctest counts as skipped, when this machine lacks what the test needs, and says what.
"""

import argparse
import contextlib
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from harness import machines
from harness.crashes import Crashes
from harness.nodes import folders_of_group, remove_group
from harness.processes import ROOT, SKIPPED, Registry, last_lines, wait_until, why_no_images
from harness.debian_root import copy, dependencies, prepared, release_name, why_no_root
from harness.takeover.testbed import Host

COMPONENTS = "kube-apiserver kube-controller-manager kube-scheduler trireme-overlay trireme-dns kubelet kube-proxy"
DATA = "var/lib/trireme"
PACKAGES = ROOT / "build/packages"
# $1 becomes the machine's root, and the host's files are out of its sight.
OWN_ROOT = r"""
mount --bind "$1" "$1"
cd "$1"
for each in dev sys; do mount --rbind /$each $each; done
mount -t proc proc proc
mount -t tmpfs tmpfs run
pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /
"""


STARTED = time.monotonic()


def check(what, holds, seen=""):
    if not holds:
        raise AssertionError(f"{what}\n{seen}")
    print(f"{time.monotonic() - STARTED:6.1f} s  {what}", flush=True)


def build_packages(program, folder):
    """The packages, and the same program as a later version."""
    done = subprocess.run([ROOT / "tools/package.sh", *(["--program", program] if program else []), "--version", "1.0", "--output", folder],
                          check=True, stdout=subprocess.PIPE, text=True)
    files = {pathlib.Path(path).name.split("_")[0]: pathlib.Path(path) for path in done.stdout.split() if path.endswith(".deb")}
    unpacked = folder / "later"
    subprocess.run(["dpkg-deb", "--raw-extract", files["trireme"], unpacked], check=True)
    control = unpacked / "DEBIAN/control"
    control.write_text(control.read_text().replace("Version: 1.0\n", "Version: 1.1\n"))
    later = folder / "trireme_1.1.deb"
    subprocess.run(["dpkg-deb", "--build", "-Zgzip", "-z1", unpacked, later], check=True, stdout=subprocess.DEVNULL)
    return files["trireme"], later, files["trireme-components"]


def write_archives(images, base, folder):
    """Archives as `docker save` writes them, one of them compressed. Debian's containerd wants a sandbox image of its own."""
    settings = subprocess.run(["chroot", base, "containerd", "config", "default"], check=True, capture_output=True, text=True).stdout
    sandbox = next(line.split('"')[1] for line in settings.splitlines() if "sandbox_image" in line)
    archives = {"redis.tar.gz": ("dockerfile/redis:latest", "docker.io/dockerfile/redis:latest"),
                "sandbox.tar": ("pause:3.10", sandbox)}
    registry = Registry(images, folder / "images", 0)
    try:
        for file, (source, name) in archives.items():
            tar = folder / file.removesuffix(".gz")
            subprocess.run(["skopeo", "copy", "--quiet", "--src-tls-verify=false", f"docker://127.0.0.1:{registry.port}/{source}",
                            f"docker-archive:{tar}:{name}"], check=True)
            if file.endswith(".gz"):
                subprocess.run(["gzip", "-1", tar], check=True)
    finally:
        registry.stop()
    return [folder / file for file in archives]


class Network(machines.Machine):
    """A machine's network as the host's programs see it, because its Debian has no ip or nft."""

    def enter(self):
        return machines.enter(self.pid, ["net"])


class Debian(Host):
    """A machine of its own that runs the Debian below `root`."""

    def __init__(self, switch, number, folder, base):
        name = f"debian-{number}"
        self.group = f"{folder.name}-{number}"
        self.root = folder / name
        self.log = self.root / "var/log/services.log"
        copy(base, self.root)
        super().__init__(switch.add_machine(name, number, folder / f"machine-{number}", [f"--cgroup=/{self.group}"]))
        for file in ("resolv.conf", "hosts", "hostname"):
            shutil.copy(self.machine.folder / file, self.root / "etc" / file)
        self.machine.run("sh", "-ec", OWN_ROOT, "sh", self.root)

    def services(self):
        """The main process of each running service."""
        units = [line.split()[0] for line in self.output("systemctl list-units --type=service --state=running --no-legend --plain").splitlines()]
        return {unit: self.output(f"systemctl show --property=MainPID --value {unit}") for unit in units}

    def install(self, *packages):
        """What apt says to it."""
        names = []
        for package in packages:
            shutil.copy(package, self.root / "tmp")
            names.append(f"/tmp/{package.name}")
        installed = self.run(f"DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends {' '.join(names)}").stdout
        for name in names:
            (self.root / name[1:]).unlink()
        return installed

    def add_images(self, archives):
        folder = self.root / DATA / "images"
        folder.mkdir(parents=True, exist_ok=True)
        for archive in archives:
            shutil.copy(archive, folder)

    def picture(self):
        """What a package may leave behind: files, mounts, processes, links, rules, control groups."""
        others = ("./var/cache/", "./var/log/", "./var/lib/dpkg/", "./var/lib/apt/", "./var/lib/systemd/", "./var/lib/containerd")
        files = self.run("cd / && find . -xdev").stdout.splitlines()
        rest = self.run("cut -d' ' -f5 /proc/self/mountinfo; cat /proc/[0-9]*/comm; find /sys/fs/cgroup -name 'kubepods*'").stdout
        network = Network(self.name, self.machine.number, self.machine.folder, self.machine.pid)
        return "\n".join([*(file for file in files if not file.startswith(others)), rest, machines.picture(network)])

    def same_as(self, before):
        left = sorted(set(self.picture().splitlines()) ^ set(before.splitlines()))
        return not left, "\n".join(left[:60])

    def close(self):
        self.machine.close()
        for group in folders_of_group(self.group):
            remove_group(group)


def redis(debian, *words):
    """By the port that the pod has on the machine."""
    return subprocess.run([*machines.enter(debian.machine.pid, ["net"]), "redis-cli", "-h", "127.0.0.1", *words], check=False,
                          capture_output=True, text=True).stdout.strip()


def use_packages(debian, first, later, archives):
    installed = debian.install(first)
    check("the package installs, and tells how to go on", "systemctl enable --now trireme" in installed, installed)
    check("nothing has started by itself", not debian.services())
    check("the data folder is root's alone", (debian.root / DATA).stat().st_mode & 0o777 == 0o700)

    debian.add_images(archives)
    with open(debian.root / "etc/trireme/config.yaml", "a") as settings:
        settings.write("https-port: 7443\n")
    debian.run("systemctl enable --now trireme")
    check("the service starts", "trireme.service" in debian.services())
    nodes = debian.run("kubectl get nodes").stdout
    check("root's kubectl finds the cluster", "debian-1" in nodes and " Ready" in nodes, nodes)
    check("the settings hold", ":7443" in debian.run("kubectl cluster-info").stdout)
    debian.run("trireme kubecfg -c /usr/share/doc/trireme/examples/redis.json create /pods")
    debian.run("kubectl wait --for=condition=Ready pod/redis --timeout=60s")
    check("the redis pod of the first guides answers", wait_until(lambda: redis(debian, "set", "key", "kept") == "OK", 30))

    started = "kubectl get pod redis -o 'jsonpath={.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}'"
    container = debian.run(started).stdout
    main = debian.services()["trireme.service"]
    upgraded = debian.install(later)
    check("an upgrade restarts the service", debian.services()["trireme.service"] != main, upgraded)
    check("the pod has run on meanwhile", redis(debian, "get", "key") == "kept")
    debian.run("kubectl wait --for=condition=Ready node/debian-1 pod/redis --timeout=60s")
    check("it is the same container", debian.run(started).stdout == container)

    debian.run("apt-get remove -y trireme")
    check("after the removal nothing runs", not debian.services() and redis(debian, "ping") != "PONG")
    check("its state stays", (debian.root / DATA / "store/state.db").exists())
    debian.install(later)
    debian.run("systemctl enable --now trireme")
    debian.run("kubectl wait --for=condition=Ready pod/redis --timeout=60s")
    check("installed again it goes on with its pods", wait_until(lambda: redis(debian, "ping") == "PONG", 30))

    debian.run("rm -r /root/.kube/cache")  # kubectl's own
    debian.run("apt-get purge -y trireme")


def join_machine(debian, other, package, archives):
    """As docs/install.md has it."""
    debian.install(package)
    with open(debian.root / "etc/trireme/config.yaml", "a") as settings:
        settings.write("no-node: true\n")
    debian.run("systemctl enable --now trireme")
    other.install(package)
    other.add_images(archives)
    words = debian.run("trireme token create --print-join-command").stdout.split()
    other.run(f"trireme install {' '.join(words[1:])}")
    debian.run("trireme kubecfg -c /usr/share/doc/trireme/examples/redis.json create /pods")
    debian.run("kubectl wait --for=condition=Ready pod/redis --timeout=60s")
    check("another machine joins and runs a pod", wait_until(lambda: redis(other, "set", "key", "kept") == "OK", 30))
    other.run("systemctl restart trireme-node")
    check("the pod runs on while that service restarts", redis(other, "get", "key") == "kept")
    for each in (other, debian):
        each.run("rm -rf /root/.kube/cache")
        each.run("apt-get purge -y trireme")


def use_components(debian, package, components, archives):
    """The classic way: a process for each component, in Debian's own containerd."""
    debian.install(package, components)
    debian.add_images(archives)
    settings = debian.root / "etc/containerd/config.toml"
    original = settings.read_text()
    # Containers of machines that may not lower the score, as a test's may not, start only so.
    settings.write_text(original.replace('[plugins."io.containerd.grpc.v1.cri"]\n',
                                         '[plugins."io.containerd.grpc.v1.cri"]\nrestrict_oom_score_adj = true\n'))
    debian.run("systemctl start apiserver controller-manager kubelet proxy")
    check("the units of the 2014 guide start all components",
          set(debian.services()) == {f"{name}.service" for name in ["containerd", *COMPONENTS.split()]}, debian.services())
    debian.run("kubecfg -c /usr/share/doc/trireme/examples/redis.json create /pods")
    debian.run("kubectl wait --for=condition=Ready pod/redis --timeout=60s")
    check("the redis pod answers", wait_until(lambda: redis(debian, "ping") == "PONG", 30))
    debian.run("rm -r /root/.kube/cache")
    debian.run("apt-get purge -y trireme trireme-components")
    debian.run("systemctl stop containerd")
    settings.write_text(original)


def use_tarball(tarball, switch, folder):
    """The same file in each Debian from this machine's on, with nothing installed but the base system."""
    releases = ["bookworm", "trixie", "testing"]
    for number, release in enumerate(releases[releases.index(release_name()):], 3):
        try:
            base = prepared(PACKAGES / release, ["mount"], release)
        except RuntimeError as error:
            print(f"not run on {release}, which cannot be installed here: {error}")
            continue
        with contextlib.closing(Debian(switch, number, folder, base)) as debian:
            shutil.copy(tarball, debian.root / "tmp")
            debian.run(f"mkdir -p /opt/kubernetes/bin && tar -C /opt/kubernetes/bin -xf /tmp/{tarball.name}")
            libraries = debian.run("ldd /opt/kubernetes/bin/trireme").stdout
            check(f"{release}: the program needs only glibc", set(re.findall(r"(lib\w+)\S* =>", libraries)) <= {"libc", "libm"}, libraries)
            refusal = debian.run("/opt/kubernetes/bin/trireme install", check=False).stderr
            check(f"{release}: install names what the host lacks", "apt-get install containerd" in refusal, refusal)
            pods = debian.run("""cd /opt/kubernetes/bin; export KUBECONFIG=/tmp/data/admin.kubeconfig
                ./trireme up --no-node --data-dir /tmp/data --ready-file /tmp/ready >&2 &
                until [ -e /tmp/ready ] || ! kill -0 $!; do sleep 0.1; done
                ./kubecfg -c trireme-doc/examples/redis.json create /pods; kill $!; wait $!""").stdout
            check(f"{release}: a control plane takes the guide's pod", "redis" in pods, pods)
    licences = subprocess.run(["tar", "-xOf", tarball, "trireme-doc/docs/licences/README"], check=True, capture_output=True, text=True).stdout
    check("the tarball has the licences", all(name in licences for name in ("openssl", "grpc", "boost", "simdjson")), licences)
    sbom = subprocess.run(["tar", "-xOf", tarball, "trireme-doc/docs/licences/sbom.cdx.json"], check=True, capture_output=True, text=True).stdout
    check("the tarball has a bill of materials", all(f"pkg:{name}@" in sbom for name in ("deb/debian/openssl", "npm/preact")), sbom)


def debian_for(package):
    return prepared(PACKAGES, [*dependencies(package), "kubernetes-client", "systemd"])


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--trireme", help="default: the portable program, which is built")
    parser.add_argument("--images", required=True)
    options = parser.parse_args()
    reason = why_no_root() or machines.why_no_machines() or why_no_images(options.images)
    if reason:
        print(f"skipped: {reason}")
        return SKIPPED
    PACKAGES.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=PACKAGES, prefix="test-") as name, contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        first, later, components = build_packages(options.trireme, folder)
        try:
            base = debian_for(first)
        except RuntimeError as error:
            print(f"skipped: no Debian can be installed here: {error}")
            return SKIPPED
        switch = machines.Switch.create(options.trireme or ROOT / "build/release/bin/trireme", folder / "switch")
        cleanup.callback(switch.machine.close)
        debian, other = (Debian(switch, number, folder, base) for number in (1, 2))
        for each in (debian, other):
            cleanup.callback(each.close)
            each.boot(each.group, each.log)
        archives = write_archives(options.images, base, folder)
        use_tarball(next(folder.glob("trireme_*.tar.gz")), switch, folder)
        try:
            before = debian.picture()
            use_packages(debian, first, later, archives)
            check("purged it leaves nothing", *debian.same_as(before))
            join_machine(debian, other, later, archives)
            check("purged on both they leave nothing", *debian.same_as(before))
            use_components(debian, first, components, archives)
            check("purged they leave nothing", *debian.same_as(before))
            crashes = Crashes()
            crashes.examine_files([debian.log, other.log])
            check("no service has crashed", not crashes, crashes)
        except BaseException:
            for each in (debian, other):
                print(f"--- log of {each.name}'s services\n{last_lines(each.log)}", flush=True)
            raise
    return 0


if __name__ == "__main__":
    sys.exit(main())
