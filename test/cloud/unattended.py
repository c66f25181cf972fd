#!/usr/bin/env python3
"""Three servers and five nodes boot in a random order, by the real cloud-init and the user data of docs/clouds.md.

    unattended.py PROGRAM

Debian's cloud-init is unpacked into the machines, and not installed. It reads a local seed, and has no other data source.
"""

import concurrent.futures
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time

from harness import kubeconfigs, nodes
from harness.manual import commands_of
from harness.processes import SKIPPED, conclude, exit_on_sigterm, storm_seed
from harness.services import UnderSystemd, copy_program
from harness.takeover.testbed import IMAGES, Host, Testbed, check, expect

SERVERS, NODES = 3, 5
PROGRAM = UnderSystemd.PROGRAM
PACKAGES = ("cloud-init python3-jinja2 python3-markupsafe python3-yaml python3-jsonpatch python3-json-pointer python3-configobj python3-six python3-requests "
            "python3-urllib3 python3-idna python3-certifi python3-chardet python3-charset-normalizer python3-netifaces python3-serial python3-oauthlib").split()
# The other modules would change disks and users, which the machines share with the host.
SETTINGS = {"datasource_list": ["NoCloud"], "network": {"config": "disabled"}, "system_info": {"distro": "debian"},
            "cloud_init_modules": ["write-files"], "cloud_config_modules": ["runcmd"], "cloud_final_modules": ["scripts-user"]}
STAGES = ("init --local", "init", "modules --mode=config", "modules --mode=final")


def make_user_data(bed: Testbed) -> None:
    served = bed.folder / "served"
    copy_program(bed.trireme, served / "trireme")
    subprocess.run("tar -c trireme | gzip -1 >trireme.tar.gz", shell=True, cwd=served, check=True)
    bed.switch.machine.spawn([sys.executable, "-m", "http.server", "--directory", served, "8000"], bed.folder / "served.log")
    mirror = "echo 'registry-mirror: [docker.io=http://127.0.0.1:5000]' | tee -a secrets/*.yaml"
    script = [*commands_of("clouds.md", "token prepare"), mirror, *commands_of("clouds.md", "user_data")]
    subprocess.run(["sh", "-ec", "\n".join(script)], cwd=bed.folder, check=True,
                   env={"PATH": f"{served}:/usr/bin:/bin", "URL": f"http://{bed.switch.machine.address}:8000/trireme.tar.gz"})


def prepare(bed: Testbed, host: Host, packages: pathlib.Path) -> None:
    host.run(f"rm /usr/local/bin/trireme; rm -rf /etc/cloud; for each in {packages}/*.deb; do dpkg-deb --fsys-tarfile $each | "
             "tar -x -C / --keep-directory-symlink --exclude=./etc --exclude=systemd --exclude=udev --exclude=doc; done")
    host.write("/etc/cloud/cloud.cfg", SETTINGS)
    role = "server" if host.machine.number <= SERVERS else "node"
    host.write("/var/lib/cloud/seed/nocloud/user-data", (bed.folder / f"secrets/{role}-user-data").read_text())
    host.write("/var/lib/cloud/seed/nocloud/meta-data", {"instance-id": host.name})


def boot(host: Host, delay: float) -> None:
    """The commands run twice, as a provisioner's do after a time-out."""
    time.sleep(delay)
    host.run("; ".join(f"cloud-init {stage}" for stage in STAGES))
    time.sleep(delay / 4)
    host.run("sh -e /var/lib/cloud/instance/scripts/runcmd")


def verify(bed: Testbed) -> None:
    first, *others = bed.hosts[:SERVERS]
    expect(first.path("/var/lib/trireme/admin.kubeconfig").exists, True)
    kubeconfigs.publish(first.output(f"{PROGRAM} kubeconfig"), bed.kubeconfig)
    expect(lambda: bed.field('{.items[*].status.conditions[?(@.type=="Ready")].status}', "nodes").split(), ["True"] * len(bed.hosts), 400)
    uid = bed.field("{.metadata.uid}", "namespace/kube-system")
    for host in others:
        expect(lambda host=host: bed.field("{.metadata.uid}", "namespace/kube-system", f"--server=https://{host.address}:6443"), uid)
    expect(lambda: first.output(f"{PROGRAM} server list | grep -c node-"), str(SERVERS))
    expect(lambda: first.run(f"{PROGRAM} status", check=False).returncode, 0)
    check(not any(host.path("/var/lib/trireme/pki/ca.key").exists() for host in bed.hosts[SERVERS:]), "a node has the CA's key")
    bed.kubectl("run", "last", "--image=busybox", "--restart=Never", f'--overrides={{"spec": {{"nodeName": "{bed.hosts[-1].name}"}}}}', "--", "echo", "hello")
    expect(lambda: bed.kubectl("logs", "last", check=False), "hello")


def main() -> int:
    kubectl = shutil.which("kubectl")
    missing = [name for name in ("etcd", "systemctl", "apt-get", "kubectl") if not shutil.which(name)]
    with tempfile.TemporaryDirectory() as folder:
        reason = nodes.why_no_nodes(IMAGES) or (missing and f"needs {', '.join(missing)}")
        if reason or not kubectl or subprocess.run(["apt-get", "download", "-qq", *PACKAGES], cwd=folder, check=False).returncode != 0:
            print(f"skipped: {reason or 'needs the packages of cloud-init'}")
            return SKIPPED
        shutil.copy(kubectl, folder)
        exit_on_sigterm()
        chance = random.Random(storm_seed())
        with Testbed(sys.argv[1], folder, SERVERS + NODES) as bed, concurrent.futures.ThreadPoolExecutor(len(bed.hosts)) as pool:
            make_user_data(bed)
            for host in bed.hosts:
                prepare(bed, host, pathlib.Path(folder))
            list(pool.map(boot, bed.hosts, [chance.uniform(0, 20) for _ in bed.hosts]))
            verify(bed)
    return 0


if __name__ == "__main__":
    conclude(main)
