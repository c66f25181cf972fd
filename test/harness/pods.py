"""Where the processes of a pod's containers are."""

import os
import pathlib

# Control groups of version 1 have a tree for each controller, and one of them is enough.
HIERARCHY = "/sys/fs/cgroup/pids" if os.path.isdir("/sys/fs/cgroup/pids") else "/sys/fs/cgroup"


def is_first(pid):
    """The first of a container's processes has the number 1 in the innermost of its namespaces."""
    try:
        lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    except OSError:
        return False  # It has just ended.
    return any(line.startswith("NSpid:") and line.split()[-1] == "1" for line in lines)


def process_of(pod, container=""):
    """The process id, seen from outside, of the first process of a running container (of any, without a name); `pod` is
    the object. None: there is none."""
    status = pod["status"]
    for each in status.get("containerStatuses", []) + status.get("initContainerStatuses", []):
        if container not in ("", each["name"]) or "running" not in each["state"]:
            continue
        identity = each["containerID"].split("//")[1]
        for folder, _, _ in os.walk(HIERARCHY):
            if os.path.basename(folder) == identity:
                for pid in filter(is_first, pathlib.Path(folder, "cgroup.procs").read_text().split()):
                    return pid
    return None
