#!/usr/bin/env python3
"""Tests that the test machinery can fail: crashes fail a script, and only time-outs are repeated.

    harness_test.py TRIREME
"""

import ast
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from harness import nodes
from harness.bystander.record import Record
from harness.bystander.traffic import LogReader
from harness.processes import ROOT, SKIPPED, TIMED_OUT

HERE = pathlib.Path(__file__).resolve().parent
IMAGES = ROOT / "build/images"
TRIREME = os.path.abspath(sys.argv.pop(1))
RUN_SCRIPT = HERE / "run_script.py"
WITH_CLUSTER = [HERE / "with_cluster.py", "--trireme", TRIREME]
SERVER_LOG = '"$TRIREME_DATA_DIR/../trireme.log"'
CRASH = "echo 'Fatal signal 11 (SIGSEGV)'"
NO_ANSWER = "timeout 0.01 sleep 5"


def run(*words, **options):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def script(self, text, name="one"):
        path = self.folder / f"{name}.test"
        path.write_text(text + "\n", encoding="utf-8")
        return path


class Scripts(InFolder):
    def expect(self, code, words, text, *wrapper):
        done = run(*wrapper, RUN_SCRIPT, self.script(text))
        if done.returncode == SKIPPED:
            self.skipTest(done.stdout)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn(words, done.stdout)
        self.assertEqual(done.stdout.endswith("TIMED OUT\n"), code == TIMED_OUT, done.stdout)

    def test_wrong_answer_is_no_timeout_even_after_waiting(self):
        self.expect(1, "--- got", "$ echo no\nyes")
        self.expect(1, "--- got", "$~1s echo no\nyes")

    def test_failure_shows_the_logs_in_the_folder(self):
        self.expect(1, "--- server.log\nthe port is taken", "$ echo the port is taken >server.log\n\n$ false")

    def test_missing_answer_is_a_timeout(self):
        self.expect(TIMED_OUT, "exit code 124", f"$ {NO_ANSWER}", *WITH_CLUSTER)

    def test_command_may_state_its_own_timeout(self):
        self.expect(TIMED_OUT, "no end within", "$1s exec sleep 20")

    def test_crash_in_a_log_that_is_overwritten_later_fails(self):
        self.expect(1, "CRASH", f"$ {CRASH} >log\n$ echo fine >log")

    def test_crash_in_an_earlier_attempt_fails(self):
        self.expect(1, "CRASH", f"$~ test -e again || {CRASH}; touch again")

    def test_sanitizer_reports_fail_even_where_a_crash_is_expected(self):
        for report in ("==7==ERROR: AddressSanitizer: heap-use-after-free", "WARNING: ThreadSanitizer: data race",
                       "a.cc:3:5: runtime error: signed integer overflow"):
            self.expect(1, "CRASH", f"#! --expect-crash\n$ echo '{report}' >log")

    def test_expected_crash_passes(self):
        self.expect(0, "as expected", f"#! --expect-crash\n$ {CRASH} | tee log >>{SERVER_LOG}", *WITH_CLUSTER)

    def test_crash_of_the_cluster_fails_although_all_commands_pass(self):
        self.expect(1, "CRASH", '$ kill -ABRT $(cat "$TRIREME_DATA_DIR/lock"); flock "$TRIREME_DATA_DIR/lock" true', *WITH_CLUSTER)

    def test_timeout_after_a_crash_is_a_crash(self):
        self.expect(1, "CRASH", f"$ {CRASH} >>{SERVER_LOG}; {NO_ANSWER}", *WITH_CLUSTER)

    @unittest.skipIf(nodes.why_no_nodes(IMAGES), "needs test machines")
    def test_crash_of_a_node_fails(self):
        self.expect(1, "CRASH", f'#! --nodes=1 --joined=0\n$ {CRASH} >>"$NODES/node-1/trireme.log"; {NO_ANSWER}',
                    HERE / "with_nodes.py", "--trireme", TRIREME, "--images", IMAGES)


