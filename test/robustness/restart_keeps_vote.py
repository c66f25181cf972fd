#!/usr/bin/env python3
"""Two servers under systemd need both members of etcd. A restart of one leaves its member running, as a kill does; a stop ends it."""

import os
import sys

from harness import nodes
from harness.processes import ROOT, SKIPPED, exit_on_sigterm
from harness.services import blank_machines
from harness.takeover.testbed import check, expect


def main():
    if reason := nodes.why_no_nodes(ROOT / "build/images"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with blank_machines(os.path.abspath(sys.argv[1]), 2, systemd=True) as (_, (first, second)):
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
    return 0


if __name__ == "__main__":
    sys.exit(main())
