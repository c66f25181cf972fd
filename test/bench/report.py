#!/usr/bin/env python3
"""Runs the benchmarks that docs/performance.md names in `<!-- run: COMMAND -->`, with the release build, and prints their output.

    report.py [--only REGEX]

It needs root, upstream's programs, and a machine that does nothing else. etcd is taken from PATH.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMAND = re.compile(r"<!-- run: (.*?) -->")


def output_of(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def succeeds(command: str, upstream: str) -> bool:
    print(f"$ {command}", flush=True)
    # The folder is on the disk of the checkout, because /tmp may be in memory.
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:
        environment = {**os.environ, "PATH": f"{ROOT}/build/optimized/bin:{ROOT}/test/bench:{ROOT}/test/scripts:{os.environ['PATH']}",
                       "TRIREME": f"{ROOT}/build/optimized/bin/trireme", "IMAGES": f"{ROOT}/build/images", "DIR": folder,
                       "UPSTREAM": upstream, "TRIREME_UPSTREAM_DIR": upstream}
        return subprocess.run(["bash", "-c", command], cwd=ROOT, env=environment, check=False).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--only", default="", help="run only the commands that this regular expression finds")
    only = parser.parse_args().only
    output_of("tools/build.sh", "optimized", "trireme", "bench")
    upstream = os.environ.get("TRIREME_UPSTREAM_DIR") or output_of("tools/fetch_upstream_programs.sh", "build/upstream-programs")
    commands = COMMAND.findall((ROOT / "docs/performance.md").read_text())
    failed = [command for command in commands if re.search(only, command) and not succeeds(command, upstream)]
    for command in failed:
        print(f"failed: {command}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
