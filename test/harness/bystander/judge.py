"""Starts the bystander's workloads and clients, and compares their record with what an action may cost."""

import collections
import contextlib
import functools
import pathlib
import secrets
import time
from collections.abc import Callable, Iterator, Sequence

from ..api import endpoint
from ..machines import Machine
from ..processes import SLOWDOWN, storm_seed, wait_until
from . import traffic, workloads
from .api_clients import ApiClients
from .batch import Batch, has_ended, lines_of
from .host import HostWatch
from .places import ApiClient, Container, in_cluster_client
from .record import FAILURES, RECOVERY_TIMEOUT, Cost, Difference, Probe, Record

STEADY_STREAK = 8  # The successes in a row after which a client counts as recovered.
LINES_BEYOND_PIPES = 25  # More log lines than the pipes between a container and the runtime hold.


class Noticed(AssertionError):
    """A workload or a host has noticed more than the action may cost."""

    def __init__(self, differences: list[Difference]) -> None:
        by_subject = collections.defaultdict(list)
        for each in differences:
            by_subject[each.subject].append(f"\n    {each.time} {each.detail}")
        super().__init__("\n".join(f"{subject}: {len(details)}" + "".join(details[:8]) for subject, details in sorted(by_subject.items())))


class Bystander:
    def __init__(self, switch: Machine, nodes: Sequence[Machine], kubeconfig: Callable[[], str], others: Sequence[Machine] = (),
                 seed: int | None = None) -> None:
        """The first of the two `nodes` must serve Ingresses. `kubeconfig` returns an administrator's current one, as seen from the
        `switch`. The hosts of `others` are watched, too."""
        self.switch, self.nodes, self.machines = switch, nodes, [*nodes, *others]
        self.namespace = "bystander-" + secrets.token_hex(3)
        self.folder = switch.folder / self.namespace
        self.admin = ApiClient(lambda: (switch.pid, *endpoint(kubeconfig()), {}))
        self.incurred: set[Cost] = set()  # The costs that the last action really had.
        self._record = Record()
        self._containers = [Container(self.folder / name) for name in ("database", "cache", "near", "far")]
        self._journal_lengths = dict.fromkeys(self._containers, 1)
        self._batch = Batch(self._record, self.admin, self.namespace, [each.name for each in nodes], self.folder,
                            storm_seed() if seed is None else seed)
        self._probes: list[Probe] = []

    def __enter__(self) -> "Bystander":
        self._create_workloads()
        self._start_clients()
        return self

    def __exit__(self, kind: type | None, *_: object) -> None:
        self._clients.is_stopping = True
        for probe in [self._watcher, *self._probes]:  # The watcher is first, because it ends at its next event.
            probe.stopping.set()
            probe.join()
        if kind is None:
            self.admin("DELETE", f"/api/v1/namespaces/{self.namespace}")

    @contextlib.contextmanager
    def judging(self, *costs: Cost) -> Iterator[None]:
        """What was noticed since the previous verdict counts, too."""
        hosts = HostWatch(self.machines)
        self._batch.begin()
        self._clients.begin()
        yield
        self._batch.end()
        if self._await_recovery():
            for verify in (self._batch.verify, self._database.verify, self._cache.verify, self._clients.verify, self._verify_containers,
                           self._verify_policy):
                try:
                    verify()
                except FAILURES as error:
                    self._record.note("no verdict", f"{verify.__qualname__}: {error!r}")
        for change in hosts.unlisted_changes():
            self._record.note("host", change)
        differences = self._record.take()
        self.incurred = {cost for each in differences for cost in each.covered_by if cost in costs}
        if uncovered := [each for each in differences if each.covered_by.isdisjoint(costs)]:
            raise Noticed(uncovered)

    def await_work(self, lines: int = LINES_BEYOND_PIPES) -> None:
        """Returns when each pod has logged that many more lines. Call it while a service is stopped, to find pods that freeze."""
        for log, goal in [(log, log.lines + lines) for log in self._logs]:
            while (count := log.lines) < goal:
                if not wait_until(lambda log=log, count=count: log.lines > count, 20 * SLOWDOWN, 0.1):
                    self._record.note("frozen log", log.pattern, Cost.BLOCKED_OUTPUT)
                    break

    def finish_jobs(self) -> None:
        """Returns when no Job runs or is about to start: before an action that stops every pod."""
        self._batch.end()
        self._await("the Jobs' end", lambda: 2 < time.gmtime().tm_sec < 40 and all(map(has_ended, self.admin.by_name(f"{self._batch.prefix}/jobs").values())))

    def restart_pods(self) -> None:
        """Deletes the long-running pods, and returns when their successors run."""
        self.admin("DELETE", f"/api/v1/namespaces/{self.namespace}/pods?labelSelector=app")
        self._await("the pods' restart", lambda: all("start" in lines_of(each.journal)[length:] for each, length in self._journal_lengths.items()))

    def totals(self) -> str:
        requests = sum(each.successes for each in self._probes if each.name.startswith("request"))
        return (f"{self._batch.completed} Jobs, {sum(each.lines for each in self._logs)} log lines, {len(self._database.acknowledged)} rows, "
                f"{requests} requests, {len(self._clients.acknowledged)} watched objects")

    def _create(self, *objects: workloads.Object) -> None:
        for each in objects:
            self.admin("POST", workloads.collection_of(each, self.namespace), each)

    def _create_workloads(self) -> None:
        database, cache, near, far = self._containers
        first, second = self.nodes
        (self.folder / "host").mkdir(parents=True)
        (self.folder / "host/text").write_text(workloads.HOST_TEXT)
        self.admin("POST", "/api/v1/namespaces", workloads.make("v1", "Namespace", self.namespace))
        self._await("the service account", lambda: self.admin("GET", f"/api/v1/namespaces/{self.namespace}/serviceaccounts/default"))
        self._create(*workloads.for_api_clients(), *workloads.database(first.name, database.journal, workloads.SAVES_EACH_WRITE),
                     *workloads.database(second.name, cache.journal, workloads.SAVES_AT_SIGTERM),
                     *workloads.web(first.name, near.journal), *workloads.web(second.name, far.journal),
                     workloads.ingress(f"{self.namespace}.test", far.name),
                     workloads.cron_job(first.name, self.folder / "cron", str(self.folder / "host")))

    def _start_clients(self) -> None:
        database, cache, near, far = self._containers
        ips = {name: each["spec"]["clusterIP"] for name, each in self.admin.by_name(f"/api/v1/namespaces/{self.namespace}/services").items()}
        api_ip = self.admin("GET", "/api/v1/namespaces/default/services/kubernetes")["spec"]["clusterIP"]
        self._database = traffic.Database(self._record, far, database, ips[database.name])
        self._cache = traffic.Database(self._record, near, cache, ips[cache.name])
        self._clients = ApiClients(self._record, in_cluster_client(far, api_ip), self.namespace)
        self._logs = [traffic.LogReader(self._record, log_folders(node), f"{self.namespace}_{pod.name}-0_*/main/*.log")
                      for node, pod in zip(self.nodes, (near, far))]
        self._routes = [(caller, ips[called.name]) for caller, called in ((near, far), (far, near), (database, near))]
        denied = [functools.partial(traffic.reaches, *route, workloads.DENIED_PORT) for route in self._routes]
        # The port answers without the policy, so silence means denial.
        self._await("the port that the policy will deny", lambda: all(each() for each in denied))
        self._create(workloads.policy())
        self._await("the policy", lambda: not any(each() for each in denied * 3))

        def try_denied() -> None:
            for each in denied:
                if each():
                    self._record.note("denied connection passed", f"from {each.args[0].name}")

        def probe(name: str, step: Callable[[], object], *costs: Cost, interval: float = 0.15) -> Probe:
            return Probe(self._record, name, step, *costs, interval=interval)

        pairs = ((near, far), (far, near))
        of_api = (Cost.API_OUTAGE, Cost.POD_RESTART)
        self._watcher = probe("watch", self._clients.watch, *of_api)
        self._probes = [
            probe("request by Service", lambda: [traffic.request(a.pid, ips[b.name], b.name, b) for a, b in pairs], Cost.POD_RESTART),
            probe("request by name", lambda: [traffic.request(a.pid, traffic.resolve(a, b.name), b.name, b) for a, b in pairs],
                  Cost.DNS_OUTAGE, Cost.POD_RESTART),
            probe("request by Ingress", lambda: traffic.request(self.switch.pid, self.nodes[0].address, f"{self.namespace}.test", far),
                  Cost.POD_RESTART),
            probe("long connection", self._database.write, Cost.POD_RESTART, Cost.BLOCKED_WRITES),
            probe("unsaved rows", self._cache.write, Cost.POD_RESTART),
            *(probe("request by announced address", functools.partial(traffic.request_announced, self.switch, address, pod),
                    Cost.ADDRESS_OUTAGE, Cost.POD_RESTART)
              for pod, address in self._announce(near, far)),
            probe("denied connection", try_denied, Cost.POD_RESTART, interval=0),
            probe("log reader", lambda: [each.read() for each in self._logs], interval=0.2),
            probe("API write", self._clients.write, *of_api, interval=0.3),
            probe("API pages", self._clients.page, *of_api, interval=0.3),
            probe("creating Jobs", self._batch.feed, Cost.API_OUTAGE, interval=0.2)]
        for each in self._probes:
            self._await(each.name, lambda step=each.step: [step() for _ in range(3)])
        self._database.verify()
        self._cache.verify()
        for each in [self._watcher, *self._probes]:
            each.start()

    def _announce(self, *pods: Container) -> Iterator[tuple[Container, str]]:
        """Gives each pod an address of `load-balancer-ip-range`. Yields nothing in a cluster without that range."""
        for pod in pods:
            self._create(service := workloads.balancer(pod.name))
            path = f"{workloads.collection_of(service, self.namespace)}/{service['metadata']['name']}"
            self._await("a balancer's address", lambda path=path: self.admin("GET", path)["status"]["loadBalancer"])
            address = self.admin("GET", path)["status"]["loadBalancer"]["ingress"][0]["ip"]
            if address in [each.address for each in self.machines]:
                return
            yield pod, address

    @staticmethod
    def _await(what: str, condition: Callable[[], object]) -> None:
        errors = []

        def holds() -> object:
            try:
                return condition()
            except FAILURES as error:
                errors.append(error)
                return False

        if not wait_until(holds, RECOVERY_TIMEOUT, 0.3):
            raise AssertionError(f"the bystander has waited in vain for {what}: {errors[-1:]}")

    def _await_recovery(self) -> bool:
        goals = {each: each.successes + STEADY_STREAK for each in self._probes}

        def failing() -> list[str]:
            return [each.name for each, goal in goals.items() if each.successes < goal or each.streak < STEADY_STREAK]

        if not (recovered := wait_until(lambda: not failing(), RECOVERY_TIMEOUT, 0.1)):
            self._record.note("no recovery", failing())
        self.await_work(1)
        return recovered

    def _verify_policy(self) -> None:
        """Both nodes still follow an edit of the policy."""
        for is_open in (True, False):
            policy = workloads.policy(*[workloads.SWITCHED_PORT] * is_open)
            self.admin("PUT", f"{workloads.collection_of(policy, self.namespace)}/{policy['metadata']['name']}", policy)
            if not wait_until(lambda wanted=is_open: all(traffic.reaches(*each, workloads.SWITCHED_PORT) == wanted for each in self._routes),
                              RECOVERY_TIMEOUT):
                self._record.note("ignored policy", f"the port does not {'open' if is_open else 'close'}")

    def _verify_containers(self) -> None:
        for each in self._containers:
            events = lines_of(each.journal)[self._journal_lengths[each]:]
            self._journal_lengths[each] += len(events)
            if events:
                self._record.note("restart", f"{each.name}: {events}", *[Cost.POD_RESTART] * (events == workloads.GRACEFUL_RESTART))
            with self.admin.open("GET", f"/api/v1/namespaces/{self.namespace}/pods/{each.name}-0/log?tailLines=1") as log:
                log.read()


def log_folders(node: Machine) -> list[pathlib.Path]:
    """Those of a test's data folder (nodes.py) and of an installation (testbed.py)."""
    return [node.folder / name for name in ("data/logs/pods", "var/log/pods", "var/lib/trireme/logs/pods")]
