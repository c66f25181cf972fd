"""Finds crashes and sanitizers' reports in what the processes of a test have written. Either fails the test.

A script that crashes a process on purpose says so in a line `#! --expect-crash`. Sanitizers' reports still fail it.
"""

import re
import signal

SANITIZER = r"(?:ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+:\d+: runtime error: "
FATAL = r"Fatal signal"
# Each match has one of these. Looking for them first spares the slow pattern a script's disk images.
KEYWORDS = ("Sanitizer", "runtime error", FATAL)
SIGNALS = (signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP, signal.SIGSYS)
LINES_SHOWN = 70
DEEP_FRAME = re.compile(r" +#([2-9]\d|\d{3}) ")  # Without these, the second stack of a data race is shown too.
LARGEST_LOG = 256 << 20


class Crashes:
    """Collects reports. A file may be examined repeatedly: it is read again only after it has changed."""

    def __init__(self, expected=False):
        self._expected = expected
        self._pattern = re.compile(SANITIZER if self._expected else f"{SANITIZER}|{FATAL}")
        self._versions = {}
        self._reports = {}

    def __bool__(self):
        return bool(self._reports)

    def __str__(self):
        return "\n".join(f"CRASH in {place}:\n{report}" for place, report in self._reports.items())

    def examine_text(self, place, text):
        if any(word in text for word in KEYWORDS) and (found := self._pattern.search(text)):
            lines = text[text.rfind("\n", 0, found.start()) + 1:].splitlines()
            self._reports.setdefault(place, "\n".join([line for line in lines if not DEEP_FRAME.match(line)][:LINES_SHOWN]))

    def examine_files(self, paths):
        for path in paths:
            try:
                status = path.stat()
                version = (status.st_mtime_ns, status.st_size)
                if path.is_symlink() or not path.is_file() or status.st_size > LARGEST_LOG or self._versions.get(path) == version:
                    continue
                self._versions[path] = version
                with open(path, "rb") as file:
                    if (head := file.read(4)) != b"\x7fELF":  # A copy of the program holds the words, too.
                        self.examine_text(str(path), (head + file.read()).decode(errors="replace"))
            except FileNotFoundError:
                continue

    def examine_exit(self, place, code):
        """`code` is subprocess's: negative for a signal. It also shows a crash that the process could not log."""
        if code is not None and -code in SIGNALS and not self._expected:
            self._reports.setdefault(place, f"the process ended by {signal.Signals(-code).name}")
