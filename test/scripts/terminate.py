#!/usr/bin/env python3
"""terminate.py PID: sends SIGTERM, and fails unless the process ends within five seconds."""

import ctypes
import os
import select
import signal
import sys

from harness.processes import SLOWDOWN

PIDFD_OPEN = 434  # On every processor. A Python that was built for old kernels has no os.pidfd_open.

pid = int(sys.argv[1])
process = ctypes.CDLL(None, use_errno=True).syscall(PIDFD_OPEN, pid, 0)
if process < 0:
    sys.exit(f"process {pid}: {os.strerror(ctypes.get_errno())}")
os.kill(pid, signal.SIGTERM)
if not select.select([process], [], [], 5 * SLOWDOWN)[0]:
    os.kill(pid, signal.SIGKILL)
    sys.exit("the process still ran five seconds after SIGTERM")
