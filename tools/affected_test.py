#!/usr/bin/env python3
"""affected_test.py BUILD_DIR: what ./check changed selects in the real build, and which files it takes for changed."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import affected

BUILD = affected.Build(Path(sys.argv.pop()))
AREAS = affected.read_areas()
# ctest must not list a build folder while it runs there, so these are the scripts only.
SCRIPTS = [affected.Test(f"scripts.{file.parent.name}.{file.stem}", files=(str(file),))
           for file in Path("test/scripts").glob("*/*.test") if file.parent.name != "older"]


def programs(file: str) -> set[str]:
    return BUILD.affected_programs([file], AREAS)


def scripts(file: str, *more: affected.Test) -> set[str]:
    return {test.name for test in affected.other_tests([file], [*SCRIPTS, *more], AREAS)}


class Selection(unittest.TestCase):
    def test_source_affects_the_programs_that_link_it(self) -> None:
        for file in ("src/dns/metrics.cc", "src/dns/deleted.cc"):
            self.assertLessEqual({"dns_test", "fuzz_dns", "node_test", "trireme"}, programs(file))
            self.assertNotIn("store_test", programs(file))
            self.assertIn("scripts.node.dns", scripts(file))
            self.assertNotIn("scripts.api.jobs", scripts(file))

    def test_test_affects_only_itself(self) -> None:
        self.assertEqual((programs("src/client/work_queue_test.cc"), scripts("src/client/work_queue_test.cc")), ({"client_test"}, set()))
        self.assertEqual((programs("test/scripts/api/jobs.test"), scripts("test/scripts/api/jobs.test")), (set(), {"scripts.api.jobs"}))

    def test_header_affects_the_programs_that_include_it(self) -> None:
        self.assertLessEqual({"net_test", "store_test"}, programs("test/support/stalling_proxy.h"))
        self.assertNotIn("trireme", programs("test/support/stalling_proxy.h"))

    def test_file_without_an_area_affects_everything(self) -> None:
        for file in ("cmake/TriremeBuild.cmake", "tools/apigen/apigen.py", "src/new/new.cc", "src/dns/CMakeLists.txt"):
            self.assertEqual((programs(file), len(scripts(file))), (BUILD.programs, len(SCRIPTS)))

    def test_script_without_an_area_follows_the_whole_product(self) -> None:
        new = affected.Test("scripts.api.new")
        self.assertIn(new.name, scripts("src/dns/metrics.cc", new))
        self.assertEqual(scripts("docs/dns.md", new), set())

    def test_every_area_has_files(self) -> None:
        files = [str(file) for top in Path().iterdir() if top.name not in ("build", ".git", "console") for file in (top, *top.rglob("*"))]
        for pattern in set(" ".join(AREAS).split()) - {"console/*"}:
            self.assertTrue(any(affected.matches(file, pattern) for file in files), pattern)


class Changes(unittest.TestCase):
    def test_edited_added_and_deleted_files_count(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())

        def shell(script: str) -> list[str]:
            script = script.replace("changes", str(affected.ROOT / "tools/changes.py"))
            return subprocess.check_output(["sh", "-ec", script], cwd=folder, text=True).split()

        shell("git init -q; echo '*.snapshot' >.git/info/exclude; touch a b c; ln -s c d; git add .\n"
              "git -c user.name=test -c user.email=test@localhost commit -qm old; echo new >a; mv b e")
        self.assertEqual(shell("changes since HEAD"), ["a", "b", "e"])
        self.assertEqual(shell("changes since passed.snapshot"), ["a", "c", "d", "e"])
        self.assertEqual(shell("changes snapshot >passed.snapshot; changes since passed.snapshot"), [])
        self.assertEqual(shell("git checkout -q a; changes since passed.snapshot"), ["a"])
        shell("echo 'TEST(A, Old) {}' >a_test.cc; git add .; changes snapshot >passed.snapshot\n"
              "echo 'TEST_F(A, New) {}' >>a_test.cc; mkdir -p test/scripts/api; touch test/scripts/api/new.test")
        self.assertEqual(shell("changes new-tests passed.snapshot"), ["A.New|^scripts.api.new$"])


if __name__ == "__main__":
    unittest.main()
