#!/usr/bin/env python3
"""Runs a command on a host for throw-away clusters (harness/host.py), and removes every trace.

    with_host.py --trireme PATH --images DIR [--needs=PROGRAM]... COMMAND...

$MIRROR is the flag by which a cluster pulls from the host's registry.
"""

import argparse
import os
import shutil

from harness import nodes
from harness.host import Host
from harness.options import parse_options
from harness.processes import SKIPPED, conclude, exit_on_sigterm, last_lines


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--images", required=True)
    parser.add_argument("--needs", action="append", default=[], help="a program without which the run is skipped")
    options = parse_options(parser)
    missing = [program for program in options.needs if not shutil.which(program)]
    if reason := nodes.why_no_nodes(options.images) or (missing and f"needs {', '.join(missing)}"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with Host(options.trireme, os.path.abspath(options.images)) as host:
        code = host.run(["env", f"--chdir={os.getcwd()}", *options.command]).returncode
        for log in sorted(host.clusters.glob("*/logs/*.log")) if code != 0 else ():
            print(f"--- {log.relative_to(host.clusters)}\n{last_lines(log, 25)}", flush=True)
    return code


if __name__ == "__main__":
    conclude(main)
