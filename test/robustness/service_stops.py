#!/usr/bin/env python3
"""What a restart, a stop and a removal of the service cost under a real systemd.

    service_stops.py TRIREME servers|pods
"""

import os
import shutil
import sys

from harness import nodes
from harness.processes import ROOT, SKIPPED, exit_on_sigterm
from harness.services import blank_machines
from harness.takeover.testbed import check, expect

POD = """{apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {volumes: [{name: data, hostPath: {path: /var/lib/records, type: DirectoryOrCreate}}],
  containers: [{name: db, image: busybox, volumeMounts: [{name: data, mountPath: /data}], lifecycle: {preStop: {sleep: {seconds: 5}}},
    command: [sh, -c, "trap 'echo saved >>/data/log; exit' TERM; echo started >>/data/log; sleep 600 & wait"]}]}}"""


def servers(first, second):
    """Two servers need both members of etcd. A restart of one leaves its member running, as a kill does; a stop ends it."""
    host = first.host
    first.install(["server"], ["--etcd", "--no-node"])
    second.install(first.run("token", "create", "--control-plane", "--print-join-command").stdout.split()[1:], ["--no-node"])
    expect(lambda: "node-2" in (first.data / "etcd-members.json").read_text(), True)
    expect(lambda: first.run("server", "list").stdout.count("voter"), 2)
    member = host.output("cat /var/lib/trireme/etcd/etcd.pid")

    host.write("/etc/systemd/system/trireme.service.d/hold.conf", "[Service]\nExecStartPre=sh -c 'while [ -e /run/hold ]; do sleep 0.1; done'\n")
    host.run("systemctl daemon-reload; touch /run/hold; systemctl restart --no-block trireme")
    expect(lambda: host.output("systemctl show --property=SubState --value trireme"), "start-pre")
    second.run("token", "create")  # A write needs the quorum.
    host.run("rm /run/hold; systemctl start trireme")
    check(host.output("cat /var/lib/trireme/etcd/etcd.pid") == member, "the start has replaced the member")

    # An outdated member is still renewed.
    host.write("/etc/trireme/environment", "GOGC=80\n")
    host.run("systemctl restart trireme")
    renewed = host.output("cat /var/lib/trireme/etcd/etcd.pid")
    check("GOGC=80" in host.output(f"cat /proc/{renewed}/environ"), "the restart has kept an outdated member")

    first.stop()
    check(not host.path(f"/proc/{renewed}").exists(), "the stop has left the member running")


def pods(server):
    host, data = server.host, "/var/lib/elsewhere"

    def expect_records(*records):
        expect(lambda: host.output("cat /var/lib/records/log").split(), list(records))

    server.install(["server"], [f"--data-dir={data}"])
    host.write(f"{data}/static-pods/db.yaml", POD)
    expect_records("started")

    # A restart keeps a containerd that works, if the new one could not start.
    containerd = host.output(f"cat {data}/containerd/containerd.pid")
    host.write(f"{data}/containerd/conf.d/typo.toml", "[plugins\n")
    host.run("systemctl restart trireme")
    expect(lambda: "containerd keeps its earlier configuration" in server.run("status", check=False).stdout, True)
    check(host.path(f"/proc/{containerd}").exists(), "the restart has ended containerd")
    host.run(f"rm {data}/containerd/conf.d/typo.toml")

    # The package's script finds the data folder in the settings.
    shutil.copy(ROOT / "packaging/debian/trireme.prerm", host.path("/run/prerm"))
    server.stop()
    host.run(f"PATH={os.path.dirname(server.PROGRAM)}:$PATH sh /run/prerm remove")
    expect_records("started", "saved")

    # With stop-pods, the pod's grace period counts, and not the unit's timeout.
    host.write("/etc/systemd/system/trireme.service.d/brief.conf", "[Service]\nTimeoutStopSec=3\n")
    server.install(["server"], ["--stop-pods"])
    expect_records("started", "saved", "started")
    server.stop()
    expect(lambda: host.output("systemctl show --property=Result --value trireme"), "success", 0)
    expect_records("started", "saved", "started", "saved")


def main():
    if reason := nodes.why_no_nodes(ROOT / "build/images"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    scenario, count = {"servers": (servers, 2), "pods": (pods, 1)}[sys.argv[2]]
    with blank_machines(os.path.abspath(sys.argv[1]), count, systemd=True) as (_, services):
        scenario(*services)
    return 0


if __name__ == "__main__":
    sys.exit(main())
