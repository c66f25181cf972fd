"""Upstream's kubelet as a node of our API server, on a machine made of namespaces."""

import os
import sys

from .. import nodes
from ..processes import ROOT, last_lines

from .clusters import emulating

FOLDER = ROOT / "test/differential/kubelet"
IMAGES = ROOT / "build/images"


def why_not(programs):
    if not os.access(programs / "kubelet", os.X_OK):
        return f"needs a kubelet in {programs}"
    return nodes.why_no_nodes(IMAGES)


def run(trireme, programs):
    """Whether the script kubelet/workloads.test gets the answers that it expects."""
    with nodes.Cluster(trireme, IMAGES, 2, emulating(programs), joined=1) as cluster:
        cluster.environment.update(KUBELET=str(programs / "kubelet"), START_KUBELET=str(FOLDER / "start.sh"))
        fine = cluster.run([sys.executable, ROOT / "test/scripts/run_script.py", FOLDER / "workloads.test"]).returncode == 0
        upstream = cluster.nodes["node-2"].machine.folder / "upstream"
        if not fine:
            own = cluster.nodes["node-1"]
            for log in (own.log, own.data_dir / "containerd/containerd.log", upstream / "kubelet.log", upstream / "containerd.log"):
                print(f"--- {log.parent.name}/{log.name}\n{last_lines(log, 15)}", flush=True)
    for group in nodes.folders_of_group("k8s.io"):  # containerd's own, when the kubelet names none
        nodes.remove_group(group)
    return fine
