#!/usr/bin/env python3
"""Runs the benchmarks that docs/performance.md names, and writes their output into that page.

    report.py [--only REGEX]

The page is the list of benchmarks: the output of COMMAND replaces what is between `<!-- run: COMMAND -->` and
`<!-- end -->`. That of `<!-- read: COMMAND -->` is only printed: copy its figures into the table that follows.
It needs root, upstream's programs, and a machine that does nothing else. etcd is taken from PATH.
"""

import argparse
import datetime
import os
import pathlib
import platform
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/performance.md"
BLOCK = re.compile(r"<!-- run: (.*?) -->\n.*?<!-- end -->", re.DOTALL)
COMMAND = re.compile(r"<!-- (run|read): (.*?) -->")


def output_of(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def describe_machine(upstream: str) -> str:
    processor = re.search(r"Model name:\s*(.*)", output_of("lscpu"))
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    kernel = ".".join(platform.release().split(".")[:2])
    return (f"Measured on {datetime.datetime.now(datetime.UTC).date()}: {os.cpu_count()} cores of {processor[1] if processor else 'a processor'}, "
            f"{gibibytes:.0f} GiB, {platform.freedesktop_os_release()['PRETTY_NAME']}, Linux {kernel}. "
            f"Upstream is {output_of(f'{upstream}/kube-apiserver', '--version')} with etcd {output_of('etcd', '--version').split()[2]}.")


def measure(command: str, upstream: str) -> str | None:
    """The command and its output as Markdown. None if it fails."""
    if command == "machine":
        return describe_machine(upstream)
    # The folder is on the disk of the checkout, because /tmp may be in memory.
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:
        environment = {**os.environ, "PATH": f"{ROOT}/build/optimized/bin:{ROOT}/test/bench:{ROOT}/test/scripts:{os.environ['PATH']}",
                       "TRIREME": f"{ROOT}/build/optimized/bin/trireme", "IMAGES": f"{ROOT}/build/images", "DIR": folder,
                       "UPSTREAM": upstream, "TRIREME_UPSTREAM_DIR": upstream}
        lines = []
        with subprocess.Popen(["bash", "-c", command], cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True) as running:
            for line in running.stdout or ():
                print(line, end="", flush=True)
                lines.append(line)
    text = "".join(lines).strip("\n").replace(folder, "$DIR")
    if running.returncode != 0:
        return None
    return f"`{command}`\n\n{text}"


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--only", default="", help="run only the commands that this regular expression finds")
    only = parser.parse_args().only
    output_of("tools/build.sh", "optimized", "trireme", "bench")
    output_of("tools/build.sh", "release", "trireme")
    upstream = os.environ.get("TRIREME_UPSTREAM_DIR") or output_of("tools/fetch_upstream_programs.sh", "build/upstream-programs")
    failed = []
    for kind, command in COMMAND.findall(PAGE.read_text()):
        if not re.search(only, command):
            continue
        print(f"$ {command}", flush=True)
        text = measure(command, upstream)
        if text is None:
            failed.append(command)
            continue
        if kind == "read":
            continue
        page = PAGE.read_text()
        old = next(each[0] for each in BLOCK.finditer(page) if each[1] == command)
        PAGE.write_text(page.replace(old, f"<!-- run: {command} -->\n{text}\n\n<!-- end -->"))
    for command in failed:
        print(f"failed, and its figures are unchanged: {command}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
