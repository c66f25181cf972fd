#!/usr/bin/env python3
"""Builds the release, runs every check against its files, and records the results (docs/releasing.md).

    tools/gate.py [--without PART]... [PART...]    runs the parts that are due, by default all
    tools/gate.py --show [--without PART]...       only prints the record
    tools/gate.py --list [--without PART]...       prints the parts' names as JSON

A part is due until it has passed, and again after a change that can affect it. So the same command resumes after an
interruption or a fix. A part keeps its passed tests after an interruption, and after a change to .test scripts, the browser test or
fuzzers alone; it starts over if a test has failed and is unchanged. The exit code is 0 if all the chosen parts have passed.
build/gate has the release in dist/, and in record/ each part's result and log.
"""

import argparse
import contextlib
import dataclasses
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from affected import matches
from run_tests import TIMED_OUT

FOLDER = Path("build/gate")
RELEASE = "release"
OWN_BUILD = {"asan", "tsan", "fuzz"}  # These parts use none of the release's files.
RELEASE_TOOLS = {"tools/release.sh", "tools/in_debian.sh"}  # Nor do they run these.
WHOLE_RELEASE = {RELEASE, "all", "booted"}  # The other parts do not wait for the build for arm64.
AMD64_ONLY = "amd64 only"
COUNTS = re.compile(r"\b\d+ (?:of \d+ )?passed, \d+ failed, \d+ skipped$", re.MULTILINE)
FAILURE = re.compile(r"^ *\d+/\d+ Test +#\d+: (.*?) \.*\*{3}", re.MULTILINE)  # ctest's line; the test's output follows it.
FUZZER_FAILURE = re.compile(r"^(fuzz \w+): FAILED", re.MULTILINE)
SCRIPT = re.compile(r"test/scripts/(api|node|nodes|clusters)/([^/.]+)\.test")
FUZZER = re.compile(r"test/fuzz/(\w+)_fuzz\.cc")
NOT_PACKAGED = "test/* src/*_test.cc src/*/testing/* console/test/* .github/* tools/*_test.py tools/gate.py"

# Patterns of files, and the long parts that they can affect. The first row that matches counts, and a file without a row
# affects every part. Any change affects the release and `all`.
REACH = {
    # No test follows these, and some are rewritten with the gate's results.
    "ARCHITECTURE.md CONTRIBUTING.md docs/adr/* docs/compatibility.md docs/performance.md docs/releas* docs/testing.md": "packages",
    "*.md docs/*": "manual readme* drill disruption booted cloud packages older",
    "test/bench/* test/differential/kubelet/* test/takeover/* .github/* tools/*_test.py tools/gate.py": "",
    "src/*_test.cc src/*/testing/* test/integration/* test/released/* console/test/*": "asan tsan delays",
    "test/booted/*": "booted",
    "test/clients/*": "clients",
    "test/cloud/*": "cloud",
    "test/conformance/*": "conformance",
    "test/differential/cases/* test/differential/known* test/harness/differential/normal.py": "differential asan tsan",
    "test/drill/*": "drill",
    "test/fuzz/* tools/fuzz.sh": "fuzz",
    "test/manual/*": "manual",
    "test/packages/*": "packages image",
    "test/readme/*": "readme*",
    "test/robustness/cluster_storm/*": "storms asan tsan delays",
    "test/robustness/*": "storms soaks recovery operations disruption older asan tsan delays",
    "test/security/hardened_program.sh": "delays",
    "test/scripts/older/*": "older",
    "test/scripts/*.test": "asan tsan delays",
}


@dataclasses.dataclass
class Result:
    commit: str
    verdict: str  # passed, FAILED, interrupted, or AMD64_ONLY for the release
    counts: str = ""
    minutes: int = 0


