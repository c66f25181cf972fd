"""A machine's kernel settings, firewall, routes, mounts, units and files, compared with an earlier state."""

import re

from ..machines import Machine
from ..processes import ROOT

# $1 is the machine's folder. The upper layers there hold exactly the files that the machine has changed (machines.py, testbed.py).
# Kernel settings that no namespace separates are left out, except the kubelet's, because other tests run on the same kernel.
STATE = r"""
label() { sed "s|^|$1 |"; }
find /proc/sys/net /proc/sys/vm/{overcommit_memory,panic_on_oom} /proc/sys/kernel/{panic*,hostname,keys} -name 'veth*' -prune -o -type f -perm -644 \
  -exec grep -sH . {} + | sed 's|/proc/sys/|sysctl |'
nft -s list ruleset | awk '/^table/ {table = $2 " " $3; part = ""} /^\t[a-z]/ {part = $2} NF && $1 != "}" {$1 = $1; print table, part ":", $0}' | label firewall
ip -o link | awk '{sub(/[@:].*/, "", $2); print $2, $3, $5}' | label link
ip -o address | awk '{print $2, $4}' | label address
{ ip route show table all; ip rule; } | label route
findmnt -rno TARGET,FSTYPE,VFS-OPTIONS | label mount
[ "$(cat /proc/1/comm)" != systemd ] || systemctl list-units --type=service,timer,socket,path --plain --no-legend | awk '{print $1, $3}' | label unit
files() { [ ! -d "$1" ] || find "$1" -mindepth 1 \( -path "$1/trireme/*" -o -name services.log \) -prune -o -type d -printf "file $2/%P %M %U:%G\n" -o -printf "file $2/%P %M %U:%G %s %T@ %l\n"; }
files "$1/etc/upper" /etc
for path in /usr /opt /root /var; do files "$1/etc/layers$path/upper" $path; done
for path in /var/lib /var/log; do files "$1$path" $path; done
"""
MANUAL = ROOT / "docs/install.md"
SECTION = "## What a running cluster changes on the machine"
# What may differ, by the words with which that section of the manual lists it.
LISTED = {
    "a network bridge `tri…`": r"(link|address|route|sysctl) .*\btri[0-9a-f]{8}\b",
    "a `veth…` link for each pod": r"(link|address|route) .*\bveth[0-9a-f]+\b",
    "`flannel.1`": r"(link|address|route|sysctl) .*\bflannel\.1\b",
    "a link `trireme-svc`": r"(link|address|route|sysctl) .*\btrireme-svc\b",
    "routes for the ranges of pods and services": r"route (unreachable )?10\.(244|96)\.",
    "the address of the cluster DNS on loopback": r"(address lo|route local) 10\.96\.0\.10\b",
    "tables `trireme-…`": r"firewall \w+ trireme-",
    "the chain `TRIREME-FWD`": r"firewall ip6? filter (.*TRIREME-FWD|: table|FORWARD: (chain|type .* policy accept))",
    "IPv4 forwarding": r"sysctl net/ipv4/(ip_forward|conf/\w+/forwarding|conf/all/accept_redirects):",
    "`proxy_delay` and `proxy_ndp`": r"sysctl net/(ipv[46]/neigh/eth0/proxy_delay|ipv6/conf/eth0/proxy_ndp):",
    "`br_netfilter`": r"sysctl net/bridge/bridge-nf-call-ip6?tables:",
    "connection tracking": r"sysctl net/netfilter/nf_conntrack_(max|buckets|tcp_timeout_(established|close_wait)):",
    "mounts of pods": r"mount (\S+/(data|trireme)/(kubelet|containerd)|/var/lib/kubelet|/run/netns/cni-)",
    "`/var/lib/kubelet`, `/var/lib/cni`, `/var/log/pods` and `/var/log/containers`": r"file /var/(lib/(kubelet|cni)|log/(pods|containers))\b",
    "`/etc/cni`, `/opt/cni`, `/etc/containerd` and `/etc/crictl.yaml`": r"file /(etc/cni|opt/cni|etc/containerd|etc/crictl\.yaml)\b",
    "`.trireme-disk-is-missing-…`": r"file /var/lib( d|/\.trireme-disk-is-missing-)",
    "`/var/lib/nginx` or `/var/lib/trireme-nginx-…`": r"file /var/lib/(nginx/|trireme-nginx-)",
    "the program, its units, man pages and completions": r"unit trireme(-node|-upgrade)?\.service|file /(etc|opt|usr/local|var/lib)/\S*trireme[^/ ]* |"
                                                         r"file /(usr/local/share|etc/default|etc/systemd/system)\S* d",
    "the shipped programs": r"file /opt/kubernetes/bin/trireme-programs/",
    "rpm's database": r"file /root/\.rpmdb( d|/rpmdb\.sqlite-(shm|wal) )",
    "`/root/.kube/config`": r"file /root/\.kube( d|/config l)",
}
# An overlay marks an absent file like this. If the mark goes, the file that replaces it has a line of its own.
WHITEOUT = " c--------- "


class HostWatch:
    def __init__(self, machines: list[Machine]) -> None:
        section = MANUAL.read_text().partition(SECTION)[2].partition("\n## ")[0]
        if missing := [words for words in LISTED if words not in section]:
            raise AssertionError(f"{MANUAL} does not list {missing}")
        self._before = {machine: self._state(machine) for machine in machines}

    @staticmethod
    def _state(machine: Machine) -> set[str]:
        return set(machine.run("bash", "-c", STATE, "bash", machine.folder, check=False).stdout.splitlines())

    def unlisted_changes(self) -> list[str]:
        """The differences since the construction that the manual does not list."""
        return [f"{machine.name}: {'-' if line in before else '+'} {line}" for machine, before in self._before.items()
                for line in sorted(before ^ self._state(machine))
                if not any(re.match(each, line) for each in LISTED.values()) and not (line in before and WHITEOUT in line)]
