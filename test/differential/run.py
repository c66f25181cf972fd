#!/usr/bin/env python3
"""Compares Trireme with upstream's Kubernetes: docs/differential.md.

    run.py --trireme PATH cases [NAME...]      the cases, or some of them
    run.py --trireme PATH swapped [NAME...]    upstream's controllers on our API server, and ours on upstream's
    run.py --trireme PATH security [NAME...]   both API servers with identity providers, webhooks and an audit log
    run.py --trireme PATH expressions          CEL: errors, costs and values of the lines of expressions.txt
    run.py --trireme PATH kubelet              upstream's kubelet as a node of our API server
    run.py --trireme PATH handover             upstream's API server and ours take turns over one etcd
    run.py --trireme PATH kubeadm              our control plane by kubeadm's certificates and command lines
    run.py --trireme PATH generate --seconds 3600 --seed 7 [RESOURCE...]
    run.py --trireme PATH sweep --seconds 1200 [RESOURCE...]   each field with each value
    run.py --trireme PATH all                  one after the other
    run.py --trireme PATH serve                starts both and prints how to reach them, until Ctrl-C
"""

import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import pathlib
import shutil
import signal
import sys
import tempfile

import harness  # noqa: F401  It finds a PyYAML in the build folder.

HERE = pathlib.Path(__file__).resolve().parent
SKIPPED = 77  # ctest counts a test that exits with this as skipped
GENERATED = ["generate", "managers", "sweep"]
MODES = ["cases", "security", "expressions", "swapped", "kubelet", "handover", "kubeadm", *GENERATED]
JOBS = 4  # cases at the same time


def all_needed(options, known, parts):
    """Whether these parts of a run have used each excuse that names them."""
    unused = [] if options.control else known.unused(parts)
    for complaint in unused:
        print(f"unused: {complaint}")
    return not unused


def run_cases(options, mode, pair, kubectl, folder, known):
    from harness.differential import case

    cases = case.load(HERE / mode, options.names)
    cases.sort(key=lambda each: each.about.startswith("Alone:"))
    together = sum(not each.about.startswith("Alone:") for each in cases)
    show = print if options.show else lambda text: None
    failures = 0
    run = functools.partial(case.run, pair=pair, kubectl=kubectl, folder=folder, is_known=known.covers, show=show)
    with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        for each, found in zip(cases, itertools.chain(pool.map(run, cases[:together]), map(run, cases[together:]))):
            found = [difference for difference in found if not known.has(difference)]
            if not found:
                continue
            failures += 1
            print(f"\n{each.name}: {each.about}")
            situation = None
            for difference in found:
                if difference.situation != situation:
                    situation = difference.situation
                    print(situation)
                print(difference)
    print(f"{len(cases)} cases, {failures} with unexpected differences", flush=True)
    return all_needed(options, known, [f"{mode}/{each.name}" for each in cases]) and failures == 0


def generate(options, mode, pair, known):
    from harness.differential import generator, schema, search, sweep

    print(f"seed {options.seed}", flush=True)
    seeds = schema.load_seeds(HERE / "seeds.yaml")
    generator.define(pair, seeds)
    makers = {"generate": generator.Generator, "managers": generator.ManagersGenerator, "sweep": sweep.SweepGenerator}
    made = makers[mode](schema.Schemas(pair[0]), seeds, options.seed, options.names)
    for refused in generator.create_seeds(pair, made):
        print(f"a seed is refused: {refused}")
    found = search.Search(pair, made, known)
    report = functools.partial(print, flush=True)
    with_examples = mode == "generate" and not options.names
    for example in known.examples() if with_examples else ():
        found.compare(*generator.parse(example), report)
    needed = all_needed(options, known, ["examples"] if with_examples else [])
    found.run(options.seconds, options.situations, report)
    print(f"{found.sent} requests, {len(found.findings)} kinds of unexpected differences")
    return needed and not found.findings


def serve(pair):
    for cluster in pair:
        print(f"{cluster.name}: export KUBECONFIG={cluster.write_kubeconfig(cluster.folder / 'kubeconfig')}")
    print(f"other modes use them with --pair {','.join(str(cluster.port) for cluster in pair)}; Ctrl-C ends them", flush=True)
    with contextlib.suppress(KeyboardInterrupt):
        signal.pause()
    return True