def output_of(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def all_parts() -> list[str]:
    return [RELEASE, "all", *re.findall(r"^  (\S+)", output_of("./check", "--help"), re.MULTILINE)]


def read_result(part: str) -> Result | None:
    path = FOLDER / "record" / f"{part}.json"
    return Result(**json.loads(path.read_bytes())) if path.exists() else None


def write_result(part: str, result: Result) -> None:
    unfinished = FOLDER / "record" / f"{part}.new"
    unfinished.write_text(json.dumps(dataclasses.asdict(result)), encoding="utf-8")
    unfinished.replace(unfinished.with_suffix(".json"))


def changes_since(commit: str) -> list[str]:
    """The files that have changed since the commit. "." means the whole tree."""
    diff = subprocess.run(["git", "diff", "--name-only", "--no-renames", "-z", commit, "HEAD"], capture_output=True, text=True, check=False)
    return [file for file in diff.stdout.split("\0") if file] if diff.returncode == 0 else ["."]


def changes_affecting(part: str, commit: str) -> list[str]:
    if part in (RELEASE, "all"):  # The program names its commit.
        return [] if commit == output_of("git", "rev-parse", "HEAD") else ["."]
    changes = [file for file in changes_since(commit) if part not in OWN_BUILD or file not in RELEASE_TOOLS]
    return [file for file in changes if matches(part, next((parts for files, parts in REACH.items() if matches(file, files)), "*"))]


def failed_tests(log: str) -> dict[str, str]:
    """The tests that failed, each with its output."""
    _, *pieces = FAILURE.split(log)
    return dict(zip(pieces[::2], pieces[1::2], strict=True)) | dict.fromkeys(FUZZER_FAILURE.findall(log), "")


def tests_defined_by(file: str) -> list[str]:
    """The tests of a script, the browser test or a fuzzer. Any other file has none, and can affect them all."""
    if file == "console/test/browser.test.mjs":
        return ["console.browser"]
    if script := SCRIPT.fullmatch(file):
        return [f"scripts.{script[1]}.{script[2]}{variant}" for variant in ("", "-at-home")]
    return [f"fuzz {fuzzer[1]}"] if (fuzzer := FUZZER.fullmatch(file)) else []


def tests_to_keep(part: str, log: Path, passed_tests: Path) -> list[str]:
    """The tests whose pass in the part's last run still counts."""
    before = read_result(part)
    if before is None or not passed_tests.exists():
        return []
    tests_by_file = [tests_defined_by(file) for file in changes_affecting(part, before.commit)]
    if not all(tests_by_file) or (before.verdict == "FAILED" and not tests_by_file):
        return []
    changed = {name for names in tests_by_file for name in names}
    passed = passed_tests.read_text(encoding="utf-8").splitlines()
    for name, output in failed_tests(log.read_text(encoding="utf-8", errors="replace")).items():
        awaits_second_attempt = before.verdict == "interrupted" and TIMED_OUT in output.splitlines()
        if name not in passed and name not in changed and not awaits_second_attempt:
            return []
    return [name for name in passed if name not in changed]


def state_of(part: str) -> str:
    result = read_result(part)
    if result is None:
        return "not run"
    return "outdated" if result.verdict == "passed" and changes_affecting(part, result.commit) else result.verdict


def unpack_release() -> dict[str, str]:
    """Returns the variables that point the tests at the release's files."""
    programs = (FOLDER / "bin").resolve()
    architecture = output_of("dpkg", "--print-architecture")
    shutil.rmtree(programs, ignore_errors=True)
    # The program would prefer shipped programs that are beside it, but most tests are about the host's.
    for name, folder in (("trireme", programs), ("trireme-full", programs / "full")):
        folder.mkdir()
        (tarball,) = (FOLDER / "dist").glob(f"{name}_*_linux_{architecture}.tar.gz")
        subprocess.run(["tar", "-C", folder, "-xf", tarball], check=True)
    # costs.requests recognizes a thread by a function's name. Valgrind finds a stripped program's symbols beside it.
    (package,) = (FOLDER / "dist").glob(f"trireme-dbgsym_*_{architecture}.deb")
    subprocess.run(["dpkg-deb", "--extract", package, programs / "symbols"], check=True)
    (symbols,) = programs.glob("symbols/usr/lib/debug/.build-id/*/*.debug")
    symbols.rename(programs / symbols.name)
    (programs / "kms_plugin").symlink_to(Path("build/release/bin/kms_plugin").absolute())  # Tests look for it beside the program.
    (shipped,) = programs.glob("full/trireme-programs/*")
    return {"TRIREME_PROGRAM": str(programs / "trireme"), "TRIREME_SHIPPED_PROGRAMS": str(shipped), "TRIREME_PACKAGES": str(programs.with_name("dist"))}


def run_part(part: str, success: str = "passed") -> None:
    log, passed_tests = (FOLDER.resolve() / "record" / f"{part}.{suffix}" for suffix in ("log", "tests"))
    kept = tests_to_keep(part, log, passed_tests)
    passed_tests.write_text("".join(f"{name}\n" for name in kept), encoding="utf-8")
    if not kept:
        log.write_bytes(b"")
    if part == RELEASE:
        shutil.rmtree(FOLDER / "dist", ignore_errors=True)
        command, variables = ["tools/release.sh", *(["--amd64-only"] if success == AMD64_ONLY else []), str(FOLDER / "dist")], {}
    else:
        # With CI=true, a test that is skipped for lack of a program fails its part.
        command = ["./check", *([] if part == "all" else ["long"]), part]
        variables = {"CI": "true", "TRIREME_PASSED_TESTS": str(passed_tests), **({} if part in OWN_BUILD else unpack_release())}
    print(f"Running {part}; its log is {log}", flush=True)
    before = read_result(part) if kept else None
    result = Result(output_of("git", "rev-parse", "HEAD"), "interrupted", minutes=before.minutes if before else 0)
    began = time.monotonic() - 60 * result.minutes
    write_result(part, result)
    with log.open("ab") as file, subprocess.Popen(command, stdout=file, stderr=subprocess.STDOUT, env={**os.environ, **variables}) as process:
        while process.returncode is None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(60)
            result.minutes = round((time.monotonic() - began) / 60)
            write_result(part, result)
    if output_of("git", "status", "--porcelain") or result.commit != output_of("git", "rev-parse", "HEAD"):
        passed_tests.unlink(missing_ok=True)
        sys.exit(f"The checkout has changed while {part} ran, so its result does not count")
    if process.returncode < 0:
        print_record(all_parts())
        sys.exit(f"A signal has stopped {part}; the same command resumes it")
    counts = COUNTS.findall(log.read_text(encoding="utf-8", errors="replace"))
    write_result(part, Result(result.commit, "FAILED" if process.returncode else success, counts[-1] if counts else "", result.minutes))


def needs_new_release(parts: list[str], sufficient: str) -> bool:
    """After a change to tests alone, the long parts use the release's present files."""
    if not set(parts) - OWN_BUILD:
        return False
    built = read_result(RELEASE)
    if built is None or built.verdict not in ("passed", sufficient) or not (FOLDER / "dist").exists():
        return True
    if RELEASE in parts or "all" in parts:
        return state_of(RELEASE) != "passed"
    return not all(matches(file, NOT_PACKAGED) for file in changes_since(built.commit))


def lock_folder() -> None:
    """Holds the lock until this process ends. A second gate would replace the release's files while the first uses them."""
    try:
        fcntl.flock(os.open(FOLDER, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("Another gate is running in this checkout; tools/gate.py --show prints its record")


def run_due(parts: list[str]) -> None:
    (FOLDER / "record").mkdir(parents=True, exist_ok=True)
    lock_folder()
    sufficient = "passed" if WHOLE_RELEASE & set(parts) else AMD64_ONLY
    if needs_new_release(parts, sufficient):
        run_part(RELEASE, sufficient)
        if state_of(RELEASE) != sufficient:
            return
    for part in parts:
        if part == "conformance" and not os.environ.get("TRIREME_E2E_DIR"):
            print("conformance needs TRIREME_E2E_DIR; see docs/compatibility.md")
        elif state_of(part) != "passed":
            run_part(part)


def print_record(parts: list[str]) -> None:
    print("| Part | Result | Commit | Tests | Minutes |\n|---|---|---|---|---|")
    for part in parts:
        result = read_result(part)
        details = f"{result.commit[:8]} | {result.counts} | {result.minutes}" if result else " |  | "
        print(f"| {part} | {state_of(part)} | {details} |")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--show", action="store_true")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--without", action="append", default=[], metavar="PART", help="neither run nor demand this part")
    parser.add_argument("parts", nargs="*", metavar="PART")
    options = parser.parse_args()
    os.chdir(Path(__file__).resolve().parent.parent)
    parts = all_parts()
    if unknown := {*options.parts, *options.without} - set(parts):
        parser.error(f"there is no part {', '.join(sorted(unknown))}; there are: {', '.join(parts)}")
    chosen = [part for part in options.parts or parts if part not in options.without]
    if options.list:
        print(json.dumps(chosen))
        return 0
    if output_of("git", "status", "--porcelain"):
        sys.exit("Commit your changes first: the record names the commit of each result")
    if not options.show:
        run_due(chosen)
    print_record(parts)
    return 0 if all(state_of(part) == "passed" for part in chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
