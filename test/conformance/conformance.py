#!/usr/bin/env python3
"""Runs Kubernetes' conformance tests on three nodes made of namespaces, and prints the counts (docs/compatibility.md).

    conformance.py PROGRAM OUTPUT_FOLDER

    TRIREME_E2E_DIR      a folder with e2e.test and ginkgo, and perhaps kubectl
    TRIREME_E2E_IMAGES   a folder of tools/images/serve.sh whose registry has the suite's images
    TRIREME_E2E_FOCUS    optional: a regular expression that the tests' names must match, too
    TRIREME_E2E_CLOSED   optional: if set, the server has no node, and the two nodes accept no TCP connection

The nodes run the full release's containerd, runc and CNI plugins if Go can build them, or TRIREME_SHIPPED_PROGRAMS names their folder.
Exits 0 only if every selected test has passed. OUTPUT_FOLDER gets Ginkgo's logs and reports.
"""

import collections
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from harness import nodes
from harness.processes import exit_on_sigterm
from harness.release import shipped_programs

CONFORMANCE = "[Conformance]"
SERIAL = "[Serial]"
PROCESSES = 10
SUITE_FLAGS = ["--provider=skeleton", "--disable-log-dump"]


def selected_specs(report, serial, focus):
    """Name and state of the conformance tests of one pass. Those that Ginkgo did not reach are "skipped"."""
    for spec in (spec for suite in report for spec in suite["SpecReports"] or () if spec["LeafNodeType"] == "It"):
        name = " ".join([*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"]])
        if CONFORMANCE in name and (SERIAL in name) == serial and re.search(focus, name):
            yield name, spec["State"]


def run_pass(cluster, suite, output, serial, focus):
    """Returns the specs, and whether Ginkgo has seen no failure, in them or in the suite's own set-up."""
    title = "serial" if serial else "parallel"
    report = output / f"{title}.json"
    report.unlink(missing_ok=True)
    print(f"Running the {title} tests; the log is {output / title}.log", flush=True)
    # Ginkgo joins several expressions with "or", so the focus goes by the name and the rest by labels.
    command = [suite / "ginkgo", "--no-color", "--timeout=24h", f"--procs={1 if serial else PROCESSES}",
               f"--label-filter=Conformance && {'' if serial else '!'}Serial", f"--focus={focus or '.'}",
               f"--output-dir={output}", f"--json-report={report.name}", suite / "e2e.test", "--", *SUITE_FLAGS,
               f"--kubeconfig={cluster.environment['KUBECONFIG']}"]
    with (output / f"{title}.log").open("w") as log:
        code = cluster.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode
    if not report.exists():
        sys.exit(f"Ginkgo wrote no report; see {log.name}")
    return list(selected_specs(json.loads(report.read_text()), serial, focus)), code == 0


def summary(specs):
    counts = collections.Counter(state for _, state in specs)
    failed = len(specs) - counts["passed"] - counts["skipped"]
    return [*(f"{state}: {name}" for name, state in specs if state != "passed"),
            f"conformance: {counts['passed']} of {len(specs)} passed, {failed} failed, {counts['skipped']} skipped"]


def with_shipped_programs(program, folder):
    """Lays the files out as the full release does. Returns the copy of the program, and the folder of the others."""
    build = json.loads(subprocess.check_output([program, "version", "-o", "json"]))["build"]
    shutil.rmtree(folder, ignore_errors=True)
    others = shutil.copytree(shipped_programs(), folder / "trireme-programs" / build[:12])
    return shutil.copy(program, folder / "trireme"), others


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    suite = pathlib.Path(os.environ.get("TRIREME_E2E_DIR", "")).resolve()
    images = os.environ.get("TRIREME_E2E_IMAGES")
    if not all(os.access(suite / name, os.X_OK) for name in ("e2e.test", "ginkgo")):
        sys.exit("Set TRIREME_E2E_DIR to a folder with e2e.test and ginkgo; see docs/compatibility.md")
    if not images or not os.path.isdir(f"{images}/registry"):
        sys.exit("Set TRIREME_E2E_IMAGES to a folder with the suite's images; see docs/compatibility.md")
    if reason := nodes.why_no_nodes(images):
        sys.exit(f"The conformance run {reason}")
    output = pathlib.Path(sys.argv[2]).resolve()
    output.mkdir(parents=True, exist_ok=True)
    program, flags = sys.argv[1], []
    if os.environ.get("TRIREME_SHIPPED_PROGRAMS") or shutil.which("go"):
        program, others = with_shipped_programs(program, output / "bin")
        os.environ["PATH"] = f"{others}:{os.environ['PATH']}"  # For kubectl.
        flags = ["--programs=shipped"]
    os.environ["PATH"] = f"{suite}:{os.environ['PATH']}"
    exit_on_sigterm()
    closed = {"flags": ["--no-node"], "networks": ["lan", "closed", "closed"]} if os.environ.get("TRIREME_E2E_CLOSED") else {}
    with nodes.Cluster(program, images, node_flags=flags, **closed) as cluster:
        cluster.run(["kubectl", "get", "nodes", "-o", "wide"])
        passes = [run_pass(cluster, suite, output, serial, os.environ.get("TRIREME_E2E_FOCUS", "")) for serial in (False, True)]
    specs = [spec for found, _ in passes for spec in found]
    print(*summary(specs), sep="\n")
    return 0 if specs and all(fine for _, fine in passes) and all(state == "passed" for _, state in specs) else 1


if __name__ == "__main__":
    sys.exit(main())
