#!/usr/bin/env python3
"""Reads ninja's output, whose status lines begin with "[DONE/TOTAL]", and shows the progress and the time left.

    ninja | build_progress.py LOG       LOG gets all of the output

A terminal gets one line that changes. A file gets a line every 30 seconds. The compiler's warnings are counted at the end.
"""

import math
import re
import sys
import time

FILE_INTERVAL = 30
# The first steps are the quick ones.
ESTIMATE_FROM = 0.2


def describe(done: int, total: int, seconds: float) -> str:
    text = f"  built {done} of {total}"
    if done < total * ESTIMATE_FROM or done == total:
        return text
    return f"{text}, about {math.ceil(seconds * (total - done) / done / 60)} min left"


def main(log_path: str) -> None:
    began = shown = time.monotonic()
    is_terminal = sys.stdout.isatty()
    warnings = 0
    with open(log_path, "wb", buffering=0) as log:
        for line in sys.stdin.buffer:
            log.write(line)
            warnings += b": warning: " in line
            status = re.match(rb"\[(\d+)/(\d+)\]", line)
            now = time.monotonic()
            if not status or not (is_terminal or now - shown >= FILE_INTERVAL):
                continue
            shown = now
            text = describe(int(status[1]), int(status[2]), now - began)
            print(f"\r{text}\033[K" if is_terminal else f"{text}\n", end="", flush=True)
    if is_terminal:
        print("\r\033[K", end="")
    if warnings:
        print(f"  {log_path} has {warnings} warnings")


if __name__ == "__main__":
    main(sys.argv[1])
