#!/usr/bin/env python3
"""Prints the tests of a ctest log that failed at least once, and the end of the output of those that never passed.

    report_failures.py LOG

./check calls this last, because CI keeps only the end of a run's output.
"""

import collections
import re
import sys

RESULT = re.compile(r"Test +#\d+: (\S+) .*?(Passed|\*\*\*Skipped|\*\*\*\w+)")
START = re.compile(r" +Start +\d+: ")
MOST_LINES = 40
MOST_COLUMNS = 200


def main():
    failures, outputs, output = collections.Counter(), {}, []
    with open(sys.argv[1], encoding="utf-8", errors="replace") as log:
        for line in log:
            result = RESULT.search(line)
            if not result and not START.match(line):
                output.append(line.rstrip()[:MOST_COLUMNS])
                continue
            output = []
            if result and result[2] in ("Passed", "***Skipped"):
                outputs.pop(result[1], None)
            elif result:
                failures[result[1]] += 1
                outputs[result[1]] = output
    for name, lines in outputs.items():
        # A script shows its failed step first and the logs of its nodes last; other tests end with their failure.
        half = MOST_LINES // 2
        print(f"--- {name}", *(lines if len(lines) <= MOST_LINES else [*lines[:half], "…", *lines[-half:]]), sep="\n")
    for name, count in failures.items():
        print(f"{name}: {count} failed attempt(s), {'FAILED' if name in outputs else 'then passed'}")


if __name__ == "__main__":
    main()
