"""Watches the kernel's process table for a StatefulSet's identity that runs twice, whatever the API says."""

import collections
import os
import pathlib
import threading


def running(command):
    """Process ids by host name, of the processes on all machines whose command line is `command`."""
    wanted = "".join(word + "\0" for word in command).encode()
    found = collections.defaultdict(set)
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if pathlib.Path(f"/proc/{pid}/cmdline").read_bytes() != wanted:
                continue
            for entry in pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0"):
                if entry.startswith("HOSTNAME="):
                    found[entry.removeprefix("HOSTNAME=")].add(int(pid))
        except OSError:
            pass  # The process has just ended.
    return found


class IdentityWatcher:
    """Looks ten times a second, until `stop`. Two processes count as simultaneous when two looks in a row find both."""

    def __init__(self, command):
        self.command = command
        self.processes = set()
        self.faults = set()
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        before = {}
        while not self._stopped.wait(0.1):
            now = running(self.command)
            for name, pids in now.items():
                self.processes |= pids
                if len(both := pids & before.get(name, set())) > 1:
                    self.faults.add(f"the identity {name} runs twice, as processes {sorted(both)}")
            before = now

    def stop(self):
        self._stopped.set()
        self._thread.join()
