#!/usr/bin/env python3
"""Checks the packages' systemd units: `systemd-analyze verify` finds nothing, every command line is one that its program
takes, and what runs no containers is closed in.

    units_test.py PROGRAM

Exits 77 without systemd-analyze.
"""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

PACKAGING = pathlib.Path(__file__).resolve().parent.parent.parent / "packaging"
UNKNOWN_FLAG = "--no-such-flag"
# Of systemd-analyze's scale from 0 to 100, where 100 is unprotected.
MOST_EXPOSURE = 41


def units():
    """By their names: debhelper's files are PACKAGE.service or PACKAGE.UNIT.service."""
    return {f"{path.name.split('.')[-2]}.service": path.read_text() for path in sorted(PACKAGING.glob("debian/*.service"))}


def wrong_flags(name, text, programs):
    """What a unit's program says of the unit's own flags: it must find fault with the last, unknown one only."""
    words = [word for word in shlex.split(re.search(r"^ExecStart=(.*)$", text, re.M).group(1)) if not word.startswith("$")]
    program = programs / os.path.basename(words[0])
    if not program.exists():
        return [f"{name}: no link in packaging/debian/*.links is called {words[0]}"]
    words = [word for word in words[1:] if not word.startswith("--config=")]
    done = subprocess.run([program, *words, UNKNOWN_FLAG], capture_output=True, text=True, check=False, timeout=30)
    return [] if UNKNOWN_FLAG in done.stderr else [f"{name}: {done.stderr.strip()}"]


def exposed(name, text, file):
    if "KillMode=process" in text:  # containers inherit what their node lacks
        return []
    done = subprocess.run(["systemd-analyze", "security", "--offline=yes", f"--threshold={MOST_EXPOSURE}", file],
                          capture_output=True, text=True, check=False)
    return [] if done.returncode == 0 else [f"{name}: {done.stdout.splitlines()[-1:]}{done.stderr.strip()}"]


def main():
    program = os.path.abspath(sys.argv[1])
    problems = []
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        programs = folder / "bin"
        programs.mkdir()
        links = [line for file in PACKAGING.glob("debian/*.links") for line in file.read_text().splitlines()]
        for link in {"trireme", *(os.path.basename(line.split()[1]) for line in links)}:
            os.symlink(program, programs / link)
        for unit, text in units().items():
            problems += wrong_flags(unit, text, programs)
            text = re.sub(r"^ExecStart=\S*/", f"ExecStart={programs}/", text, flags=re.M)
            # Other units and pages of a machine that may not be this one.
            text = re.sub(r"^(Documentation|Wants=containerd).*\n", "", text, flags=re.M)
            (folder / unit).write_text(text)
        if shutil.which("systemd-analyze") is None:
            print("\n".join(problems) or "skipped: needs systemd-analyze for the rest")
            return 1 if problems else 77
        copies = sorted(folder.glob("*.service"))
        verified = subprocess.run(["systemd-analyze", "verify", "--man=no", *copies], capture_output=True, text=True, check=False)
        # Of the machine's own units it tells, too.
        problems += [line for line in (verified.stdout + verified.stderr).splitlines() if str(folder) in line or "trireme" in line]
        for copy in copies:
            problems += exposed(copy.name, copy.read_text(), copy)
    print("\n".join(problems) or f"{len(copies)} units are as they should be")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
