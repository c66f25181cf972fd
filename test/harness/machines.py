"""Machines made of namespaces, joined by a switch: what a test of several nodes runs on.

They are made by the code that makes the nodes of `trireme cluster` (src/cluster/machine.h), but see the host's files.
A machine's eth0 is connected to a bridge in one more machine, the switch, which is
also every machine's default gateway and has no route outward: no packet leaves. Addresses are of the ranges that documents
use (RFC 5737, RFC 3849). When the process that made them ends, however it ends, everything in them ends too.
"""

import os
import pathlib
import shutil
import subprocess

IPV4 = "192.0.2.{}"
IPV4_LENGTH = 24
IPV6 = "2001:db8::{:x}"
IPV6_LENGTH = 64
SWITCH_HOST = 254
# What a node writes below /etc, /run and /var/lib/cni stays in its machine. $1 is the machine's folder.
OWN_FILES = r"""
# The mounts of containers that run outside were copied here, and would keep them busy.
findmnt -rno TARGET,FSTYPE | awk '$1 != "/" && ($2 ~ /^(overlay|nsfs)$/ || $1 ~ /\/(containerd|kubelet)\//) { print $1 }' | tac |
  xargs -r umount --lazy 2>/dev/null || true
for path in /run/netns /run/containerd /var/lib/cni "$1/etc"; do mkdir -p "$path" && mount -t tmpfs tmpfs "$path"; done
mkdir "$1/etc/upper" "$1/etc/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc/upper,workdir=$1/etc/work" /etc
for name in resolv.conf hosts hostname; do mount --bind "$1/$name" "/etc/$name"; done
"""


def why_no_machines():
    if os.geteuid() != 0:
        return "needs root to make namespaces"
    for program in ("unshare", "nsenter", "ip", "nft"):
        if shutil.which(program) is None:
            return f"needs {program}"
    probe = subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "ip", "link", "add", "veth-a",
                            "type", "veth", "peer", "name", "veth-b"], capture_output=True, text=True, check=False)
    return None if probe.returncode == 0 else f"needs namespaces with veth: {probe.stderr.strip()}"


def enter(pid, spaces=("mount", "net", "uts", "ipc", "pid")):
    """The words before a command that make it run in a process's namespaces."""
    return ["nsenter", "--target", str(pid), *(f"--{space}" for space in spaces), "--"]


class Machine:
    def __init__(self, name, number, folder, pid=None):
        """`pid`: of the first process of a machine that another program has made. `Switch` makes new ones."""
        self.name = name
        self.number = number
        self.folder = folder
        self.address = IPV4.format(number)
        self.address6 = IPV6.format(number)
        self.pid = pid  # as seen from outside
        self._holder = None

    def create(self, trireme, flags=()):
        name, folder = self.name, self.folder
        folder.mkdir(parents=True)
        folder.chmod(0o755)
        (folder / "resolv.conf").write_text(f"nameserver {IPV4.format(SWITCH_HOST)}\n")
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n::1 localhost\n{self.address} {name}\n")
        (folder / "hostname").write_text(name + "\n")
        addresses = f"--address={self.address}/{IPV4_LENGTH},{self.address6}/{IPV6_LENGTH}"
        self._holder = subprocess.Popen([trireme, "cluster", "machine", name, addresses, *flags], stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE)
        if self._holder.stdout.readline() != b"ready\n":
            raise RuntimeError(f"machine {name} did not start")
        children = pathlib.Path(f"/proc/{self._holder.pid}/task/{self._holder.pid}/children").read_text()
        self.pid = int(children.split()[0])
        (folder / "machine.pid").write_text(str(self.pid))  # for on.sh
        self.run("sh", "-ec", OWN_FILES, "sh", folder)
        return self

    def enter(self):
        return enter(self.pid)

    def run(self, *words, check=True, **options):
        options = {"capture_output": True, "text": True, **options}
        done = subprocess.run([*self.enter(), *map(str, words)], check=False, **options)
        if check and done.returncode != 0:
            raise RuntimeError(f"on {self.name}: {' '.join(map(str, words))}: {done.stderr or done.stdout}")
        return done

    def shell(self, script, check=True):
        return self.run("bash", "-c", script, check=check)

    def spawn(self, words, log):
        """In the background; ends with the machine at the latest."""
        with open(log, "ab") as out:
            return subprocess.Popen([*self.enter(), *map(str, words)], stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                    start_new_session=True)

    def close(self):
        self._holder.terminate()
        self._holder.wait()
        self._holder.stdout.close()


class Switch:
    """The machines' network, and what can happen to it."""

    def __init__(self, machine, trireme=None):
        self.machine = machine
        self.trireme = trireme

    @staticmethod
    def create(trireme, folder):
        switch = Switch(Machine("switch", SWITCH_HOST, folder).create(trireme), trireme)
        # Only a router answers "network unreachable"; a host drops such packets silently.
        switch.machine.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        return switch

    @staticmethod
    def port(machine):
        return f"port-{machine.number}"

    def add_machine(self, name, number, folder, flags=()):
        machine = Machine(name, number, folder)
        return machine.create(self.trireme, [f"--switch=/proc/{self.machine.pid}/ns/net", f"--port={self.port(machine)}",
                                             f"--gateway={self.machine.address},{self.machine.address6}", *flags])

    def _configure(self, machine):
        """Restores what a lost link has taken away."""
        machine.run("ip", "link", "set", "eth0", "up")
        machine.run("ip", "address", "replace", f"{machine.address}/{IPV4_LENGTH}", "dev", "eth0")
        machine.run("ip", "address", "replace", f"{machine.address6}/{IPV6_LENGTH}", "dev", "eth0", "nodad")
        machine.run("ip", "route", "replace", "default", "via", self.machine.address)
        machine.run("ip", "-6", "route", "replace", "default", "via", self.machine.address6)

    def cut_off(self, machine, how="port"):
        """`port`: the switch's port goes down (the machine sees its cable pulled); `link`: the machine's own interface goes
        down and takes its routes along; `drop`: packets vanish in the switch and nobody sees why."""
        port = self.port(machine)
        if how == "port":
            self.machine.run("ip", "link", "set", port, "down")
        elif how == "link":
            machine.run("ip", "link", "set", "eth0", "down")
        elif how == "drop":
            # By the port, so that traffic of every protocol and of the switch itself is meant.
            self.machine.run("nft", f"table bridge cut-{port} {{\n"
                             f"chain in {{ type filter hook prerouting priority -300; iifname {port} drop; }}\n"
                             f"chain out {{ type filter hook postrouting priority 300; oifname {port} drop; }}\n}}")
        else:
            raise ValueError(f"cannot cut off by {how}: port, link or drop")

    def heal(self, machine):
        port = self.port(machine)
        self.machine.run("nft", "delete", "table", "bridge", f"cut-{port}", check=False)
        self.machine.run("ip", "link", "set", port, "up")
        self._configure(machine)


def picture(machine):
    """What a machine's network consists of, to be compared: rules, links, addresses, routes, namespaces."""
    # The proxy's notes of refused connections come and expire by themselves.
    rules = "nft list ruleset | sed '/set refusals-/,/^\\t}/d'"
    commands = (rules, "ip -o link | sed 's/@.*//; s/^[0-9]*: //'", "ip -o address | awk '{print $2, $3, $4}'",
                "ip route show table all", "ip -6 route show table all", "ip rule", "ip netns", "bridge fdb",
                "cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding",
                "cat /proc/sys/net/bridge/bridge-nf-call-ip*tables 2>/dev/null")
    return "\n".join(f"$ {command}\n{machine.shell(command).stdout}" for command in commands)

