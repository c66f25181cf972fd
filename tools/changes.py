#!/usr/bin/env python3
"""Lists the files that differ from a commit, or from the state in which the checks have last passed.

    changes.py snapshot           prints the state of the working tree: a hash and a name on each line
    changes.py since SNAPSHOT     prints the changed files; without that file, those since the upstream branch
    changes.py since COMMIT
    changes.py new-tests BASE     prints a pattern for ctest -R: the changed scripts, and the gtests that BASE lacks

Files count whether git tracks them or not, unless it ignores them. Nothing is written to the repository.
"""

import hashlib
import os
import re
import subprocess
import sys
from pathlib import Path

State = dict[str, str]  # git's hash of each file
GTEST = re.compile(r"^TEST(?:_[FP])?\((\w+),\s*(\w+)\)", re.MULTILINE)
SCRIPT = re.compile(r"test/(scripts/.*)\.test")


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], capture_output=True, text=True, check=True).stdout


def working_tree() -> State:
    state = {}
    for name in git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
        path = Path(name)
        if path.is_symlink() or path.is_file():
            content = os.readlink(path).encode() if path.is_symlink() else path.read_bytes()
            state[name] = hashlib.sha1(b"blob %d\0%s" % (len(content), content)).hexdigest()
    return state


def parse(lines: list[str]) -> State:
    return {name: digest for digest, _, name in (line.partition(" ") for line in lines if line)}


def commit_tree(commit: str) -> State:
    return parse(git("ls-tree", "-rz", "--format=%(objectname) %(path)", commit).split("\0"))


def earlier_state(base: str) -> State:
    """Empty where nothing is known to have passed, so that every file counts as changed."""
    if not base.endswith(".snapshot"):
        return commit_tree(base)
    if Path(base).exists():
        return parse(Path(base).read_text(encoding="utf-8").splitlines())
    for upstream in ("@{upstream}", "origin/HEAD"):
        try:
            return commit_tree(git("merge-base", "HEAD", upstream).strip())
        except subprocess.CalledProcessError:
            continue
    return {}


def new_tests(earlier: State) -> list[str]:
    """Patterns of their names. Without an earlier state no test counts as new."""
    patterns = []
    for name, _ in sorted(working_tree().items() - earlier.items()) if earlier else ():
        if script := SCRIPT.fullmatch(name):
            patterns.append(f"^{script[1].replace('/', '.')}$")
        elif name.endswith("_test.cc"):
            try:
                known = GTEST.findall(git("cat-file", "blob", earlier[name]))
            except (KeyError, subprocess.CalledProcessError):  # A new file, or a version that was never committed.
                known = []
            patterns += [".".join(each) for each in GTEST.findall(Path(name).read_text(encoding="utf-8")) if each not in known]
    return patterns


def main(arguments: list[str]) -> None:
    match arguments:
        case ["snapshot"]:
            lines = [f"{digest} {name}" for name, digest in sorted(working_tree().items())]
        case ["since", base]:
            lines = sorted({name for name, _ in working_tree().items() ^ earlier_state(base).items()})
        case ["new-tests", base]:
            lines = ["|".join(new_tests(earlier_state(base)))]
        case _:
            sys.exit(__doc__)
    sys.stdout.writelines(f"{line}\n" for line in lines)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except subprocess.CalledProcessError as error:
        sys.exit(f"git cannot list the changed files: {error.stderr.strip()}")
