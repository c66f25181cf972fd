#!/usr/bin/env python3
"""Runs ctest, repeats the tests that only timed out, and writes the closing report of ./check (docs/testing.md).

    run_tests.py [--report FILE] BUILD_DIR [CTEST_ARGUMENT...]

A test gets a second attempt only if its last line is "TIMED OUT". The harness prints that line when no answer came in time
and no process crashed. A test that ctest has killed is not repeated, because nothing has examined its logs.
Both attempts get the same TRIREME_SEED.

Only failures and the progress are printed; BUILD_DIR/tests.log gets all of ctest's output.
BUILD_DIR/test-costs.tsv has the duration and CPU time of each test's last run, the dearest first.
TRIREME_PROGRAM replaces build/release/bin/trireme in the tests' commands.
TRIREME_PASSED_TESTS names a file that gets each test's name as it passes. Tests that it already lists are counted, but not run.
A run in which no test passed fails. With CI=true, so does a skip that test/expected-skips.txt does not list.
"""

import argparse
import dataclasses
import os
import pathlib
import random
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from xml.etree import ElementTree

TIMED_OUT = "TIMED OUT"
SUMMARY = re.compile(r"\d+% tests passed, ")
ROUTINE = re.compile(r" +Start +\d+: |Internal ctest changing|Test project |$")
FINE = re.compile(r" *(\d+)/(\d+) Test +#\d+: (.*?) \.* *( Passed|\*+Skipped) +[\d.]+ sec$")
PROGRESS_SECONDS = 300  # for a file; a terminal gets one line that changes
FAILURES_FILE = "failed-tests"
SKIP_REASON = re.compile(r"(?:^skipped: |: Skipped\n)(.+)", re.MULTILINE)  # of the harness, and of gtest
EXPECTED_SKIPS = pathlib.Path(__file__).resolve().parent.parent / "test/expected-skips.txt"
TIMED = pathlib.Path(__file__).resolve().with_name("timed.sh")
TIMES = re.compile(r"^([\d.,]+)\t([\d.,]+)\t([\d.,]+)\t(.*)$", re.MULTILINE)
MOST_NAMED = 3  # Tests that the report names for each reason to skip. The log names all.
MOST_REPEATED = 5  # More time-outs than these are not bad luck.
MOST_AT_ONCE = 24
MOST_LINES = 40
MOST_COLUMNS = 200
PASSED_TESTS = os.environ.pop("TRIREME_PASSED_TESTS", os.devnull)  # Some tests run this program, and must not inherit it.


@dataclasses.dataclass
class Run:
    """The outcome of one call of ctest."""

    code: int
    summary: list[str]  # ctest's own closing lines
    passed: int = 0
    skipped: list[tuple[str, str]] = dataclasses.field(default_factory=list)  # name and reason
    failed: list[tuple[str, list[str]]] = dataclasses.field(default_factory=list)  # name and output


def follow(lines: Iterable[str], log_path: pathlib.Path) -> list[str]:
    """Shows failures and the progress. Returns ctest's closing lines, without its list of skipped tests."""
    summary: list[str] = []
    clear, shown = "\r\033[K" if sys.stdout.isatty() else "", time.monotonic()
    with open(log_path, "a", encoding="utf-8", buffering=1) as log, open(PASSED_TESTS, "a", encoding="utf-8", buffering=1) as passed:
        for line in map(str.rstrip, lines):
            print(line, file=log)
            if fine := FINE.match(line):
                summary = []  # It was the output of a test.
                if fine[4] == " Passed":
                    print(fine[3], file=passed)
                if clear or time.monotonic() - shown >= PROGRESS_SECONDS:
                    print(f"{clear}  ran {fine[1]} of {fine[2]} tests", end="" if clear else "\n", flush=True)
                    shown = time.monotonic()
            elif SUMMARY.match(line):
                summary = [line]
            elif summary:
                summary.append(line)
            elif not ROUTINE.match(line):
                print(clear + line, flush=True)
    print(clear, end="")
    return [line for line in summary if line and not line.endswith(("(Skipped)", "did not run:"))]


def earlier_failures(build: str) -> set[str]:
    """The tests that failed when they last ran."""
    path = pathlib.Path(build, FAILURES_FILE)
    return set(path.read_text(encoding="utf-8").splitlines()) if path.exists() else set()


def passed_tests() -> set[str]:
    path = pathlib.Path(PASSED_TESTS)
    return set(path.read_text(encoding="utf-8").splitlines()) if path.exists() else set()


def write_timing_project(build: str, folder: pathlib.Path) -> None:
    """A ctest project with the build's tests, each behind timed.sh. ctest has no launcher for scripts."""
    (folder / "times").touch()
    built = os.path.abspath(pathlib.Path(build).with_name("release") / "bin/trireme")
    left_out = "".join(f"set([==[passed {name}]==] 1)\n" for name in passed_tests())
    (folder / "CTestTestfile.cmake").write_text(f"""{left_out}
function(add_test name)
  if(DEFINED "passed ${{name}}")
    return()
  endif()
  cmake_parse_arguments(PARSE_ARGV 1 test "" "" "")
  string(REPLACE [[{built}]] [[{os.path.abspath(os.environ.get("TRIREME_PROGRAM") or built)}]] test_UNPARSED_ARGUMENTS "${{test_UNPARSED_ARGUMENTS}}")
  _add_test("${{name}}" [[{TIMED}]] [[{folder}/times]] "${{name}}" ${{test_UNPARSED_ARGUMENTS}})
endfunction()
subdirs([[{os.path.abspath(build)}]])
""", encoding="utf-8")


