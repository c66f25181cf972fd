#!/usr/bin/env python3
"""The watcher of identities finds a host name that runs twice, and only that."""

import os
import subprocess
import time
import unittest

import identities


class IdentityWatcherTest(unittest.TestCase):
    def test_two_processes_of_one_identity_are_a_fault(self):
        command = ["sleep", str(2_000_000 + os.getpid())]
        for name in ("set-0", "set-1", "set-1"):
            process = subprocess.Popen(command, env={**os.environ, "HOSTNAME": name})
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        watcher = identities.IdentityWatcher(command)
        deadline = time.monotonic() + 30
        while not watcher.faults and time.monotonic() < deadline:
            time.sleep(0.05)
        watcher.stop()
        self.assertEqual([fault.partition(",")[0] for fault in watcher.faults], ["the identity set-1 runs twice"])


if __name__ == "__main__":
    unittest.main()
