#!/usr/bin/env python3
"""Starts a cluster of several machines made of namespaces, runs a command outside them, and removes every trace.

    with_nodes.py --trireme PATH --images DIR [--nodes 3] [--joined 3] [--networks lan,nat,home] [--server-flag=FLAG]... COMMAND...

A script of run_script.py may choose these options itself, in lines that begin with "#! ".

The command finds KUBECONFIG set and the programs of node_commands.py (on, in-pod, cut-off, heal, kill-node, …) on
its PATH. Exits 77, which ctest counts as skipped, when the machine lacks what this needs, and says what. A pause of one's
own: with_nodes.py … bash.
"""

import argparse

from harness import nodes
from harness.crashes import Crashes
from harness.options import parse_options
from harness.processes import SKIPPED, conclude, exit_on_sigterm, last_lines


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--images", required=True)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--joined", type=int, help="how many of them are nodes from the beginning (default: all)")
    parser.add_argument("--networks", default="lan", help="for each machine in turn: lan, private, nat, home or closed")
    parser.add_argument("--node-flag", action="append", default=[], help="one more flag of every node")
    parser.add_argument("--server-flag", action="append", default=[], help="one more flag of trireme server")
    parser.add_argument("--uses-kubepods", action="store_true", help="skip if this machine has pods' usual control group")
    options = parse_options(parser)
    if options.uses_kubepods and (nodes.folders_of_group("kubepods") or nodes.folders_of_group("kubepods.slice")):
        print("skipped: the control group kubepods belongs to a node on this machine")
        return SKIPPED
    if reason := nodes.why_no_nodes(options.images):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with nodes.Cluster(options.trireme, options.images, options.nodes, options.server_flag, options.node_flag,
                       options.joined, Crashes(options.expect_crash), options.networks.split(",")) as cluster:
        code = cluster.run(options.command).returncode
        if code != 0:
            for node in cluster.nodes.values():
                print(f"--- {node.name}'s log\n{last_lines(node.log)}", flush=True)
    return code


if __name__ == "__main__":
    conclude(main)
