#!/usr/bin/env python3
"""Runs gate.py in a repository whose ./check and release.sh only note their calls."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

CHECK = """#!/bin/bash
[ "$1" != --help ] || { printf 'usage:\\n  storms  a\\n  manual  b\\n  conformance  c\\n'; exit; }
part=${2:-$1}
echo "$part$([ ! -s "$TRIREME_PASSED_TESTS" ] || echo -rest)" >>build/calls
cp "$TRIREME_PASSED_TESTS" build/kept
[ "$part" != fuzz ] || exec tools/fuzz.sh
printf 'scripts.api.%s\\n' first second >>"$TRIREME_PASSED_TESTS"
[ -z "$FAILURE" ] || printf '3/4 Test #3: scripts.api.third ...***Failed  0.1 sec\\n%s\\n' "$FAILURE"
[ "$part" != "$KILL_AT" ] || kill -KILL "$PPID"
[ "$part" != "$STOP_AT" ] || kill -TERM $$
[ "$part" != "$SECOND_AT" ] || SECOND_AT= tools/gate.py manual 2>build/second
[ "$part" != "$EDIT_AT" ] || touch stray
[ "$part" != "$FAIL_AT" ] || { echo "2 passed, 1 failed, 0 skipped"; exit 1; }
[ "$part" != tsan ] || exit 0
[ "$CI $(cat "$TRIREME_PROGRAM")" = "true $(git rev-parse "${BUILT_AT:-HEAD}")" ] && cmp "$TRIREME_PROGRAM" "$TRIREME_SHIPPED_PROGRAMS/runc" &&
  cmp "$TRIREME_PROGRAM" "${TRIREME_PROGRAM%/*}/1.debug" && echo "3 passed, 0 failed, 0 skipped"
"""
RELEASE = """#!/bin/bash
echo "release${2:+-amd64}" >>build/calls
[ "$1" != --amd64-only ] || shift
[ "$FAIL_AT" != release ] && mkdir "$1" && git rev-parse HEAD >build/trireme &&
  tar -C build -czf "$1/trireme_1_linux_$(dpkg --print-architecture).tar.gz" trireme && install -D build/trireme build/trireme-programs/0/runc &&
  tar -C build -czf "$1/trireme-full_1_linux_$(dpkg --print-architecture).tar.gz" trireme trireme-programs &&
  install -D build/trireme build/deb/usr/lib/debug/.build-id/0/1.debug && install -d build/deb/DEBIAN &&
  printf '%s\\n' 'Package: symbols' 'Version: 1' 'Architecture: all' 'Maintainer: test' 'Description: test' >build/deb/DEBIAN/control &&
  dpkg-deb --build build/deb "$1/trireme-dbgsym_1_$(dpkg --print-architecture).deb"
