#!/usr/bin/env python3
"""Chooses what changed files can affect, for ./check changed. The files' names come from standard input.

    affected.py BUILD_DIR targets     the programs to build
    affected.py BUILD_DIR programs    the numbers of the tests in gtest programs and fuzzers, for ctest -I
    affected.py BUILD_DIR others      the numbers of the tests that start real processes, and of the tools' tests
    affected.py BUILD_DIR failed      the numbers of the tests that have failed before

A program is affected if it includes a changed file or links a library that does. For the other tests, test/areas.toml
has the answer. A file without an area affects everything, and a test without one runs after any change of the product.
"""

import collections
import dataclasses
import json
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from pathlib import Path

from run_tests import earlier_failures
from tidy import ROOT, scan

Areas = dict[str, str]  # patterns of files, and the patterns of their tests
EVERYTHING = "*"
TEST_CODE = re.compile(r"(^test/.*|_test|/(test_\w+|testing/.*))\.(cc|h)$")


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    program: str | None = None  # The target that it runs, if it is a gtest or a fuzzer.
    files: tuple[str, ...] = ()  # The repository's files that its command names.
    number: int = 0


def matches(name: str, patterns: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns.split())


def reachable(start: Iterable[str], edges: Mapping[str, Iterable[str]]) -> set[str]:
    found, waiting = set(), list(start)
    while waiting:
        if (node := waiting.pop()) not in found:
            found.add(node)
            waiting += edges.get(node, ())
    return found


def area_of(file: str, areas: Areas) -> str:
    """The patterns of the tests that the file affects. The first row that matches counts."""
    if TEST_CODE.search(file) and not file.startswith("test/support/kms"):
        return ""
    return next((tests for files, tests in areas.items() if matches(file, files)), EVERYTHING)


def other_tests(changed: list[str], tests: list[Test], areas: Areas) -> list[Test]:
    wanted = " ".join({area_of(file, areas) for file in changed} | {"docs.links"})
    placed = " ".join(tests for files, tests in areas.items() if files.startswith(("src/", "tools/")))
    changes_product = any(file.startswith("src/") and not TEST_CODE.search(file) for file in changed)
    # A pattern for a whole folder of scripts gives a new script no area.
    placed = " ".join(pattern for pattern in placed.split() if not re.fullmatch(r"(scripts\.(\w+\.)?)?\*", pattern))
    return [test for test in tests if test.program is None and
            (matches(test.name, wanted) or set(test.files) & set(changed) or (changes_product and not matches(test.name, placed)))]


class Build:
    """The targets and the short tests of a configured build folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.users: dict[str, list[str]] = collections.defaultdict(list)  # of each file and each target
        self.programs: set[str] = set()
        reply = folder / ".cmake/api/v1/reply"
        index = json.loads(max(reply.glob("index-*.json")).read_bytes())
        model = json.loads((reply / index["reply"]["codemodel-v2"]["jsonFile"]).read_bytes())
        for entry in model["configurations"][0]["targets"]:
            target = json.loads((reply / entry["jsonFile"]).read_bytes())
            name = target["name"]
            if target["type"] in ("EXECUTABLE", "MODULE_LIBRARY") and name != "portable" and not name.endswith("_bench"):
                self.programs.add(name)
            for source in target["sources"]:
                self.users[source["path"]].append(name)
            for dependency in target.get("dependencies", []):
                self.users[dependency["id"].partition("::")[0]].append(name)
        roots = (ROOT / "src", ROOT / "test", ROOT / "test/support/printers")
        for file in (each for root in roots[:2] for each in root.rglob("*") if each.suffix in (".cc", ".h")):
            for included in scan(file, roots)[1]:
                self.users[str(included.relative_to(ROOT))].append(str(file.relative_to(ROOT)))

    def affected_programs(self, changed: list[str], areas: Areas) -> set[str]:
        # The graph has no deleted file, and no file that is not C++. Their module takes their place.
        unknown = [file for file in changed if file not in self.users and not file.endswith(".md")]
        if any(area_of(file, areas) == EVERYTHING or (file.startswith("test/") and file.endswith(".h")) for file in unknown):
            return self.programs
        modules = [f"trireme_{file.split('/')[1]}" for file in unknown if file.startswith("src/")]
        return reachable([*changed, *modules], self.users) & self.programs

    def tests(self) -> list[Test]:
        listing = subprocess.run(["ctest", "--test-dir", str(self.folder), "--show-only=json-v1"], capture_output=True, check=True).stdout
        tests = []
        for number, test in enumerate(json.loads(listing[listing.index(b"{"):])["tests"], 1):
            labels: list[str] = next((each["value"] for each in test.get("properties", []) if each["name"] == "LABELS"), [])
            if any(label.startswith("long-") for label in labels):
                continue
            command = test.get("command") or [test["name"].removesuffix("_NOT_BUILT")]
            program = Path(command[0]).name
            files = tuple(word.removeprefix(f"{ROOT}/") for word in command if word.startswith(f"{ROOT}/"))
            tests.append(Test(test["name"], program if program in self.programs else None, files, number))
        return tests


def read_areas() -> Areas:
    return tomllib.loads((ROOT / "test/areas.toml").read_text(encoding="utf-8"))


def main(folder: str, question: str) -> None:
    changed, areas, build = sys.stdin.read().splitlines(), read_areas(), Build(Path(folder))
    programs, tests, failures = build.affected_programs(changed, areas), build.tests(), earlier_failures(folder)
    chosen = {"failed": [test for test in tests if test.name in failures],
              "programs": [test for test in tests if test.program in programs],
              "others": other_tests(changed, tests, areas)}
    if question == "targets":
        print(*sorted({"trireme", "kms_plugin", "delays", *programs, *(test.program for test in chosen["failed"] if test.program)}), sep="\n")
    else:
        print(*(test.number for test in chosen[question]), sep=",")


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[2] not in ("targets", "programs", "others", "failed"):
        sys.exit(__doc__)
    main(*sys.argv[1:])
