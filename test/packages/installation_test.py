#!/usr/bin/env python3
"""Installs, upgrades and uninstalls a full release under a real systemd.

    installation_test.py PROGRAM SCENARIO [--shipped]

The release's programs are copies of this machine's. With --shipped they are those of tools/programs.py, which needs Go.
The scenario `packaged` builds the release's files, unless $TRIREME_PACKAGES names a folder with them.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.parse

from harness import nodes
from harness.processes import ROOT, SKIPPED, exit_on_sigterm
from harness.release import ARCHITECTURES, copies_of_hosts_programs, make_release, shipped_programs
from harness.takeover.testbed import Testbed, check, expect

FOLDER = "/opt/kubernetes/bin"
PROGRAM = f"{FOLDER}/trireme"
MIRROR = "--registry-mirror=docker.io=http://127.0.0.1:5000"
FILES = "find /etc /opt /usr/local /var/lib /root/.kube/config -not -path '/etc/layers/*' -not -path '/usr/local/upstream/*' -not -type d 2>/dev/null | sort"
KEEPER = """
{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "keeper"}, "spec": {"terminationGracePeriodSeconds": 1,
 "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
 "containers": [{"name": "main", "image": "busybox", "command": ["sh", "-c", "echo start >>/data/index.html; exec httpd -f -h /data"],
   "ports": [{"containerPort": 80, "hostPort": 8080}], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}
"""


class Machine:
    def __init__(self, bed, programs):
        self.bed, self.host, self.programs = bed, bed.hosts[0], programs
        self.run, self.output = self.host.run, self.host.output
        self.run("rm /usr/local/bin/*; mkdir /var/lib/nginx")

    def release(self, name, **options):
        return make_release(self.bed.trireme, self.bed.folder / name, self.bed.folder / "key", **{"programs": self.programs, **options})

    def unpack(self, tarball):
        self.run(f"mkdir -p {FOLDER}; tar -C {FOLDER} -xf {tarball}")

    def hide(self, *names):
        self.run(f"rm -rf /usr/lib/cni; for name in {' '.join(names)}; do rm -f /usr/bin/$name /usr/sbin/$name; done")

    def refuses(self, command, words):
        done = self.run(f"{command} 2>&1", check=False)
        check(done.returncode != 0 and words in done.stdout, f"{command} was to fail with {words!r}:\n{done.stdout}")

    def start_keeper(self):
        expect(lambda: self.output("kubectl get serviceaccount default -o name"), "serviceaccount/default")
        self.run("kubectl create -f -", input=KEEPER)
        self.check_keeper()

    def check_keeper(self, starts=1):
        expect(lambda: self.output("curl -s -m 3 http://127.0.0.1:8080/ | wc -l"), str(starts))
        expect(lambda: self.output("kubectl exec keeper -- echo ok"), "ok")

    def process(self, name):
        return self.output(f"cat /var/lib/trireme/{name}.pid")

    def program_of(self, name):
        return self.output(f"readlink /proc/{self.process(name)}/exe")


def whole_life(machine):
    """A host without container programs: the install script, two upgrades, one that fails, the way back, and the uninstallation."""
    machine.hide("containerd", "containerd-shim-runc-v2", "ctr", "runc", "etcd", "nginx", "kubectl", "iptables")
    machine.run("sed -i /^www-data/d /etc/passwd /etc/group")
    before = machine.output(FILES)
    first, key = machine.release("first"), machine.bed.folder / "key.pub"
    script = f"{ROOT}/packaging/install.sh {first.parent} {key} --ingress --etcd {MIRROR}"
    for file, words in ((first, "is not the file"), (first.with_name("SHA256SUMS"), "is not signed")):
        size = file.stat().st_size
        machine.run(f"echo >>{file}")
        machine.refuses(script, words)
        machine.run(f"truncate -s {size} {file}; [ ! -e {FOLDER} ]")
    check("reaches DNS and the API's Service; the ingress answers" in machine.run(f"umask 077; {script}").stdout, "install has run no trial")
    machine.start_keeper()
    # A runc that an upgrade replaces must reach the containerd and the shims that stay.
    machine.run(f"grep -qz ^PATH=/var/lib/trireme/programs: /proc/{machine.process('containerd/containerd')}/environ")
    kept = ("containerd/containerd", "ingress/nginx")
    processes = [machine.process(each) for each in kept]

    machine.refuses(f"trireme upgrade {machine.release('small', programs=None)}", "trireme-full")
    for name in ("second", "third"):
        machine.run(f"trireme upgrade {machine.release(name)}")
    check(processes == [machine.process(each) for each in kept], "an unchanged program was renewed")
    check("still runs" not in machine.run("trireme status").stdout, "status calls an unchanged program outdated")
    machine.refuses(f"trireme upgrade --timeout=5s {machine.release('broken', broken=True)}", "runs again")
    check(len(machine.output(f"ls {FOLDER}/trireme-programs").split()) == 2, "the programs of other builds than the last two are left")
    machine.run("trireme upgrade --back")
    check(machine.output(f"ls -d {FOLDER}/trireme-programs/*") == machine.output("readlink /var/lib/trireme/programs"), "the way back has kept other programs")
    machine.check_keeper()  # Its shim has lost the folder from which it was started.

    machine.refuses("trireme uninstall", "--delete-volumes")
    machine.run(f"trireme uninstall --keep-data; [ ! -e {FOLDER} ]; {script}")
    machine.check_keeper(starts=2)
    machine.run("trireme uninstall --delete-volumes")
    left = set(machine.output(FILES).splitlines()) ^ set(before.splitlines())
    check(not left and not machine.output("pgrep -l 'trireme|containerd|nginx|etcd|httpd'"), f"the uninstallation has left {left}")


def difficult_host(machine):
    """Old programs and a LAN in the range of services are refused; a read-only /usr and a data disk without overlays work; the operator changes over to shipped programs."""
    machine.unpack(machine.release("small", programs=None))
    for name, version, flag in (("nginx", "nginx/1.18.0 (Ubuntu)", "--ingress"), ("etcd", "etcd Version: 3.3.25", "--etcd")):
        machine.host.write(f"/usr/local/bin/{name}", f"#!/bin/sh\necho '{version}'\n", 0o755)
        machine.refuses(f"{PROGRAM} install {flag}", "is too old")
        machine.run(f"rm /usr/local/bin/{name}; [ ! -e /etc/trireme ]")
    machine.refuses(f"{PROGRAM} install --programs=shipped", "this release has none")
    machine.run("ip address add 10.96.0.50/24 dev eth0; : >/etc/hosts")
    machine.refuses(f"{PROGRAM} install", "the address of eth0, 10.96.0.50, is in the range of services")
    machine.refuses(f"{PROGRAM} install", "/etc/hosts lacks localhost")
    machine.run("ip address delete 10.96.0.50/24 dev eth0; echo 127.0.0.1 localhost >>/etc/hosts; [ ! -e /etc/trireme ]")
    machine.run(f"ln -s {shutil.which('kubectl')} /usr/local/bin/; mount -o remount,bind,ro /usr")
    # An overlay cannot be the upper layer of another.
    machine.run("cd /var/lib; mkdir trireme lower upper work; mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work trireme")
    machine.run(f"{PROGRAM} install --etcd {MIRROR}; [ -L /opt/bin/trireme ]")
    check("slow copy" in machine.output(f"{PROGRAM} doctor"), "doctor does not mention the snapshotter")
    machine.start_keeper()

    machine.run(f"{PROGRAM} upgrade {machine.release('full')}")
    check(machine.program_of("containerd/containerd").startswith("/usr/"), "an upgrade has changed the programs by itself")
    machine.run("systemctl stop trireme; echo 3.2.0 >/var/lib/trireme/etcd/data-version")
    machine.refuses(f"{PROGRAM} install --programs=shipped", "cannot take over the data of etcd 3.2")
    machine.run(f"rm /var/lib/trireme/etcd/data-version; {PROGRAM} install --programs=shipped")
    for name in ("containerd/containerd", "etcd/etcd"):
        check(machine.program_of(name).startswith(FOLDER), f"{name} is not the shipped one")
    machine.check_keeper()
    machine.refuses(f"{PROGRAM} upgrade --back", "nothing was changed")

    machine.run("mount -o remount,bind,rw /usr")
    machine.host.write("/usr/local/sbin/containerd", "#!/bin/sh\necho containerd 0.9.0\n", 0o755)
    machine.refuses(f"{PROGRAM} install --programs=host", "containerd 0.9.0 cannot read the data")
    # The host's etcd may be older than the shipped one, and then the server would not start at all.
    machine.run("cp /var/lib/trireme/programs/etcd /usr/local/sbin/")
    machine.run("sed -i '/^programs:/s/shipped/host/' /etc/trireme/config.yaml; systemctl restart trireme; [ -L /var/lib/trireme/programs ]")
    expect(lambda: machine.output(f"{PROGRAM} status | grep -c -m1 'containerd 0.9.0 cannot read'"), "1")


def packaged(machine):
    """The RPM by the real rpm and rpmlint, and the Ignition example by the real Ignition."""
    output = pathlib.Path(os.environ.get("TRIREME_PACKAGES", machine.bed.folder / "packages"))
    if not output.exists():
        subprocess.run([ROOT / "tools/package.sh", "--full", "--output", output], check=True, stdout=subprocess.DEVNULL)
    processor = os.uname().machine
    (rpm,) = output.glob(f"*.{processor}.rpm")
    (tarball,) = output.glob(f"trireme-full_*_linux_{ARCHITECTURES[processor]}.tar.gz")
    check(tarball.stat().st_size <= 120e6, f"the full tarball has {tarball.stat().st_size} bytes")
    subprocess.run(["rpmlint", "--rpmlintrc", ROOT / "packaging/rpm/rpmlintrc", rpm], check=True)
    machine.hide("containerd", "containerd-shim-runc-v2", "ctr", "runc", "etcd", "nginx", "kubectl", "iptables")
    # Debian's packages are not in rpm's database.
    machine.run(f"rpm --install --nodeps --force-debian {rpm}; trireme install --ingress {MIRROR}; [ ! -e /etc/systemd/system/trireme.service ]")
    machine.start_keeper()
    machine.run(f"rpm --upgrade --nodeps --force-debian --replacepkgs {rpm}")
    machine.check_keeper()
    machine.refuses("trireme uninstall --keep-data", "belongs to a package")
    machine.run("rpm --erase --nodeps --force-debian trireme; ! pgrep 'trireme|containerd|httpd'; [ ! -L /usr/local/bin/kubectl ]")

    subprocess.run([ROOT / "tools/fetch_package.sh", ROOT / "build/ignition", "bookworm", "ignition"], check=True)
    example = json.loads((ROOT / "deploy/examples/ignition.json").read_text())
    checksum = subprocess.run(["sha256sum", tarball], check=True, capture_output=True, text=True).stdout.split()[0]
    example["storage"]["files"][0]["contents"] = {"source": f"http://127.0.0.1:8000/{tarball.name}", "verification": {"hash": f"sha256-{checksum}"}}
    example["storage"]["files"][1]["contents"]["source"] += urllib.parse.quote("registry-mirror: [docker.io=http://127.0.0.1:5000]\n")
    machine.host.write("/run/example.ign", example)
    machine.host.machine.spawn([sys.executable, "-m", "http.server", "--bind=127.0.0.1", f"--directory={output}"], machine.bed.folder / "server.log")
    # Ignition always labels what it has written, and this machine has no SELinux.
    machine.run("mkdir -p /etc/selinux; echo SELINUXTYPE=none >/etc/selinux/config; ln -s /bin/true /usr/local/bin/setfiles")
    machine.run(f"""rm -rf /etc/trireme; {ROOT}/build/ignition/usr/bin/ignition-validate /run/example.ign; mkdir /run/sysroot; mount --rbind / /run/sysroot
        for stage in fetch files; do
          IGNITION_CONFIG_FILE=/run/example.ign {ROOT}/build/ignition/usr/lib/dracut/modules.d/30ignition/ignition --platform=file --root=/run/sysroot --stage=$stage --log-to-stdout
        done
        systemctl preset trireme-first-boot; [ -L /etc/systemd/system/multi-user.target.wants/trireme-first-boot.service ]; systemctl start trireme-first-boot""")
    machine.check_keeper(starts=2)
    machine.run("curl -s http://127.0.0.1/; [ ! -e /var/tmp/trireme-full.tar.gz ]")


def main():
    program, scenario, *flags = sys.argv[1:]
    if reason := nodes.why_no_nodes(ROOT / "build/images") or (flags and not shutil.which("go") and "needs Go"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with tempfile.TemporaryDirectory() as empty, tempfile.TemporaryDirectory() as copies, Testbed(program, empty, 1) as bed:
        pathlib.Path(empty, "kubectl").symlink_to(shutil.which("kubectl"))  # For the testbed's report of a failure.
        programs = shipped_programs() if flags else copies_of_hosts_programs(pathlib.Path(copies))
        {"whole-life": whole_life, "difficult-host": difficult_host, "packaged": packaged}[scenario](Machine(bed, programs))
    return 0


if __name__ == "__main__":
    sys.exit(main())
