"""Machines with their own /etc, /usr, /var/lib, control groups and systemd, so that each can have a whole installation in the usual places."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from .. import kubeconfigs, machines, nodes
from ..processes import ROOT, SLOWDOWN, START_TIMEOUT, Registry, last_lines, wait_until

IMAGES = ROOT / "build/images"
UPSTREAM = ("kubeadm", "kubelet", "kube-proxy", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "helm", "coredns")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# $1 is the machine's folder, $2 upstream's programs.
OWN_INSTALLATION = r"""
# Trireme leaves a note beneath the mount at /var/lib, so /var needs a layer too.
for path in /usr /opt /root /var; do
  mkdir -p "$1/etc/layers$path/upper" "$1/etc/layers$path/work"
  mount -t overlay overlay -o "lowerdir=$path,upperdir=$1/etc/layers$path/upper,workdir=$1/etc/layers$path/work" "$path"
done
for path in /var/lib /var/log; do mkdir -p "$1$path" && mount --bind "$1$path" "$path"; done
mount -t tmpfs tmpfs /run
mount --make-rshared /
rm -rf /etc/cni /etc/containerd /etc/crictl.yaml /etc/kubernetes /etc/rancher /etc/trireme /opt/cni /root/.kube /usr/local/bin /etc/systemd/system
mkdir -p /usr/local/bin /usr/local/upstream
mount --bind "$2" /usr/local/upstream
"""
# systemd starts none of the host's services, and has no journal. $1 is the machine's control group.
BARE_SYSTEMD = r"""
mkdir -p /etc/systemd/system /etc/systemd/system.conf.d
rm -rf /usr/lib/systemd/system/*.wants /etc/systemd/system/*.wants /usr/lib/systemd/system-generators
for name in sysinit basic multi-user network-online time-sync; do printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/$name.target; done
printf '[Manager]\nDefaultStandardOutput=append:/var/log/services.log\n' >/etc/systemd/system.conf.d/log.conf
for groups in /sys/fs/cgroup /sys/fs/cgroup/*; do
  if [ ! -L "$groups" ] && [ -e "$groups/$1/cgroup.procs" ]; then mount --bind "$groups/$1" "$groups"; fi
done
"""
# systemd must be the first process of a namespace. The machine's first process stays, because it holds the others.
START_SYSTEMD = r"""
for file in /sys/fs/cgroup/*/cgroup.procs; do echo 0 >"$file"; done
exec nsenter --target=1 --cgroup unshare --pid --fork --mount --propagation=unchanged sh -ec '
  mount --make-private /proc; mount -t proc proc /proc
  exec env -i container=other /lib/systemd/systemd --system --unit=multi-user.target --log-target=console'
