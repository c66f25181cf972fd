#!/usr/bin/env python3
"""Kills, stops and cuts off the machines of a control plane, one after the other, and judges what its clients were answered.

    cluster_storm.py --trireme PATH [--images DIR] [--seconds 30] [--seed N] [--keep] [--upstream DIR]

Three machines run an etcd member each, two an API server, controllers and a scheduler each, and three are nodes with real containers
(machines are namespaces, see test/harness/machines.py). clients.py writes, reads and watches through both API servers; history_check.py says
what of that a correct cluster could not have answered. The first round has every machine fail once, and etcd lose its
quorum; then faults are chosen by the seed until --seconds are over. ReplicaSets and services that are made all the time have to have their
pods, once and bound to a node, and addresses of their own at the end. The pods of a StatefulSet are deleted all the time, and evicted from
nodes that fail; none of its identities may ever run twice (identities.py). No process may crash.
"""

import argparse
import ctypes
import datetime
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

import clients
import history_check
import identities
from harness import machines, nodes
from harness.crashes import Crashes
from harness.processes import SKIPPED, Registry, last_lines, storm_seed, wait_until

HERE = pathlib.Path(__file__).resolve().parent
TOKEN = "storm-administrator"
FAULT_SECONDS = 3.0
CALM_SECONDS = 1.5
LONGEST_OUTAGE = 20.0  # seconds without any acknowledged write, while etcd has a quorum
AFTER_PAUSE = 0.5  # seconds that a leader which was stopped needs to see that its time is over
POD_RANGE = "10.244.0.0/16"
SERVICE_RANGE = "10.96.0.0/16"
REPLICAS = 3
LED = {"manager": "kube-controller-manager", "scheduler": "kube-scheduler"}
TIME = re.compile(r"^[IWEF](\d\d)(\d\d) (\d\d):(\d\d):(\d\d\.\d+)")


def enter_network(pid):
    """This thread, and what it starts, reaches the machines from now on."""
    new_network = 0x40000000  # CLONE_NEWNET
    with open(f"/proc/{pid}/ns/net", "rb") as network:
        if ctypes.CDLL(None, use_errno=True).setns(network.fileno(), new_network) != 0:
            raise OSError(ctypes.get_errno(), "cannot enter the switch's network")


class Program:
    """A process on a machine that is started again when it ends, as a service manager would."""

    def __init__(self, machine, name, words):
        self.machine = machine
        self.name = f"{machine.name}.{name}"
        self.role = name
        self.words = words
        self.runs = []  # (log file, begin, end)
        self.pauses = []  # (begin, end)
        self.wanted = False
        self.process = None
        self.exit_codes = []  # of the runs that ended by themselves
        self.lock = threading.Lock()

    def log(self):
        return self.runs[-1][0]

    def start(self):
        with self.lock:
            self.wanted = True
            self._launch()

    def _launch(self):
        log = self.machine.folder / f"{self.role}.{len(self.runs)}.log"
        self.process = self.machine.spawn(self.words, log)
        self.runs.append([log, time.time(), None])

    def pid(self):
        """As seen from here: the process that nsenter waits for."""
        own = self.process.pid
        try:
            found = pathlib.Path(f"/proc/{own}/task/{own}/children").read_text().split()
        except OSError:
            return None
        return int(found[0]) if found else None

    def signal(self, number):
        pid = self.pid()
        if pid:
            os.kill(pid, number)
        if number == signal.SIGCONT and self.process.poll() is None:
            self.process.send_signal(number)  # nsenter stops with what it runs

    def kill(self):
        with self.lock:
            self.wanted = False
            self.signal(signal.SIGKILL)
            self.process.wait()
            self.runs[-1][2] = time.time()

    def stop(self):
        self.pauses.append([time.time(), None])
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.pauses[-1][1] = time.time()
        self.signal(signal.SIGCONT)

    def keep(self):
        with self.lock:
            if self.wanted and self.process.poll() is not None:
                self.runs[-1][2] = time.time()
                self.exit_codes.append(self.process.returncode)
                self._launch()

    def examine(self, crashes):
        crashes.examine_files(log for log, _, _ in self.runs)
        for code in self.exit_codes:
            crashes.examine_exit(self.name, code)

    def terms(self):
        """(lease, process, begin, end) of the times in which this program led, without those in which it was stopped."""
        out = []
        for number, (log, _, end) in enumerate(self.runs):
            begin = None
            name = f"{self.name}.{number}"
            for line in log.read_text(errors="replace").splitlines():
                stamp = TIME.match(line)
                if not stamp:
                    continue
                month, day, hour, minute, seconds = stamp.groups()
                at = datetime.datetime(datetime.datetime.now().year, int(month), int(day), int(hour),
                                       int(minute)).timestamp() + float(seconds)
                if "Became leader" in line or "successfully acquired lease" in line:
                    begin = at
                elif ("Lost leadership" in line or "failed to renew lease" in line) and begin:
                    out += self._without_pauses(name, begin, at)
                    begin = None
            if begin:
                out += self._without_pauses(name, begin, end or time.time())
        return out

    def _without_pauses(self, name, begin, end):
        parts = []
        for stopped, resumed in self.pauses:
            if begin < stopped < end:
                parts.append((LED[self.role], name, begin, stopped))
                begin = resumed or end
        return [*parts, (LED[self.role], name, begin, end)]


