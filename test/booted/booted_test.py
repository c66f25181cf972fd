#!/usr/bin/env python3
"""Installs the Debian packages on a Debian that boots in qemu, and restarts, reboots, upgrades and unplugs it.

The scenarios share the machine. After one has failed, the next gets a new machine. Exits 77, which ctest counts as skipped,
when the host lacks what the test needs, and says what.
"""

import argparse
import http.client
import os
import pathlib
import sys
import tempfile
import time

from bench import JOURNAL, Bench
from harness.processes import ROOT, SKIPPED, exit_on_sigterm, storm_seed, why_no_images
from harness.debian_root import release_name
from inputs import RELEASES, Packages, find_old, has_old_commit, needed_by, old_package, old_tarball, read_images
from machine import Failure, VirtualMachine, why_no_machine
from scenarios import SCENARIOS

WORK = ROOT / "build/booted"


def parse_options():
    listing = "\n".join(f"  {name:12} {scenario.__doc__}" for name, (_, scenario) in SCENARIOS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"scenarios:\n{listing}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)

    def add(flag, variable, text, kind, default=None):
        parser.add_argument(flag, type=kind, default=os.environ.get(variable) or default, help=f"{text} (${variable})")

    def path(text):
        return pathlib.Path(text).resolve()

    parser.add_argument("scenarios", nargs="*", default=os.environ.get("TRIREME_SCENARIOS", "").split(),
                        help="default: all ($TRIREME_SCENARIOS)")
    parser.add_argument("--trireme", type=path, help="the program to package; default: the portable one, which is built")
    parser.add_argument("--images", type=path, default=ROOT / "build/images", help="the folder of tools/images/build.sh")
    parser.add_argument("--release", choices=RELEASES, default=release_name(), help="the Debian to boot; default: the host's")
    add("--packages", "TRIREME_PACKAGES", "a folder with finished packages; needed for an older release than the host's", path)
    add("--old-packages", "TRIREME_OLD_PACKAGES", "a folder with the packages of commit 8c3618a; default: built from git's history", path)
    add("--old-program", "TRIREME_OLD_PROGRAM", "the program of that commit, which saves compiling it", path)
    add("--old-tarball", "TRIREME_OLD_TARBALL", "the tarball of commit 071f9cad; default: built from git's history", path)
    add("--cuts", "TRIREME_CUTS", "the number of power cuts; default: 20", int, 20)
    add("--seed", "TRIREME_SEED", "chooses the moments of the power cuts", int, storm_seed())
    options = parser.parse_args()
    if unknown := set(options.scenarios) - set(SCENARIOS):
        parser.error(f"there is no scenario {', '.join(sorted(unknown))}; there are: {', '.join(SCENARIOS)}")
    options.scenarios = [name for name in SCENARIOS if name in options.scenarios or not options.scenarios]
    return options


def find_old_package(options):
    """None if it is neither given nor can be built."""
    if given := options.old_packages and find_old(options.old_packages, options.release):
        return given
    if not has_old_commit():
        return None
    return old_package(WORK / "old", options.release, options.old_program if options.release == release_name() else None)


def save_logs(bench, name):
    """Keeps the console and the journal of a failed scenario, and prints the end of the journal."""
    machine = bench.machine
    folder = WORK / f"failed-{bench.options.release}-{name}"
    folder.mkdir(exist_ok=True)
    (folder / "console.log").write_text(machine.console())
    if machine.running:
        (folder / "journal.log").write_text(machine.run("journalctl --quiet --output=short-monotonic", check=False))
        (folder / "containerd.log").write_text(machine.run("cat /var/lib/trireme/containerd/containerd.log", check=False))
        print(machine.run(f"{JOURNAL} --lines=30; kubectl get pods -o wide", check=False))
    print(f"The logs are in {folder}", flush=True)


def run_scenario(bench, name):
    needs, scenario = SCENARIOS[name]
    if needs == "booted" or bench.state not in (needs, "blank"):
        bench.boot_blank()
    if needs == "cluster" and bench.state == "blank":
        bench.install(bench.packages.trireme)
    scenario(bench)
    bench.check_no_crash()


def run_scenarios(bench):
    """Returns the test's exit code."""
    results = {}
    for name in bench.options.scenarios:
        print(f"== {name}", flush=True)
        began = time.monotonic()
        if name == "upgrade" and not bench.old_package:
            results[name] = ("skipped", "needs git's history or --old-packages")
            continue
        if name == "self-upgrade" and not bench.old_tarball:
            results[name] = ("skipped", "needs git's history or --old-tarball")
            continue
        try:
            run_scenario(bench, name)
            verdict = "passed"
        except (Failure, OSError, http.client.HTTPException) as error:
            print(f"FAILED: {type(error).__name__}: {error}", flush=True)
            save_logs(bench, name)
            bench.state = None
            verdict = "FAILED"
        results[name] = (verdict, f"{time.monotonic() - began:.0f} s")
    for name, (verdict, detail) in results.items():
        print(f"{name:12} {verdict}, {detail}")
    print(f"TRIREME_SEED={bench.options.seed}")
    verdicts = {verdict for verdict, _ in results.values()}
    return 1 if "FAILED" in verdicts else 0 if "passed" in verdicts else SKIPPED


def skip(reason):
    print(f"skipped: {reason}")
    return SKIPPED


def main():
    options = parse_options()
    release = options.release
    if release not in RELEASES:
        return skip(f"the host is neither Debian 12 nor 13, but {release}")
    packages = options.packages and Packages.find(options.packages)
    if not packages and release == "bookworm" != release_name():
        return skip(f"needs packages for {release}: run tools/package.sh --release {release} and set TRIREME_PACKAGES to their folder")
    if reason := why_no_machine() or why_no_images(options.images):
        return skip(reason)
    exit_on_sigterm()
    WORK.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=WORK, prefix="test-") as name:
        folder = pathlib.Path(name)
        packages = packages or Packages.build(options.trireme, folder)
        old = find_old_package(options) if "upgrade" in options.scenarios else None
        print(f"Debian {RELEASES[release]}, {packages.trireme.name}", flush=True)
        machine = VirtualMachine(WORK / release)
        # The old tarball unpacks archives of images with the host's zstd.
        for_old_tarball = ["zstd"] if "self-upgrade" in options.scenarios else []
        try:
            machine.build(release, *needed_by(packages.trireme, packages.components, *([old] if old else [])), *for_old_tarball)
        except RuntimeError as error:
            return skip(f"no Debian can be installed here: {error}")
        bench = Bench(machine, packages, read_images(options.images, folder), options)
        bench.old_package = old
        if "self-upgrade" in options.scenarios and (options.old_tarball or has_old_commit()):
            bench.old_tarball = options.old_tarball or old_tarball(WORK / "old-tarball")
        try:
            return run_scenarios(bench)
        finally:
            machine.cut_power()


if __name__ == "__main__":
    sys.exit(main())
