#!/usr/bin/env python3
"""terminate.py PID: sends SIGTERM, and fails unless the process ends within five seconds."""

import os
import select
import signal
import sys

from harness.processes import SLOWDOWN

process = os.pidfd_open(int(sys.argv[1]))
signal.pidfd_send_signal(process, signal.SIGTERM)
if not select.select([process], [], [], 5 * SLOWDOWN)[0]:
    signal.pidfd_send_signal(process, signal.SIGKILL)
    sys.exit("the process still ran five seconds after SIGTERM")