class Storm:
    def __init__(self, options, folder):
        self.trireme = os.path.abspath(options.trireme)
        self.upstream = options.upstream
        self.images = options.images
        self.command = ["sleep", str(1_000_000 + os.getpid())]  # No other process on this computer has it.
        self.nodes = []
        self.seconds = options.seconds
        self.chance = random.Random(options.seed)
        self.folder = folder
        self.programs = {}  # of a machine
        self.down = threading.Event()
        self.faults = []
        self.problems = []

    # --- The cluster

    def create(self):
        self.switch = machines.Switch.create(self.trireme, self.folder / "switch")
        enter_network(self.switch.machine.pid)
        self.etcd = [self.switch.add_machine(f"etcd-{n}", 10 + n, self.folder / f"etcd-{n}") for n in (1, 2, 3)]
        self.servers = [self.switch.add_machine(f"server-{n}", 20 + n, self.folder / f"server-{n}") for n in (1, 2)]
        self.nodes = [self.switch.add_machine(f"node-{n}", 30 + n, self.folder / f"node-{n}") for n in (1, 2, 3)]
        self.make_certificates()
        self.urls = [f"https://{machine.address}:6443" for machine in self.servers]
        for machine in self.etcd:
            self.programs[machine.name] = [Program(machine, "etcd", self.etcd_words(machine))]
        for machine in self.servers:
            self.programs[machine.name] = self.server_programs(machine)
        for machine in self.nodes:
            self.programs[machine.name] = [Program(machine, "node", self.prepare_node(machine))]
        for programs in self.programs.values():
            for program in programs:
                program.start()
        self.keeper = threading.Thread(target=self.keep)
        self.keeper.start()
        self.admin = self.connect(self.urls, patience=2)

    def machines(self):
        return [*self.servers, *self.etcd, *self.nodes]

    def connect(self, urls, patience):
        options = argparse.Namespace(servers=",".join(urls), ca=self.folder / "ca.crt", token=TOKEN)
        return clients.Connection(options, 0, patience)

    def openssl(self, *words):
        subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True, cwd=self.folder)

    def make_certificates(self):
        openssl = self.openssl
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "ca.key", "-out", "ca.crt", "-subj", "/CN=storm",
                "-days", 2, "-addext", "keyUsage=critical,keyCertSign")  # Python 3.13 and later refuse a CA without it.
        names = ",".join(f"IP:{machine.address}" for machine in self.servers)
        (self.folder / "names").write_text(f"subjectAltName=IP:127.0.0.1,{names}\nextendedKeyUsage=serverAuth\n")
        openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", "server.key", "-out", "server.csr", "-subj", "/CN=server")
        openssl("x509", "-req", "-in", "server.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-CAcreateserial", "-extfile",
                "names", "-out", "server.crt", "-days", 2)
        openssl("rsa", "-in", "ca.key", "-pubout", "-out", "ca.pub")
        # Upstream's controllers have accounts of their own, or all rights.
        manager = 'admin,2,"system:masters"' if self.upstream else "system:kube-controller-manager,2"
        (self.folder / "tokens.csv").write_text(
            f'{TOKEN},admin,1,"system:masters"\nmanager,{manager}\nscheduler,system:kube-scheduler,3\n')

    def prepare_node(self, machine):
        """Writes the data folder of a machine that has joined, and returns the command that starts it."""
        data = machine.folder / "data"
        (data / "pki").mkdir(parents=True)
        (self.folder / "usage").write_text("extendedKeyUsage=clientAuth\n")
        self.openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", "node.key", "-out", "node.csr", "-subj",
                     f"/O=system:nodes/CN=system:node:{machine.name}")
        self.openssl("x509", "-req", "-in", "node.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-extfile", "usage", "-out", "node.crt",
                     "-days", 2)
        (data / "pki/kubelet-client.pem").write_text((self.folder / "node.crt").read_text() + (self.folder / "node.key").read_text())
        shutil.copy(self.folder / "ca.crt", data / "pki")
        (data / "membership.json").write_text(json.dumps({
            "server": self.urls[machine.number % 2], "apiServers": self.urls, "nodeName": machine.name,
            "clusterCIDR": POD_RANGE, "serviceCIDR": SERVICE_RANGE}))
        registry = Registry(self.images, machine.folder / "images", 5000, machine.enter())
        return [self.trireme, "join", "--data-dir", data, "--node-lease-duration-seconds=2", *registry.flags()]

    def etcd_words(self, machine):
        peer = "http://{}:2380".format
        members = ",".join(f"{each.name}={peer(each.address)}" for each in self.etcd)
        client = f"http://{machine.address}:2379"
        return ["etcd", "--name", machine.name, "--data-dir", machine.folder / "data", "--initial-cluster", members,
                "--listen-peer-urls", peer(machine.address), "--initial-advertise-peer-urls", peer(machine.address),
                "--listen-client-urls", client, "--advertise-client-urls", client, "--log-level", "warn",
                "--heartbeat-interval", "100", "--election-timeout", "1000"]

    def program(self, name):
        """The first words of a component's command line."""
        return [os.path.join(self.upstream, name)] if self.upstream else [self.trireme, name]

    def server_programs(self, machine):
        file = self.folder.joinpath
        etcd = ",".join(f"http://{each.address}:2379" for each in self.etcd)
        api = [*self.program("kube-apiserver"), f"--etcd-servers={etcd}", "--bind-address=0.0.0.0", "--secure-port=6443",
               f"--advertise-address={machine.address}", f"--tls-cert-file={file('server.crt')}",
               f"--tls-private-key-file={file('server.key')}", f"--client-ca-file={file('ca.crt')}",
               f"--token-auth-file={file('tokens.csv')}", "--authorization-mode=Node,RBAC",
               f"--service-account-key-file={file('ca.pub')}", f"--service-account-signing-key-file={file('ca.key')}",
               "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
               f"--service-cluster-ip-range={SERVICE_RANGE}"]
        programs = [Program(machine, "apiserver", api)]
        own = f"https://{machine.address}:6443"
        elect = ["--leader-elect", "--leader-elect-lease-duration=6s", "--leader-elect-renew-deadline=4s",
                 "--leader-elect-retry-period=1s", "--bind-address=127.0.0.1"]
        for role in LED:
            config = machine.folder / f"{role}.kubeconfig"
            config.write_text(json.dumps({
                "apiVersion": "v1", "kind": "Config", "current-context": "c",
                "clusters": [{"name": "c", "cluster": {
                    "server": own, "certificate-authority": str(file("ca.crt")),
                    "extensions": [{"name": "api-servers", "extension": {"servers": self.urls}}]}}],
                "users": [{"name": "u", "user": {"token": role}}],
                "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}))
            words = [*self.program(LED[role]), f"--kubeconfig={config}", *elect]
            # Without these two the program makes a folder below /tmp, which stays when the storm kills it.
            words += [f"--cert-dir={machine.folder / role}-certificates", f"--client-ca-file={file('ca.crt')}"]
            if role == "manager":
                # A node that fails is noticed before the fault is over.
                words += ["--node-monitor-grace-period=2s", "--node-monitor-period=250ms", "--node-eviction-rate=100",
                          "--allocate-node-cidrs", f"--cluster-cidr={POD_RANGE}", f"--root-ca-file={file('ca.crt')}",
                          f"--service-account-private-key-file={file('ca.key')}"]
            programs.append(Program(machine, role, words))
        return programs

    def keep(self):
        while not self.down.wait(0.1):
            for programs in self.programs.values():
                for program in programs:
                    program.keep()

    def call(self, method, path, body=None, patience=30.0):
        """Of the administrator, until there is an answer that is no server's failure."""
        status, found = None, {}

        def answered():
            nonlocal status, found
            try:
                status, found = self.admin.call(method, path, body)
            except (OSError, http.client.HTTPException):
                return False
            return status < 500

        if not wait_until(answered, patience, 0.1):
            raise RuntimeError(f"no answer to {method} {path}: {status} {found}")
        return status, found

    # --- What happens to it

    def fail(self, machine, how):
        programs = self.programs[machine.name]
        if how == "kill":
            for program in programs:
                program.kill()
        elif how == "pause":
            for program in programs:
                program.stop()
        else:
            self.switch.cut_off(machine, how)

    def recover(self, machine, how):
        programs = self.programs[machine.name]
        if how == "kill":
            for program in programs:
                program.start()
        elif how == "pause":
            for program in programs:
                program.resume()
        else:
            self.switch.heal(machine)

    def fault(self, machine, how):
        begin = time.monotonic()
        print(f"{begin - self.began:6.1f} s  {machine.name}: {how}", flush=True)
        self.fail(machine, how)
        self.make_work()
        time.sleep(FAULT_SECONDS)
        self.recover(machine, how)
        time.sleep(CALM_SECONDS)
        self.faults.append((f"{machine.name}: {how}", begin, time.monotonic()))

    def lose_quorum(self):
        """Reads from the servers' caches go on; writes are refused, and the refusal names etcd."""
        print(f"{time.monotonic() - self.began:6.1f} s  etcd-1 and etcd-2: pause (no quorum)", flush=True)
        begin = time.monotonic()
        for machine in self.etcd[:2]:
            self.fail(machine, "pause")
        connection = self.connect(self.urls[:1], patience=20)
        try:
            status, _ = connection.call("GET", clients.path_of() + "?resourceVersion=0")
            if status != 200:
                self.problems.append(f"without a quorum a read from the cache was answered {status}")
            started = time.monotonic()
            status, refusal = connection.call("POST", clients.path_of(), {"metadata": {"name": "refused"}})
            taken = time.monotonic() - started
            print(f"          a write was refused after {taken:.1f} s: {status} {refusal.get('message')}", flush=True)
            if status < 500 or "etcd" not in refusal.get("message", ""):
                self.problems.append(f"without a quorum a write was answered {status}: {refusal}")
            response = connection.begin("GET", "/readyz")
            text = response.read().decode()
            if response.status != 500 or "[-]etcd" not in text:
                self.problems.append(f"without a quorum /readyz says {response.status}: {text}")
        except (OSError, http.client.HTTPException) as error:
            self.problems.append(f"without a quorum a request had no answer: {error!r}")
        for machine in self.etcd[:2]:
            self.recover(machine, "pause")
        self.call("GET", "/readyz")
        self.without_quorum = (begin, time.monotonic())
        time.sleep(CALM_SECONDS)

    def storm(self):
        self.began = time.monotonic()
        turns = ["kill", "pause", "drop", "port"]
        self.chance.shuffle(turns)
        for number, machine in enumerate(self.machines()):
            self.fault(machine, turns[number % len(turns)])
        self.lose_quorum()
        while time.monotonic() - self.began < self.seconds:
            self.fault(self.chance.choice(self.machines()), self.chance.choice(turns))

    # --- Work for controllers and schedulers

    def prepare_work(self):
        self.work = 0
        amount = {"cpu": "64", "memory": "64Gi", "pods": "10000"}
        status, made = self.call("POST", "/api/v1/nodes", {
            "metadata": {"name": "storm-node", "labels": {"hollow": "true"}},
            "spec": {"taints": [{"key": "hollow", "effect": "NoSchedule"}]},
            "status": {"capacity": amount, "allocatable": amount, "conditions": [{"type": "Ready", "status": "True"}]}})
        if status != 201:
            raise RuntimeError(f"cannot make a node: {made}")
        # The proxy and the overlay run in a node's process. No kube-apiserver binds a role for them, and upstream's has none.
        role = "cluster-admin" if self.upstream else "system:trireme-node-network"
        self.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
            "metadata": {"name": "nodes"}, "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "Group", "name": "system:nodes"}]})
        evicted_at_once = [{"key": f"node.kubernetes.io/{key}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 0}
                           for key in ("unreachable", "not-ready")]
        # As the first process of its container, sleep ignores SIGTERM, so each pod outlives its deletion by the grace period.
        self.call("POST", "/apis/apps/v1/namespaces/default/statefulsets", {
            "metadata": {"name": "set"},
            "spec": {"replicas": REPLICAS, "podManagementPolicy": "Parallel", "serviceName": "set",
                     "selector": {"matchLabels": {"app": "set"}}, "template": {
                         "metadata": {"labels": {"app": "set"}},
                         "spec": {"terminationGracePeriodSeconds": 2, "tolerations": evicted_at_once, "containers": [
                             {"name": "c", "image": "busybox", "imagePullPolicy": "IfNotPresent", "command": self.command}]}}}})
        self.identities = identities.IdentityWatcher(self.command)
        self.expect_all_identities()

    def expect_all_identities(self):
        if not wait_until(lambda: len(identities.running(self.command)) == REPLICAS, 90, 0.2):
            raise RuntimeError(f"not all pods of the StatefulSet run: {self.call('GET', '/api/v1/namespaces/default/pods')}")

    def make_work(self):
        self.work += 1
        labels = {"work": str(self.work)}
        self.call("DELETE", f"/api/v1/namespaces/default/pods/set-{self.chance.randrange(REPLICAS)}")
        self.call("POST", f"/api/v1/namespaces/{clients.NAMESPACE}/services", {
            "metadata": {"name": f"work-{self.work}"},
            "spec": {"type": "NodePort", "selector": labels, "ports": [{"port": 80}]}})
        self.call("POST", f"/apis/apps/v1/namespaces/{clients.NAMESPACE}/replicasets", {
            "metadata": {"name": f"work-{self.work}"},
            "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels},
                "spec": {"nodeSelector": {"hollow": "true"}, "tolerations": [{"operator": "Exists"}],
                         "containers": [{"name": "c", "image": "none"}]}}}})

    def check_work(self):
        """Each ReplicaSet has its two pods, and each pod a node; no two services share an address or a port."""
        _, services = self.call("GET", "/api/v1/services")
        for what, values in (("cluster IP", [each["spec"]["clusterIP"] for each in services["items"]]),
                             ("node port", [port["nodePort"] for each in services["items"]
                                            for port in each["spec"]["ports"] if "nodePort" in port])):
            if len(set(values)) < len(values):
                self.problems.append(f"two services have one {what}: {sorted(values)}")

        def pods():
            _, found = self.call("GET", f"/api/v1/namespaces/{clients.NAMESPACE}/pods")
            counts = {str(number): 0 for number in range(1, self.work + 1)}
            for pod in found["items"]:
                if pod["spec"].get("nodeName") and "deletionTimestamp" not in pod["metadata"]:
                    counts[pod["metadata"]["labels"]["work"]] += 1
            return counts, len(found["items"])

        if not wait_until(lambda: set(pods()[0].values()) == {2}, 40, 0.5):
            self.problems.append(f"ReplicaSets do not have two bound pods each: {pods()}")

    # --- The judgement

    def judge(self, history):
        records = [json.loads(line) for line in history.read_text().splitlines()]
        terms = [term for programs in self.programs.values() for program in programs if program.role in LED
                 for term in program.terms()]
        faults = history_check.check(records, terms, AFTER_PAUSE)
        acknowledged = sorted(record["end"] for record in records
                              if record["kind"] == "write" and record["outcome"] == "ok")
        outage = 0.0
        for before, after in zip(acknowledged, acknowledged[1:]):
            # From the time on that there was a quorum again.
            lost, found = self.without_quorum
            outage = max(outage, after - max(before, found) if before < found and after > lost else after - before)
        if outage > LONGEST_OUTAGE:
            faults.append(f"no write was acknowledged for {outage:.1f} s")
        for name, begin, end in self.faults:
            times = [begin, *(moment for moment in acknowledged if begin < moment < end), end]
            pause = max(after - before for before, after in zip(times, times[1:]))
            print(f"{name:20} at most {pause:4.1f} s without an acknowledged write")
        outcomes = {outcome: sum(1 for record in records if record.get("outcome") == outcome)
                    for outcome in ("ok", "no", "unknown")}
        kinds = {kind: sum(1 for record in records if record["kind"] == kind) for kind in ("read", "event", "list")}
        print(f"writes: {outcomes['ok']} acknowledged, {outcomes['no']} refused, {outcomes['unknown']} unknown; "
              f"{kinds['read']} consistent reads, {kinds['event']} events in watches that listed {kinds['list']} times; "
              f"{len(terms)} terms of leaders; {len(self.identities.processes)} containers of the StatefulSet; at most {outage:.1f} s without a write")
        if outcomes["ok"] < 50 or len(terms) < len(LED) or len(self.identities.processes) <= REPLICAS:
            faults.append("too little happened for a judgement")
        return [*faults, *self.problems, *self.identities.faults]

    def run(self):
        self.create()
        self.call("GET", "/readyz", patience=60)
        history = self.folder / "history"
        stop = self.folder / "stop"
        with open(self.folder / "clients.log", "w", encoding="utf-8") as log:
            recorded = subprocess.Popen(
                [sys.executable, str(HERE / "clients.py"), "--servers", ",".join(self.urls), "--ca", self.folder / "ca.crt",
                 "--token", TOKEN, "--history", history, "--stop", stop], stdout=subprocess.PIPE, stderr=log, text=True)
        try:
            if recorded.stdout.readline() != "ready\n":
                raise RuntimeError("the clients did not start:\n" + last_lines(self.folder / "clients.log"))
            self.prepare_work()
            self.storm()
            self.check_work()
            self.expect_all_identities()
            self.identities.stop()
        finally:
            stop.touch()
            code = recorded.wait()
        if code != 0:
            self.problems.append("the clients could not read the last states:\n" + last_lines(self.folder / "clients.log"))
        return self.judge(history)

    def crashes(self):
        found = Crashes()
        for programs in self.programs.values():
            for program in programs:
                program.examine(found)
        return [str(found)] if found else []

    def close(self, failed):
        self.down.set()
        if hasattr(self, "keeper"):
            self.keeper.join()
        if failed:
            for programs in self.programs.values():
                for program in programs:
                    if program.runs:
                        print(f"--- {program.name}\n{last_lines(program.log(), 25)}", flush=True)
        for machine in [*getattr(self, "etcd", []), *getattr(self, "servers", []), *self.nodes]:
            machine.close()
        for machine in self.nodes:
            for group in nodes.leftover_groups(machine.folder / "data"):
                nodes.remove_group(group)
        if hasattr(self, "switch"):
            self.switch.machine.close()


def why_not(images):
    for program in ("etcd", "openssl"):
        if shutil.which(program) is None:
            return f"needs {program}"
    return nodes.why_no_nodes(images)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--images", default=HERE.parents[2] / "build/images", help="what tools/images/build.sh has made")
    parser.add_argument("--seconds", type=float, default=30, help="at least so long; 1200 for a thorough run")
    parser.add_argument("--seed", type=int, default=storm_seed(), help="default: TRIREME_SEED, or a new one")
    parser.add_argument("--upstream", help="folder of kube-apiserver, kube-controller-manager and kube-scheduler")
    parser.add_argument("--keep", action="store_true", help="keep the folder with history and logs")
    options = parser.parse_args()
    if reason := why_not(options.images):
        print(f"skipped: {reason}")
        return SKIPPED
    folder = pathlib.Path(tempfile.mkdtemp(prefix="trireme-storm-"))
    folder.chmod(0o755)
    print(f"--seed {options.seed}, {folder}", flush=True)
    storm = Storm(options, folder)
    problems = ["the storm did not come to its end"]
    try:
        problems = storm.run()
    finally:
        problems = [*storm.crashes(), *problems]
        storm.close(bool(problems))
        if not options.keep:
            shutil.rmtree(folder, ignore_errors=True)
        for problem in problems[:40]:
            print(f"FAULT: {problem}")
        print(f"{len(problems)} faults with --seed {options.seed}", flush=True)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
