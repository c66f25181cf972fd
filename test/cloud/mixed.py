#!/usr/bin/env python3
"""A Trireme node joins a cluster of the real kubeadm, or a node of kubeadm joins Trireme, by the commands of the manual.

    mixed.py PROGRAM to-kubeadm|from-kubeadm
"""

import re
import shutil
import sys

from harness import kubeconfigs, nodes
from harness.differential.clusters import upstream_programs
from harness.manual import commands_of
from harness.processes import ROOT, SKIPPED, conclude, exit_on_sigterm
from harness.services import UnderSystemd, copy_program
from harness.takeover import kubeadm_cluster
from harness.takeover.testbed import IMAGES, UPSTREAM, Host, Testbed, check, expect
from harness.takeover.workloads import all_objects, declared

PROGRAM = UnderSystemd.PROGRAM


def check_pods_work(bed: Testbed) -> None:
    """A pod on each node: logs, exec, DNS, a Service, and the way between the nodes."""
    for host in bed.hosts:
        bed.kubectl("run", host.name, "--image=busybox", "--port=80", "--expose", f'--overrides={{"spec": {{"nodeName": "{host.name}"}}}}',
                    "--command", "--", "sh", "-c", "trap exit TERM; hostname | tee /tmp/index.html; httpd -f -h /tmp & wait")
    for own, other in (bed.hosts, bed.hosts[::-1]):
        expect(lambda own=own: bed.kubectl("logs", own.name, check=False), own.name)
        expect(lambda own=own, other=other: bed.kubectl("exec", own.name, "--", "timeout", "2", "wget", "-qO-", other.name, check=False), other.name)


def run_manual(host: Host, page: str, words: str, invitation: str = "") -> None:
    """`invitation` takes the place of the manual's address, token and hash."""
    script = "\n".join(commands_of(page, words))
    host.run(re.sub(r"192\.0\.2\.1:6443 --token .*…", invitation, script))


def to_kubeadm(bed: Testbed) -> None:
    server, new = bed.hosts
    kubeadm_cluster.prepare_network(bed, server)
    kubeadm_cluster.prepare_network(bed, new)
    bed.hosts = [server]
    kubeadm_cluster.create(bed)
    bed.hosts = [server, new]
    bed.kubectl("-n", "kube-system", "rollout", "status", "deployment/coredns")
    invitation = server.output("kubeadm token create --print-join-command").removeprefix("kubeadm join ")
    before = {key: declared(each) for key, each in all_objects(bed).items()}
    kubeadm_cluster.prepare_runtime(new)
    copy_program(bed.trireme, new.path(PROGRAM))
    run_manual(new, "migrating.md", "install join", invitation)
    expect(lambda: bed.field("{.status.numberReady}", "-n", "kube-system", "daemonset/kube-proxy"), "2")
    after = {key: declared(each) for key, each in all_objects(bed).items()}
    changed = {key for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
    check(all(name == new.name or (kind == "Pod" and name.startswith("kube-proxy-")) for kind, _, name in changed), changed)
    check_pods_work(bed)
    check("trireme" not in new.output("nft list tables | grep -E 'proxy|overlay|policy'"), "a built-in part runs beside the cluster's")
    print(new.run(f"{PROGRAM} status").stdout)
    bed.kubectl("drain", new.name, "--ignore-daemonsets", "--force")
    new.run(f"{PROGRAM} uninstall")
    check(new.path("/etc/cni/net.d/10-foreign.conf").exists(), "the cluster's network configuration is gone")


def from_kubeadm(bed: Testbed) -> None:
    server, new = bed.hosts
    service = UnderSystemd(server, bed.trireme)
    service.install(["server"], [])
    kubeconfigs.publish(service.run("kubeconfig").stdout, bed.kubeconfig)
    bed.kubectl("apply", "-f", ROOT / "deploy/examples/kubeadm-nodes.yaml")
    kubeadm_cluster.prepare(new)
    new.write("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--fail-swap-on=false --eviction-hard=nodefs.available<1%\n")  # as the test machine needs
    copy_program(bed.trireme, new.path(PROGRAM))
    invitation = service.run("token", "create", "--print-join-command").stdout.strip().removeprefix("trireme join ")
    run_manual(new, "migrating.md", "kubeadm join", invitation.replace("--ca-hash", "--discovery-token-ca-cert-hash") + " --ignore-preflight-errors=all")
    check_pods_work(bed)
    print(service.run("status").stdout)


def main() -> int:
    programs, why_not = upstream_programs()
    missing = [name for name in UPSTREAM if not shutil.which(name, path=programs)] + [name for name in ("etcd", "systemctl") if not shutil.which(name)]
    if reason := nodes.why_no_nodes(IMAGES) or why_not or (missing and f"needs {', '.join(missing)}"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with Testbed(sys.argv[1], programs, 2) as bed:
        {"to-kubeadm": to_kubeadm, "from-kubeadm": from_kubeadm}[sys.argv[2]](bed)
    return 0


if __name__ == "__main__":
    conclude(main)
