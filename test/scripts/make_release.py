#!/usr/bin/env python3
"""make_release.py PROGRAM FOLDER KEY [--broken]: makes a signed release of another build of PROGRAM, and prints the tarball's path.

The private KEY and KEY.pub are made if they are missing. The program of a broken release prints its version and does nothing else.
"""

import pathlib
import sys

from harness.release import make_release

if __name__ == "__main__":
    print(make_release(*(pathlib.Path(each).resolve() for each in sys.argv[1:4]), broken="--broken" in sys.argv))