"""
FUZZER = """#!/bin/bash
echo "${0##*_}" >>build/calls
[ "${0##*_}" != "$FAIL_AT" ]
"""


class GateTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "tools").mkdir()
        for file in pathlib.Path(__file__).parent.glob("*.py"):
            shutil.copy(file, self.root / "tools")
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)
        self.commit({"check": CHECK, "tools/release.sh": RELEASE, ".gitignore": "build\n__pycache__\n"})

    def commit(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755)
        subprocess.run("git add . && git -c user.name=test -c user.email=test@example.com commit --quiet --allow-empty -m change",
                       shell=True, cwd=self.root, check=True)

    def gate(self, *arguments: str, **variables: str) -> tuple[int, str, str]:
        """The exit code, the parts that ran, and the record's results."""
        calls = self.root / "build/calls"
        calls.parent.mkdir(exist_ok=True)
        calls.write_text("")
        done = subprocess.run([self.root / "tools/gate.py", *arguments], capture_output=True, text=True, check=False,
                              env={**os.environ, "TRIREME_E2E_DIR": "suite", **variables})
        self.rows = [line.split(" | ") for line in done.stdout.splitlines() if line.startswith("| ")][1:]
        return done.returncode, " ".join(calls.read_text().split()), ", ".join(row[1] for row in self.rows)

    def sanitizer(self, **variables: str) -> tuple[int, str, str]:
        """Runs the gate's part tsan, which takes the place of storms."""
        self.commit({"check": CHECK.replace("storms", "tsan")})
        return self.gate("tsan", **variables)

    def test_each_part_runs_once_against_the_release(self) -> None:
        self.assertEqual(self.gate(), (0, "release all storms manual conformance", "passed, passed, passed, passed, passed"))
        self.assertEqual(self.rows[2][3], "3 passed, 0 failed, 0 skipped")
        self.assertEqual(self.gate()[:2], (0, ""))

    def test_a_failed_part_is_repeated_alone(self) -> None:
        self.assertEqual(self.gate(FAIL_AT="storms")[::2], (1, "passed, passed, FAILED, passed, passed"))
        self.assertEqual(self.gate()[:2], (0, "storms"))

    def test_an_interrupted_run_resumes(self) -> None:
        self.gate(KILL_AT="storms")
        self.assertEqual(self.gate("--show"), (1, "", "passed, passed, interrupted, not run, not run"))
        self.assertEqual(self.gate()[:2], (0, "storms-rest manual conformance"))

    def test_a_part_that_a_signal_stops_has_not_failed(self) -> None:
        self.assertEqual(self.gate(STOP_AT="storms"), (1, "release all storms", "passed, passed, interrupted, not run, not run"))
        self.assertEqual(self.gate()[:2], (0, "storms-rest manual conformance"))

    def test_the_minutes_include_the_runs_whose_tests_are_kept(self) -> None:
        for changed, minutes in (("test/bench/a.cc", "7 |"), ("src/main.cc", "0 |")):
            with self.subTest(changed=changed):
                shutil.rmtree(self.root / "build", ignore_errors=True)
                self.gate("storms", KILL_AT="storms")
                record = self.root / "build/gate/record/storms.json"
                record.write_text(record.read_text().replace('"minutes": 0', '"minutes": 7'))
                self.commit({changed: "code"})
                self.gate("storms")
                self.assertEqual(self.rows[2][4], minutes)

    def test_a_second_gate_in_the_checkout_is_refused(self) -> None:
        self.assertEqual(self.gate("storms", SECOND_AT="storms")[:2], (0, "release-amd64 storms"))
        self.assertIn("Another gate is running", (self.root / "build/second").read_text())

    def test_an_interrupted_part_starts_over_after_a_change(self) -> None:
        self.gate(KILL_AT="storms")
        self.commit({"src/main.cc": "code"})
        self.assertEqual(self.gate()[:2], (0, "release all storms manual conformance"))

    def test_a_part_that_did_not_run_is_never_shown_as_passed(self) -> None:
        self.assertEqual(self.gate(FAIL_AT="release"), (1, "release", "FAILED, not run, not run, not run, not run"))
        self.assertEqual(self.gate(TRIREME_E2E_DIR="")[::2], (1, "passed, passed, passed, passed, not run"))
        self.assertEqual(self.gate("--without", "conformance"), (0, "", "passed, passed, passed, passed, not run"))

    def test_a_sanitizer_runs_without_the_release(self) -> None:
        self.assertEqual(self.sanitizer(), (0, "tsan", "not run, not run, passed, not run, not run"))

    def test_a_change_to_the_release_script_repeats_all_but_the_sanitizers(self) -> None:
        self.sanitizer()
        self.gate()
        self.commit({"tools/release.sh": RELEASE + "# changed\n"})
        self.assertEqual(self.gate()[:2], (0, "release all manual conformance"))

    def test_a_changed_script_is_repeated_alone(self) -> None:
        self.sanitizer()
        self.commit({"test/scripts/api/first.test": "$ true"})
        self.assertEqual(self.gate("tsan")[:2], (0, "tsan-rest"))
        self.assertEqual((self.root / "build/kept").read_text(), "scripts.api.second\n")

    def test_a_change_to_the_browser_test_keeps_the_other_tests(self) -> None:
        self.sanitizer()
        (self.root / "build/gate/record/tsan.tests").write_text("console.browser\nscripts.api.first\n")
        self.commit({"console/test/browser.test.mjs": "change"})
        self.assertEqual(self.gate("tsan")[:2], (0, "tsan-rest"))
        self.assertEqual((self.root / "build/kept").read_text(), "scripts.api.first\n")

    def test_only_a_change_of_the_failed_script_keeps_the_other_tests(self) -> None:
        for number, (files, calls) in enumerate(((["api/third.test"], "tsan-rest"), (["api/first.test"], "tsan"), (["api/third.test", "a.py"], "tsan"))):
            with self.subTest(files=files):
                shutil.rmtree(self.root / "build", ignore_errors=True)
                self.sanitizer(FAIL_AT="tsan", FAILURE="wrong answer")
                self.commit({f"test/scripts/{file}": f"change {number}" for file in files})
                self.assertEqual(self.gate("tsan")[:2], (0, calls))

    def test_only_a_change_of_the_failed_fuzzer_keeps_the_others(self) -> None:
        fuzzers = {f"build/fuzz/bin/fuzz_{name}": FUZZER for name in ("dns", "yaml")}
        self.commit({"check": CHECK.replace("storms", "fuzz"), "tools/fuzz.sh": pathlib.Path(__file__).with_name("fuzz.sh").read_text(),
                     "tools/install_deps.sh": "", "tools/build.sh": "", "test/fuzz/dns_fuzz.cc": "", "test/fuzz/yaml_fuzz.cc": ""})
        for file, repeated in (("yaml_fuzz.cc", "fuzz-rest yaml"), ("dns_fuzz.cc", "dns fuzz yaml"), ("fuzz.h", "dns fuzz yaml")):
            with self.subTest(file=file):
                shutil.rmtree(self.root / "build", ignore_errors=True)
                self.commit(fuzzers)
                self.assertEqual(self.gate("fuzz", FAIL_AT="yaml")[0], 1)
                self.assertEqual(self.rows[2][3], "1 passed, 1 failed, 0 skipped")
                self.commit({f"test/fuzz/{file}": "change"})
                code, calls, _ = self.gate("fuzz")
                self.assertEqual((code, sorted(calls.split())), (0, repeated.split()))
                self.assertEqual(self.rows[2][3], "2 passed, 0 failed, 0 skipped")

    def test_an_interruption_does_not_hide_a_failure(self) -> None:
        for failure, calls in (("wrong answer", "tsan"), ("TIMED OUT", "tsan-rest")):
            with self.subTest(failure=failure):
                shutil.rmtree(self.root / "build", ignore_errors=True)
                self.sanitizer(KILL_AT="tsan", FAILURE=failure)
                self.assertEqual(self.gate("tsan")[:2], (0, calls))

    def test_a_change_repeats_what_it_can_affect(self) -> None:
        self.gate()
        self.commit({"README.md": "text"})
        self.assertEqual(self.gate("--show"), (1, "", "outdated, outdated, passed, outdated, passed"))
        self.assertEqual(self.gate()[:2], (0, "release all manual"))
        self.commit({"docs/compatibility.md": "results"})
        self.assertEqual(self.gate()[:2], (0, "release all"))
        self.commit({"src/main.cc": "code"})
        self.assertEqual(self.gate()[:2], (0, "release all storms manual conformance"))

    def test_a_long_part_keeps_the_release_after_a_change_to_tests_alone(self) -> None:
        self.gate()
        self.commit({"test/manual/page.py": "test", "src/proxy/testing/objects.h": "helper"})
        self.assertEqual(self.gate("manual", BUILT_AT="HEAD~"), (0, "manual", "outdated, outdated, passed, passed, passed"))
        self.assertEqual(self.gate("all")[:2], (0, "release all"))
        self.commit({"test/manual/page.py": "another test", "README.md": "text"})
        self.assertEqual(self.gate("manual")[:2], (0, "release-amd64 manual"))

    def test_arm64_is_built_only_for_the_parts_that_need_it(self) -> None:
        self.commit({"check": CHECK.replace("storms", "booted")})
        for part, calls in (("booted", "release booted"), ("all", "release all"), ("release", "release")):
            with self.subTest(part=part):
                shutil.rmtree(self.root / "build", ignore_errors=True)
                self.assertEqual(self.gate("manual"), (0, "release-amd64 manual", "amd64 only, not run, not run, passed, not run"))
                self.assertEqual(self.gate("conformance")[:2], (0, "conformance"))
                self.assertEqual(self.gate("--show", "release")[0], 1)
                self.assertEqual(self.gate(part)[:2], (0, calls))
                self.assertEqual(self.gate("--show", "release", "manual", "conformance", part)[0], 0)

    def test_no_part_runs_after_a_failed_build_for_amd64(self) -> None:
        self.assertEqual(self.gate("manual", FAIL_AT="release"), (1, "release-amd64", "FAILED, not run, not run, not run, not run"))

    def test_an_edit_during_a_part_voids_its_result(self) -> None:
        self.assertEqual(self.gate(EDIT_AT="all")[:2], (1, "release all"))
        self.assertEqual(self.gate()[:2], (1, ""))
        (self.root / "stray").unlink()
        self.assertEqual(self.gate()[:2], (0, "all storms manual conformance"))


if __name__ == "__main__":
    unittest.main()