"""


def unit(command, more=""):
    """As the units of k3s, containerd and the kubelet are."""
    return f"[Install]\nWantedBy=multi-user.target\n[Service]\nKillMode=process\nDelegate=yes\nRestart=always\nRestartSec=1\n{more}ExecStart={command}\n"


def check(condition, message):
    if not condition:
        raise AssertionError(message)


def expect(ask, wanted, timeout=120):
    """Until `ask()` returns `wanted`."""
    answers = []
    fits = wait_until(lambda: answers.append(ask()) or answers[-1] == wanted, timeout * SLOWDOWN, 0.5)
    check(fits, f"expected {wanted!r}, got {answers[-1]!r}")


class Host:
    def __init__(self, machine):
        self.machine, self.name, self.address = machine, machine.name, machine.address

    def boot(self, group, log):
        """Commands run beside systemd from now on."""
        self.machine.run("sh", "-ec", BARE_SYSTEMD, "sh", group)
        pid = self.machine.spawn(["sh", "-ec", START_SYSTEMD], log).pid
        wait_until(self.path("/run/systemd/private").exists, START_TIMEOUT)
        while pathlib.Path(f"/proc/{pid}/comm").read_text() != "systemd\n":
            pid = int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
        self.machine.pid = pid
        self.run("systemctl is-system-running --wait")
        self.machine.run("sh", input=(ROOT / "test/harness/own_kernel_settings.sh").read_text())  # The machine has its own /root and /opt.

    def run(self, script, check=True, **options):
        return self.machine.run("env", "-i", f"PATH={PATH}", "HOME=/root", "bash", "-ec", script, check=check, **options)

    def output(self, script):
        return self.run(script, check=False).stdout.strip()

    def path(self, name):
        return pathlib.Path(f"/proc/{self.machine.pid}/root{name}")

    def write(self, name, content, mode=0o644):
        path = self.path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        path.chmod(mode)


class Testbed:
    def __init__(self, trireme, programs, count):
        self.trireme, self.programs, self.count = os.path.abspath(trireme), pathlib.Path(programs), count
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="trireme-"))
        self.folder.chmod(0o755)
        self.kubeconfig = self.folder / "kubeconfig"  # the former cluster's; it is never replaced
        self.hosts = []
        self._cleanup = contextlib.ExitStack()

    def __enter__(self):
        with self._cleanup as cleanup:
            cleanup.callback(shutil.rmtree, self.folder, ignore_errors=True)
            self.switch = machines.Switch.create(self.trireme, self.folder / "switch")
            cleanup.callback(self.switch.machine.close)
            kubeconfigs.prepare(self.folder)
            for number in range(1, self.count + 1):
                self.hosts.append(self._add_host(number, cleanup))
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, kind, *_):
        if kind:
            print(self.kubectl("get", "nodes,pods", "-A", "-o", "wide", "--request-timeout=5s", check=False))
            for log in self.folder.glob("*/var/log/services.log"):
                print(f"--- {log.relative_to(self.folder)}\n{last_lines(log, 40)}", flush=True)
        self._cleanup.close()

    def _add_host(self, number, cleanup):
        group = f"{self.folder.name}-{number}"
        cleanup.callback(lambda: [nodes.remove_group(each) for each in nodes.folders_of_group(group)])
        machine = self.switch.add_machine(f"node-{number}", number, self.folder / f"node-{number}", [f"--cgroup=/{group}"])
        cleanup.callback(machine.close)
        machine.run("sh", "-ec", OWN_INSTALLATION, "sh", machine.folder, self.programs)
        Registry(IMAGES, machine.folder / "images", 5000, machine.enter())
        host = Host(machine)
        host.boot(group, machine.folder / "var/log/services.log")
        links = {name: f"/usr/local/upstream/{name}" for name in UPSTREAM} | {"trireme": self.trireme, "flanneld": self.trireme, "modprobe": "/bin/true"}
        for name, target in links.items():
            host.path(f"/usr/local/bin/{name}").symlink_to(target)
        host.run("sysctl -qw net.ipv4.ip_forward=1")
        return host

    def outside(self, program, *words):
        """The command that runs one of upstream's clients at the switch, with the former cluster's kubeconfig."""
        return [*machines.enter(self.switch.machine.pid, ["net"]), "env", "-i", f"HOME={self.folder}", f"KUBECONFIG={self.kubeconfig}",
                self.programs / program, *map(str, words)]

    def kubectl(self, *words, check=True, input=None, program="kubectl"):
        done = subprocess.run(self.outside(program, *words), capture_output=True, text=True, input=input, check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"{program} {' '.join(map(str, words))}: {done.stderr}")
        return (done.stdout if done.returncode == 0 else done.stderr).strip()

    def apply(self, objects):
        text = objects if isinstance(objects, str) else json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        # The server refuses unknown fields anyway. To validate a List, kubectl would have it build its whole OpenAPI document within 32 s.
        self.kubectl("apply", "--server-side", "--validate=false", "-f-", input=text)

    def get(self, *words):
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def field(self, path, *words):
        return self.kubectl("get", *words, "-o", f"jsonpath={path}", check=False)


def containerd_config(host, file, more="", cni_folder="/etc/cni/net.d"):
    for registry in ("docker.io", "registry.k8s.io"):
        host.write(f"/etc/mirrors/{registry}/hosts.toml", '[host."http://127.0.0.1:5000"]\n  capabilities = ["pull", "resolve"]\n')
    host.write(file, f"""version = 2
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.devmapper"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "registry.k8s.io/pause:3.10"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "{cni_folder}"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "/etc/mirrors"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    {more}
""")


def tag_busybox(host, socket, names):
    """No registry has these names."""
    ctr = f"/usr/bin/ctr --address={socket} --namespace=k8s.io images"
    expect(lambda: host.run(f"{ctr} list", check=False).returncode, 0)
    host.run(f"{ctr} pull --hosts-dir=/etc/mirrors docker.io/library/busybox:latest; {ctr} tag docker.io/library/busybox:latest {' '.join(names)}")
