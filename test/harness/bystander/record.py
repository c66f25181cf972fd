"""What the bystander has noticed, and the threads that notice it."""

import dataclasses
import enum
import http.client
import threading
import time
import traceback
from collections.abc import Callable

from ..processes import SLOWDOWN

REQUEST_TIMEOUT = 15 * SLOWDOWN
RECOVERY_TIMEOUT = 150 * SLOWDOWN
FAILURES = (OSError, http.client.HTTPException)


class Cost(enum.Enum):
    """What an action may cost a workload. docs/disruption.md defines these terms."""

    API_OUTAGE = "API outage"
    DNS_OUTAGE = "DNS outage"
    ADDRESS_OUTAGE = "address outage"
    RELIST = "relist"
    RECENT_WRITES = "recent writes"
    FAILED_START = "failed start"
    LOST_EXIT = "lost exit code"
    POD_RESTART = "pod restart"
    BLOCKED_OUTPUT = "blocked output"
    BLOCKED_WRITES = "blocked writes"


@dataclasses.dataclass(frozen=True)
class Difference:
    subject: str
    detail: str
    covered_by: frozenset[Cost]  # Any one of these costs allows it.
    time: str


class Record:
    """Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._differences: list[Difference] = []

    def note(self, subject: str, detail: object, *covered_by: Cost) -> None:
        with self._lock:
            self._differences.append(Difference(subject, str(detail), frozenset(covered_by), time.strftime("%T")))

    def take(self) -> list[Difference]:
        with self._lock:
            taken, self._differences = self._differences, []
        return taken


class Probe(threading.Thread):
    """Repeats `step` until `stopping` is set, and notes each failure."""

    def __init__(self, record: Record, name: str, step: Callable[[], object], *covered_by: Cost, interval: float = 0.1) -> None:
        super().__init__(name=name, daemon=True)
        self.record, self.step, self.covered_by, self.interval = record, step, covered_by, interval
        self.successes = 0
        self.streak = 0  # The successes since the last failure.
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(self.interval):
            try:
                self.step()
            except FAILURES as error:
                self.record.note(self.name, repr(error), *self.covered_by)
                self.streak = 0
            except Exception:
                self.record.note(self.name, traceback.format_exc())
                self.streak = 0
            else:
                self.successes += 1
                self.streak += 1
