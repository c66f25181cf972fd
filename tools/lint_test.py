#!/usr/bin/env python3
"""Plants a fault for each linter in a small repository, and expects tools/lint.sh to fail on new files only."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
COPIED = ("tools/lint.sh", "tools/tidy.py", ".clang-tidy", ".clang-format", "ruff.toml", "mypy.ini")
COPIES_ARGUMENT = '#include "heavy.h"\ninline int size(Heavy heavy) { return heavy.size; }\n'


class Lint(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("tools", "src", "test", "build"):
            (self.folder / name).mkdir()
        for name in COPIED:
            shutil.copy(ROOT / name, self.folder / name)
        self.write("build/compile_commands.json", json.dumps([{"command": f"c++ -I{self.folder}/src"}]))
        self.write(".gitignore", "/build/\n")
        self.write("src/heavy.h", "#pragma once\nstruct Heavy {\n  Heavy(const Heavy&);\n  int size;\n};\n")
        # Older files have faults, too.
        self.write("src/old.h", COPIES_ARGUMENT.replace("size(", "old_size("))
        self.write("tools/old.py", "import os\ndef untyped(a):\n    return a\n")
        self.write("tools/old.sh", "#!/bin/sh\ncd $1\n")
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm old",
                       shell=True, cwd=self.folder, check=True)

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text, encoding="utf-8")

    def expect(self, linter: str, finding: str | None) -> None:
        # The ruff that an earlier lint has fetched. This test fetches nothing.
        fetched = [str(folder) for folder in ROOT.glob("build/ruff-*/bin")]
        path = os.pathsep.join([os.environ["PATH"], *fetched])
        if linter == "ruff" and not shutil.which("ruff", path=path):
            self.skipTest("needs ruff")
        environment = {**os.environ, "PATH": path, "TRIREME_LINT_SINCE": "HEAD", "XDG_CACHE_HOME": str(self.folder / "build")}
        done = subprocess.run(["tools/lint.sh", "build", linter], cwd=self.folder, env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        if f"{linter}: skipped" in done.stdout:
            self.skipTest(done.stdout)
        self.assertEqual(done.returncode, 1 if finding else 0, done.stdout)
        self.assertIn(finding or "nothing found in 1 new files", done.stdout)

    def test_ruff_checks_new_tests(self) -> None:
        self.write("test/new.py", "print()\n")
        self.expect("ruff", None)
        self.write("test/new.py", "print(undefined)\n")
        self.expect("ruff", "F821")

    def test_mypy_checks_new_tools(self) -> None:
        self.write("tools/new.py", 'def size() -> int:\n    return "large"\n')
        self.expect("mypy", "Incompatible return value")
        self.write("tools/new.py", "import old\nprint(old.untyped(1))\n")
        self.expect("mypy", None)

    def test_shellcheck_checks_new_scripts_without_a_suffix(self) -> None:
        self.write("new", '#!/usr/bin/env bash\nls "$1"\n')
        self.expect("shellcheck", None)
        self.write("new", "#!/usr/bin/env bash\nls $1\n")
        self.expect("shellcheck", "SC2086")

    def test_clang_tidy_checks_new_headers_and_sources(self) -> None:
        for name in ("src/new.h", "src/new.cc"):
            self.write(name, '#include "old.h"\n')
            self.expect("clang-tidy", None)
            self.write(name, COPIES_ARGUMENT)
            self.expect("clang-tidy", "performance-unnecessary-value-param")
            (self.folder / name).unlink()

    def test_clang_tidy_checks_again_when_an_included_header_changes(self) -> None:
        heavy = (self.folder / "src/heavy.h").read_text(encoding="utf-8")
        self.write("src/heavy.h", "struct Heavy {\n  int size;\n};\n")
        self.write("src/new.h", COPIES_ARGUMENT)
        self.expect("clang-tidy", None)
        self.write("src/heavy.h", heavy)
        self.expect("clang-tidy", "performance-unnecessary-value-param")

    def test_console_is_linted_and_type_checked(self) -> None:
        (self.folder / "console/src").mkdir(parents=True)
        for name in ("package.json", "biome.json", "tsconfig.json"):
            shutil.copy(ROOT / "console" / name, self.folder / "console")
        (self.folder / "console/node_modules").symlink_to(ROOT / "console/node_modules")
        self.write("console/src/new.ts", 'export const size: number = "large";\n')
        self.expect("console", "tsc: FAILED")
        self.write("console/src/new.ts", "export const size: any = 1;\n")
        self.expect("console", "biome: FAILED")

    def test_format_checks_every_file(self) -> None:
        self.write("src/old.h", "int  spaces;\n")
        self.expect("format", "clang-format-violations")


if __name__ == "__main__":
    unittest.main()
