"""Options that a `.test` file gives to the harness, in lines that begin with "#! "."""

import argparse
import pathlib
import shlex
import sys

EXPECT_CRASH = "--expect-crash"


def script_options(command):
    """The options of the `.test` files that `command` names."""
    words = []
    for name in map(str, command):
        if name.endswith(".test"):
            for line in pathlib.Path(name).read_text(encoding="utf-8").splitlines():
                if line.startswith("#! "):
                    words += shlex.split(line[3:])
    return words


def parse_options(parser):
    """Parses `OPTION... COMMAND...`. The options of the command's scripts override those of the command line."""
    parser.add_argument(EXPECT_CRASH, action="store_true", help="the script crashes a process on purpose")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    command = parser.parse_args().command
    return parser.parse_args([*sys.argv[1:len(sys.argv) - len(command)], *script_options(command), *command])