class Repeats(InFolder):
    def check(self, **first_attempts):
        """Runs tests that would all pass at a second attempt. Each attempt appends its seed to a file of the test's name."""
        lines = ['add_test(absent sh -c "echo skipped: needs a lighthouse; exit 77")',
                 "set_tests_properties(absent PROPERTIES SKIP_RETURN_CODE 77)"]
        for name, command in first_attempts.items():
            seeds = self.folder / name
            path = self.script(f"$ echo $TRIREME_SEED >>{seeds}; if test $(wc -l <{seeds}) = 1; then {command}; fi", name)
            lines.append(f'add_test({name} "{RUN_SCRIPT}" "{path}")')
        (self.folder / "CTestTestfile.cmake").write_text("\n".join(lines) + "\n", encoding="utf-8")
        return self.run_tests()

    def run_tests(self, ci="", **variables):
        return run(ROOT / "tools/run_tests.py", self.folder, env={**os.environ, "TRIREME_SEED": "", "CI": ci, **variables})

    def seeds(self, name):
        return (self.folder / name).read_text(encoding="utf-8").split()

    def test_timeout_is_repeated_with_its_seed_and_reported(self):
        done = self.check(late=NO_ANSWER)
        self.assertEqual(done.returncode, 0, done.stdout)
        seed = self.seeds("late")[0]
        self.assertEqual(self.seeds("late"), [seed, seed])
        self.assertEqual(done.stdout.splitlines()[-3:], ["late: timed out, then passed alone with the same seed",
                                                         f"TRIREME_SEED={seed}", "1 passed, 0 failed, 1 skipped"])

    def test_wrong_answer_and_crash_are_not_repeated(self):
        done = self.check(wrong="echo no", crash=f"{CRASH} >log; {NO_ANSWER}", late=NO_ANSWER)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertEqual([len(self.seeds(name)) for name in ("wrong", "crash", "late")], [1, 1, 2])
        self.assertEqual(done.stdout.splitlines()[-1], "1 passed, 2 failed, 1 skipped")
        self.assertEqual((self.folder / "failed-tests").read_text(encoding="utf-8").split(), ["crash", "wrong"])

    def test_skip_is_named_and_fails_only_in_ci(self):
        done = self.check(fine="true")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn("not run (needs a lighthouse): absent", done.stdout)
        self.assertEqual(self.run_tests(ci="true").returncode, 1)

    def test_resumed_run_counts_the_passed_tests_and_runs_the_others(self):
        self.check(first="true", second="true")
        passed = self.folder / "passed"
        passed.write_text("first\n", encoding="utf-8")
        done = self.run_tests(TRIREME_PASSED_TESTS=str(passed))
        self.assertEqual(done.stdout.splitlines()[-1], "2 passed, 0 failed, 1 skipped")
        self.assertEqual([len(self.seeds(name)) for name in ("first", "second")], [1, 2])
        self.assertEqual(passed.read_text(encoding="utf-8").split(), ["first", "second"])

    def test_cost_includes_the_tests_children(self):
        self.check(idle="true", busy="python3 -c 'while __import__(\"time\").process_time() < 1: pass'")
        cpu, _, name = (self.folder / "test-costs.tsv").read_text(encoding="utf-8").splitlines()[1].split("\t")
        self.assertEqual(name, "busy")
        self.assertGreater(float(cpu), 1)

    def test_run_with_only_skips_fails(self):
        done = self.check()
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("no test passed", done.stdout)

    def test_missing_program_and_no_tests_fail(self):
        for text in ("add_test(missing /nowhere/program)\n", ""):
            (self.folder / "CTestTestfile.cmake").write_text(text, encoding="utf-8")
            self.assertEqual(self.run_tests().returncode, 1)


class Logs(InFolder):
    def test_only_a_lost_line_is_noticed_across_rotations(self):
        def write(name, number):
            (self.folder / name).write_text(f"time stdout F {number} text\n", encoding="utf-8")

        def noticed():
            reader.read()  # The first call opens a new file, and the second reads it.
            reader.read()
            return [each.detail for each in record.take()]

        record = Record()
        reader = LogReader(record, [self.folder], "*.log")
        write("0.log", 900)  # The log of an earlier container.
        os.utime(self.folder / "0.log", (0, 0))
        write("1.log", 1)
        for number, expected in ((2, []), (4, ["*.log: 4 follows 2"])):
            self.assertEqual(noticed(), [])
            (self.folder / "1.log").rename(self.folder / f"1.log.{number}")
            self.assertEqual(noticed(), [])
            write("1.log", number)
            self.assertEqual(noticed(), expected)


class Parts(unittest.TestCase):
    def test_every_program_finds_the_modules_of_the_tests(self):
        """Many run only in the long parts."""
        sources = [path for path in (ROOT / "test").rglob("*.py") if "node_modules" not in path.parts]
        own = {path.stem for path in sources} | {"harness"}
        for program in (path for path in sources if os.access(path, os.X_OK)):
            imports = [ast.unparse(line) for line in ast.parse(program.read_text(encoding="utf-8")).body
                       if isinstance(line, (ast.Import, ast.ImportFrom)) and ast.unparse(line).split()[1].split(".")[0] in own]
            with self.subTest(program=program):
                done = run(sys.executable, "-B", "-c", "\n".join(imports), cwd=program.parent)
                self.assertEqual(done.returncode, 0, done.stdout)

    def test_no_suppression_of_a_race_matches_our_files_or_signatures(self):
        ours = [str(path.relative_to(ROOT)) for path in (ROOT / "src").rglob("*")]
        ours.append("trireme::call(grpc::ClientContext*, google::protobuf::MessageLite&, absl::Status)")
        text = (ROOT / "test/support/suppressions.cc").read_text(encoding="utf-8")
        for pattern in re.findall(r"^race:(.*)", text, re.MULTILINE):
            self.assertEqual([name for name in ours if re.search(pattern.replace("*", ".*"), name)], [], pattern)

    def test_unknown_part_lists_the_parts(self):
        done = run(ROOT / "check", "long", "storms", "nothing")
        self.assertEqual(done.returncode, 2)
        for part in ("storms", "soaks", "asan", "tsan", "fuzz"):
            self.assertIn(f"\n  {part} ", done.stdout)


if __name__ == "__main__":
    unittest.main()
