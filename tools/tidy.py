#!/usr/bin/env python3
"""Runs clang-tidy on some sources and headers, and reports only what it finds in those files.

    tidy.py BUILD_DIR FILE...        from the repository's root; BUILD_DIR holds the generated headers

Reading headers takes nearly all of clang-tidy's time, so the files of a module are checked as one unit. A folder that has
passed is remembered in ~/.cache/trireme/tidy by a hash of every project file that it includes, the settings and clang-tidy's
version, and is not checked again.
"""

import collections
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path.cwd()
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "trireme/tidy")
INCLUDE = re.compile(rb'^\s*#\s*include\s*["<]([^">]+)[">]', re.MULTILINE)
COUNTS = re.compile(r"\d+ (warnings?|errors?)( and \d+ errors?)? (generated|treated)")


def include_folders(build: pathlib.Path) -> tuple[pathlib.Path, ...]:
    """The project's own folders that any compilation searches."""
    commands = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    named = {folder for each in commands for folder in re.findall(r" -(?:I|isystem )(\S+)", each["command"])}
    return tuple(sorted(folder for folder in map(pathlib.Path, named) if folder.is_relative_to(ROOT)))


@functools.cache
def scan(file: pathlib.Path, folders: tuple[pathlib.Path, ...]) -> tuple[str, list[pathlib.Path]]:
    """The file's hash, and the project's files that it may include."""
    text = file.read_bytes()
    candidates = (folder / name.decode() for name in INCLUDE.findall(text) for folder in (file.parent, *folders))
    return hashlib.sha256(text).hexdigest(), [pathlib.Path(os.path.normpath(each)) for each in candidates if each.is_file()]


def fingerprint(files: list[pathlib.Path], folders: tuple[pathlib.Path, ...], settings: str) -> str:
    hashes: dict[pathlib.Path, str] = {}
    waiting = list(files)
    while waiting:
        if (file := waiting.pop()) not in hashes:
            hashes[file], included = scan(file, folders)
            waiting += included
    checked = [str(file.relative_to(ROOT)) for file in files]
    return hashlib.sha256(json.dumps([settings, checked, sorted(hashes.values())]).encode()).hexdigest()


def findings(files: list[pathlib.Path], folders: tuple[pathlib.Path, ...]) -> str:
    """What clang-tidy reports about the files; empty if they pass."""
    with tempfile.NamedTemporaryFile("w", prefix="trireme-tidy-", suffix=".cc") as unit:
        unit.writelines(f'#include "{file}"\n' for file in files)
        unit.flush()
        only = "|".join(re.escape(str(file)) for file in files)
        done = subprocess.run(["clang-tidy", "--quiet", "--config-file=.clang-tidy", f"--header-filter=^({only})$", unit.name, "--",
                               "-std=c++2b", *(f"-I{folder}" for folder in folders)],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode == 0:
        return ""
    lines = [line for line in done.stdout.splitlines() if not COUNTS.match(line)]
    return "\n".join(lines) or f"clang-tidy ended with {done.returncode} in {files[0].parent}"


def main() -> int:
    folders = include_folders(ROOT / sys.argv[1])
    units = collections.defaultdict(list)
    for name in sorted(sys.argv[2:]):
        units[os.path.dirname(name)].append(ROOT / name)
    version = subprocess.run(["clang-tidy", "--version"], capture_output=True, text=True, check=True).stdout
    settings = "".join(re.findall(r"version \S+", version)) + (ROOT / ".clang-tidy").read_text(encoding="utf-8")
    CACHE.mkdir(parents=True, exist_ok=True)
    marks = {CACHE / fingerprint(files, folders, settings): files for files in units.values()}
    modules = collections.defaultdict(list)
    for mark, files in marks.items():
        if not mark.exists():
            modules[files[0].parent.relative_to(ROOT).parts[:2]].append(mark)

    def passes(unit: list[pathlib.Path]) -> bool:
        found = findings([file for mark in unit for file in marks[mark]], folders)
        if found and len(unit) > 1 and "[clang-diagnostic-error]" in found:  # Private names need differ only within a folder.
            return passes(unit[:len(unit) // 2]) & passes(unit[len(unit) // 2:])
        if found:
            print(found, flush=True)
            return False
        for mark in unit:
            mark.touch()
        return True

    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        passed = list(pool.map(passes, sorted(modules.values(), key=len, reverse=True)))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
