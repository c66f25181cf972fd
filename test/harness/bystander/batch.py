"""Jobs that count their runs and end at random moments, and a CronJob that reads a host path."""

import collections
import itertools
import pathlib
import random
import threading
import time

from ..processes import wait_until
from . import workloads
from .places import ApiClient, ApiError
from .record import RECOVERY_TIMEOUT, Cost, Record

JOBS_PER_NODE = 2
LONGEST_JOB = 9.0  # seconds


def lines_of(journal: pathlib.Path) -> list[str]:
    return journal.read_text().splitlines() if journal.exists() else []


def has_ended(job: workloads.Object) -> bool:
    return any(each["type"] in ("Complete", "Failed") for each in job["status"].get("conditions", []))


class Batch:
    def __init__(self, record: Record, api: ApiClient, namespace: str, nodes: list[str], folder: pathlib.Path, seed: int) -> None:
        self.record, self.api, self.namespace, self.nodes, self.folder = record, api, namespace, nodes, folder
        self.prefix = f"/apis/batch/v1/namespaces/{namespace}"
        self.completed = 0
        self._chance = random.Random(seed)
        self._numbers = itertools.count()
        self._lock = threading.Lock()  # `verify` waits for a `feed` that is under way.
        self._is_feeding = False
        self._created: dict[str, str] = {}  # The node of each acknowledged Job of this action.
        self._settled: set[str] = set()  # These ran before the action.
        self._unfinished: dict[str, float] = {}  # When each was created.
        self._cron_lines = 0

    def feed(self) -> None:
        """Replaces the Jobs that have ended or are overdue."""
        with self._lock:
            self._unfinished = {name: since for name, since in self._unfinished.items()
                                if "exit" not in lines_of(self.folder / name) and time.monotonic() - since < 5 * LONGEST_JOB}
            for node in self.nodes:
                if self._is_feeding and sum(self._created[name] == node for name in self._unfinished) < JOBS_PER_NODE:
                    name = f"job-{next(self._numbers)}"
                    self.api("POST", f"{self.prefix}/jobs", workloads.job(node, self.folder / name, self._chance.uniform(0, LONGEST_JOB)))
                    self._created[name], self._unfinished[name] = node, time.monotonic()

    def begin(self) -> None:
        """Returns when a Job has started on each node."""
        def have_started() -> bool:
            self._settled = {name for name in list(self._created) if (self.folder / name).exists()}
            return {self._created[name] for name in self._settled} == set(self.nodes)

        self._is_feeding = True
        if not wait_until(have_started, RECOVERY_TIMEOUT, 0.1):
            self.record.note("Jobs", "none starts")

    def end(self) -> None:
        with self._lock:
            self._is_feeding = False
            self._unfinished.clear()

    def verify(self) -> None:
        # The schedule would make each verdict wait a minute, so this is `kubectl create job --from=cronjob/cron`.
        spec = self.api("GET", f"{self.prefix}/cronjobs/cron")["spec"]["jobTemplate"]["spec"]
        now = f"cron-now-{next(self._numbers)}"
        self.api("POST", f"{self.prefix}/jobs", workloads.make("batch/v1", "Job", now, spec=spec))
        jobs: dict[str, workloads.Object] = {}

        def have_ended() -> bool:
            jobs.clear()
            jobs.update(self.api.by_name(f"{self.prefix}/jobs"))
            return all(map(has_ended, jobs.values()))

        wait_until(have_ended, RECOVERY_TIMEOUT, 0.3)
        for name in jobs.keys() | self._created.keys():
            self._verify_job(name, jobs.get(name))
            if name in jobs:
                self._delete(name, jobs[name])
        self._created.clear()
        self._verify_cron_job()

    def _delete(self, name: str, job: workloads.Object) -> None:
        try:
            self.api("DELETE", f"{self.prefix}/jobs/{name}?propagationPolicy=Background")
        except ApiError as error:
            # The CronJob controller deletes its own Jobs beyond the history limit.
            if error.code != 404 or "ownerReferences" not in job["metadata"]:
                raise

    def _pods_of(self, job: str) -> list[workloads.Object]:
        return self.api("GET", f"/api/v1/namespaces/{self.namespace}/pods?labelSelector=job-name={job}")["items"]

    def _verify_job(self, name: str, job: workloads.Object | None) -> None:
        costs = [Cost.RECENT_WRITES] * (name not in self._settled)
        journal = lines_of(self.folder / name)
        if journal.count("start") > 1:
            self.record.note("second run", f"{name}: {journal}", *costs)
        elif job is None:
            self.record.note("lost Job", name, *costs)
        elif not has_ended(job):
            self.record.note("Job without an end", f"{name}: {journal}, {[pod['status'] for pod in self._pods_of(name)]}")
        elif job["status"].get("succeeded") == 1 and not job["status"].get("failed") and (name.startswith("cron") or "exit" in journal):
            self.completed += 1
        else:
            pods = self._pods_of(name)
            states = [each["state"] for pod in pods for each in pod["status"].get("containerStatuses", [])]
            known = {"StartError": Cost.FAILED_START, "Unknown": Cost.LOST_EXIT}
            costs += [known[reason] for each in states if (reason := each.get("terminated", {}).get("reason")) in known]
            self.record.note("failed Job", f"{name}: {journal}, {states or [pod['status'] for pod in pods]}", *costs)

    def _verify_cron_job(self) -> None:
        runs = [line.partition(" ")[::2] for line in lines_of(self.folder / "cron")]
        counts = collections.Counter(name for name, _ in runs)
        for name, text in runs[self._cron_lines:]:
            if text != workloads.HOST_TEXT:
                self.record.note("host path", f"{name} has read {text!r}")
            if counts[name] > 1:
                self.record.note("second run", name, Cost.RECENT_WRITES)
        self._cron_lines = len(runs)
        minute = time.strftime("%FT%H:%M:00Z", time.gmtime())

        def is_on_schedule() -> bool:
            cron = self.api("GET", f"{self.prefix}/cronjobs/cron")
            return cron["status"].get("lastScheduleTime", cron["metadata"]["creationTimestamp"]) >= minute

        if not wait_until(is_on_schedule, RECOVERY_TIMEOUT, 0.3):
            self.record.note("CronJob", f"no run at {minute}")