def record_costs(build: str, times: str) -> None:
    path = pathlib.Path(build, "test-costs.tsv")
    earlier = path.read_text(encoding="utf-8").splitlines()[1:] if path.exists() else []
    costs = {name: (float(cpu), float(seconds)) for cpu, seconds, name in (line.split("\t", 2) for line in earlier)}
    for *numbers, name in TIMES.findall(times):
        seconds, user, system = (float(each.replace(",", ".")) for each in numbers)
        costs[name] = user + system, seconds
    rows = sorted(((*cost, name) for name, cost in costs.items()), reverse=True)
    path.write_text("cpu\tseconds\ttest\n" + "".join(f"{cpu:.2f}\t{seconds:.2f}\t{name}\n" for cpu, seconds, name in rows), encoding="utf-8")


def ctest(build: str, arguments: list[str]) -> Run:
    with tempfile.TemporaryDirectory(prefix="trireme-ctest-") as folder:
        results = pathlib.Path(folder, "results.xml")
        write_timing_project(build, pathlib.Path(folder))
        command = ["ctest", "--test-dir", folder, "--output-on-failure", "--no-tests=error", "--no-label-summary",
                   "--test-output-truncation", "middle", "--output-junit", str(results), *arguments]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace") as process:
            summary = follow(process.stdout or (), pathlib.Path(build, "tests.log"))
        record_costs(build, pathlib.Path(folder, "times").read_text(encoding="utf-8", errors="replace"))
        run = Run(process.returncode, summary)
        failures = earlier_failures(build)
        for case in ElementTree.parse(results).iter("testcase") if results.exists() else ():
            skipped = case.find("skipped")
            name, output = case.get("name", ""), case.findtext("system-out") or ""
            failures.discard(name)
            if case.get("status") == "run":
                run.passed += 1
            # ctest also reports a missing program as skipped, with another message.
            elif case.get("status") == "disabled" or (skipped is not None and skipped.get("message", "").startswith("SKIP_")):
                reason = SKIP_REASON.search(output)
                run.skipped.append((name, reason[1] if reason else "no reason given"))
            else:
                run.failed.append((name, output.rstrip().splitlines()))
                failures.add(name)
        pathlib.Path(build, FAILURES_FILE).write_text("\n".join(sorted(failures)), encoding="utf-8")
        return run


def excerpts(run: Run) -> Iterator[str]:
    """A script shows its failed step first and its nodes' logs last; other tests end with their failure."""
    half = MOST_LINES // 2
    for name, lines in run.failed:
        yield f"--- {name}"
        shown = lines if len(lines) <= MOST_LINES else [*lines[:half], "…", *lines[-half:]]
        yield from (line[:MOST_COLUMNS] for line in shown)


def unexpected_skips(run: Run) -> list[str]:
    """One line for each reason."""
    expected = [line for line in EXPECTED_SKIPS.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]
    by_reason: dict[str, list[str]] = {}
    for name, reason in run.skipped:
        if not any(re.fullmatch(pattern, name) for pattern in expected):
            by_reason.setdefault(reason, []).append(name)
    return [f"not run ({reason}): {', '.join(names[:MOST_NAMED])}" + (f" and {len(names) - MOST_NAMED} more" if names[MOST_NAMED:] else "")
            for reason, names in by_reason.items()]


def tests_at_once() -> int:
    # Most tests of real processes wait more than they compute, so more tests run than there are cores.
    count = min(3 * len(os.sched_getaffinity(0)), MOST_AT_ONCE)
    # An instrumented program computes more. The harness waits longer for it, but leases and grace periods do not.
    return count // 2 if float(os.environ.get("TRIREME_SLOWDOWN") or 1) > 1 else count


def run_and_repeat(build: str, arguments: list[str]) -> tuple[bool, list[str]]:
    """Returns whether all tests passed, and the report."""
    passed_before = len(passed_tests())
    first = ctest(build, ["-j", str(tests_at_once()), *arguments])
    not_run = unexpected_skips(first)
    report = [*excerpts(first), *first.summary, *not_run]
    passed, failed = passed_before + first.passed, len(first.failed)
    timed_out = [name for name, lines in first.failed if lines[-1:] == [TIMED_OUT]]
    for name in timed_out if len(timed_out) <= MOST_REPEATED else ():
        second = ctest(build, ["-R", f"^{re.escape(name)}$"])
        recovered = second.code == 0 and second.passed > 0
        passed, failed = passed + recovered, failed - recovered
        report = [*excerpts(second), *report, f"{name}: timed out, then {'passed' if recovered else 'FAILED'} alone with the same seed"]
    faults = ["FAILED: no test passed"] if passed == 0 else []
    if not_run and os.environ.get("CI") == "true":
        faults.append(f"FAILED: CI may skip only the tests in test/{EXPECTED_SKIPS.name}")
    report += [*faults, f"TRIREME_SEED={os.environ['TRIREME_SEED']}", f"{passed} passed, {failed} failed, {len(first.skipped)} skipped"]
    return not faults and (first.code == 0 or (bool(first.failed) and failed == 0)), report


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--report", help="append the closing report to this file instead of printing it")
    parser.add_argument("build")
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    os.environ["TRIREME_SEED"] = os.environ.get("TRIREME_SEED") or str(random.randrange(1 << 30))
    os.environ.setdefault("GOGC", "400")  # kubectl, runc and upstream's servers spend less time collecting garbage.
    fine, report = run_and_repeat(options.build, options.arguments)
    if options.report:
        with open(options.report, "a", encoding="utf-8") as file:
            print(*report, sep="\n", file=file)
    else:
        print("", *report, sep="\n")
    return 0 if fine else 1


if __name__ == "__main__":
    sys.exit(main())