def run_kubelet(options, programs):
    """Whether all is as expected; None where the machine lacks what nodes need."""
    from harness.differential import kubelet

    if missing := kubelet.why_not(programs):
        print(f"skipped: {missing}")
        return None
    return kubelet.run(options.trireme, programs)


def run_mode(options, mode, programs, kubectl, folder, known):
    """Starts the clusters that a mode needs; whether all is as expected."""
    from harness.differential import clusters, expressions, extension, handover, hollow, kubeadm

    if mode == "kubelet":
        return run_kubelet(options, programs)
    if mode == "kubeadm":
        if missing := kubeadm.why_not(programs):
            print(f"skipped: {missing}")
            return None
        return kubeadm.run(options.trireme, programs, folder)
    if mode == "handover":
        return handover.run(options.trireme, programs, folder, HERE / "seeds.yaml")
    if options.pair:
        started = clusters.running(options.pair.split(","), folder)
    elif mode == "security":
        started = clusters.secured(options.trireme, programs, folder, HERE / mode)
    elif mode == "swapped":
        started = clusters.swapped(options.trireme, programs, folder)
    else:
        controllers = not options.without_controllers and mode not in (*GENERATED, "expressions")
        started = clusters.both(None if options.control else options.trireme, programs, folder, controllers)
    with extension.running(folder / "extension"), started as pair, contextlib.ExitStack() as nodes:
        if mode == "serve":
            return serve(pair)
        if mode in GENERATED:
            return generate(options, mode, pair, known)
        if mode == "expressions":
            fine = expressions.run(pair, HERE / "expressions.txt", known)
            return all_needed(options, known, ["expressions"]) and fine
        if mode == "swapped":
            for cluster in pair:
                nodes.enter_context(hollow.HollowNode(cluster))
        fine = run_cases(options, mode, pair, kubectl, folder / "cases", known)
        if mode == "swapped" and (missed := pair[0].unanswered()):
            print("upstream's components ask our API server in vain:", *missed, sep="\n")
            return False
        return fine


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--trireme", default="trireme", help="the program that is compared")
    parser.add_argument("--control", action="store_true", help="compare upstream with itself: what differs then is not ours")
    parser.add_argument("--emulate", metavar="1.32.3", help="cases, generate, serve: compare --emulated-version with this release")
    parser.add_argument("--pair", help="use running clusters: upstream's port and ours, with a comma between them")
    parser.add_argument("--show", action="store_true", help="print upstream's answers")
    parser.add_argument("--without-controllers", action="store_true", help="serve: the API servers alone")
    parser.add_argument("--seconds", type=float, default=60, help="generate, managers, sweep: for how long")
    parser.add_argument("--situations", type=int, help="generate, managers, sweep: how many at most")
    parser.add_argument("--seed", type=int, default=1, help="generate, managers, sweep: what decides the requests")
    parser.add_argument("mode", choices=[*MODES, "all", "serve"])
    parser.add_argument("names", nargs="*")
    options = parser.parse_intermixed_args()
    try:
        import yaml  # noqa: F401
    except ImportError:
        print("skipped: needs python3-yaml")
        return SKIPPED
    from harness.differential import clusters
    from harness.differential.known import Known, TableError
    from harness.crashes import Crashes
    from harness.processes import exit_on_sigterm

    programs, missing = clusters.upstream_programs(options.emulate)
    kubectl = programs and clusters.kubectl(programs)
    if missing is None:
        missing = "needs etcd" if not shutil.which("etcd") else None if kubectl else "needs kubectl"
    if missing:
        print(f"skipped: {missing}")
        return SKIPPED
    try:
        known = Known(HERE / "known.yaml", clusters.release_of(programs))
    except TableError as error:
        print(error)
        return 1
    exit_on_sigterm()
    memory = pathlib.Path("/dev/shm")  # etcd's writes need not survive the test
    folder = pathlib.Path(tempfile.mkdtemp(prefix="differential-", dir=memory if memory.is_dir() else None))
    modes = MODES if options.mode == "all" else [options.mode]
    try:
        fine = [run_mode(options, mode, programs, kubectl, folder / mode, known) for mode in modes]
    finally:
        crashes = Crashes()
        crashes.examine_files([*folder.glob("*/*.log"), *folder.glob("*/*/*.log")])
        shutil.rmtree(folder, ignore_errors=True)
        if crashes:
            sys.exit(str(crashes))
    if False in fine:
        return 1
    return 0 if True in fine else SKIPPED


if __name__ == "__main__":
    sys.exit(main())
