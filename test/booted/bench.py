"""The machine and the cluster that the scenarios share, and the checks that several of them make."""

import dataclasses
import pathlib
import time

from harness.crashes import Crashes
from harness.manual import commands_of
from harness.processes import wait_until
from inputs import archive_of
from machine import ADDRESS, HERE, HOST_TIMEOUT, Failure

DATA = "/var/lib/trireme"
CURL = "curl -sSf --max-time 10"
KEEPER = f"http://{ADDRESS}:8000/cgi-bin"
COMPONENTS = "kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy trireme-overlay trireme-dns".split()
JOURNAL = "journalctl --boot --quiet --output=cat " + " ".join(f"-u {unit}" for unit in ["trireme", *COMPONENTS])

# What a cluster changes on a machine. `inet filter` is the table of Debian's nftables.service.
TRACES = """
ip -brief link | cut -d' ' -f1
ip -4 -oneline address | cut -d' ' -f2-7
ip -4 route show table all
nft list tables | grep -vx 'table inet filter' || true
grep . /proc/sys/net/ipv4/ip_forward --with-filename
cut -d' ' -f5 /proc/self/mountinfo | grep -E '^/var/|/netns/|containerd' || true
ps -e -o comm= | grep -E 'trireme|shim|pause|httpd|redis' || true
find /sys/fs/cgroup -maxdepth 1 -name 'kubepods*'
find /etc /opt /usr/bin /var/lib /var/log /root/.kube -maxdepth 4 '(' -path /var/lib/dpkg -o -path /var/lib/containerd ')' -prune -o \\
  -regextype egrep -regex '.*(trireme|kubelet|kubecfg|kube-|kubernetes|/log/pods|/lib/cni|/.kube/config).*' -print 2>/dev/null || true
"""


@dataclasses.dataclass(frozen=True)
class Container:
    """The one container of a Ready pod."""

    pod_uid: str
    id: str
    restarts: int


def container_of(pod):
    """None unless the pod is Ready."""
    status = pod.get("status", {}) if pod else {}
    if not any(each["type"] == "Ready" and each["status"] == "True" for each in status.get("conditions", [])):
        return None
    container = status["containerStatuses"][0]
    return Container(pod["metadata"]["uid"], container["containerID"], container["restartCount"])


class Bench:
    def __init__(self, machine, packages, images, options):
        self.machine = machine
        self.packages = packages
        self.images = images
        self.options = options
        self.old_package: pathlib.Path | None = None
        self.old_tarball: pathlib.Path | None = None
        self.api = None
        self.state = None  # "blank" without a package, "cluster" with the workload running, or None for unknown
        self.blank_traces = set()
        self.containers = {}  # by the pod's name, as last seen
        self.notes = []  # what `keeper` has acknowledged as written to its volume
        self._began = time.monotonic()

    def say(self, text):
        print(f"{time.monotonic() - self._began:6.0f} s  {text}", flush=True)

    def check(self, what, holds, seen=""):
        if not holds:
            raise Failure(f"not true: {what}\n{seen}")
        self.say(what)

    def wait(self, what, condition):
        """`condition` is a shell command for the guest, or a function that the host calls."""
        if callable(condition):
            self.check(what, wait_until(condition, HOST_TIMEOUT, 1))
            return
        try:
            self.machine.wait(condition)
        except Failure as failure:
            raise Failure(f"not true: {what}\n{failure}") from None
        self.say(what)

    def boot_blank(self):
        self.machine.discard_changes()
        self.machine.boot()
        self.blank_traces = self.traces()
        self.state = "blank"
        self.say("a blank machine has booted")

    def traces(self):
        return set(self.machine.run(TRACES).splitlines())

    def check_blank(self):
        left = self.traces() ^ self.blank_traces
        self.check("no file, process, mount, link, route, table or control group is left", not left, "\n".join(sorted(left)))
        self.state = "blank"

    def add_images(self, images):
        """By the command of "Without internet"."""
        self.machine.run("cat >images.tar.gz", data=archive_of(images))
        self.machine.run(commands_of("install.md", "cp images.tar.gz")[-1])

    def install(self, package):
        """Runs the first commands of docs/install.md, adds the images before the first start, and starts the workload."""
        self.state = None
        self.machine.run("rm -f ./*.deb")
        self.machine.put(package)
        install, *rest = commands_of("install.md", "apt install ./trireme_")
        self.machine.run(install)
        self.say(install)
        pause = {"registry.k8s.io/pause:3.10": self.images["pause"]} if package == self.old_package else {}
        self.add_images({**pause, "docker.io/library/busybox:latest": self.images["busybox"]})
        for command in rest:
            self.machine.run(command)
            self.say(command)
        self.start_workload()

    def start_workload(self):
        self.connect()
        self.wait("the default namespace takes pods", lambda: self.api.get("serviceaccounts/default"))
        self.api.create((HERE / "workload.yaml").read_text())
        self.wait("the workload is Ready", lambda: len(self.ready_containers()) == 2)
        self.containers = self.ready_containers()
        self.wait_for_answers()
        self.notes = []
        self.note("installed")
        # trireme.service has a containerd of its own. Debian's would only slow down the later boots.
        self.machine.run("systemctl disable --now containerd; sync")
        self.state = "cluster"

    def connect(self):
        """Waits for the service and opens a new connection to its API."""
        self.machine.wait("systemctl is-active trireme")
        if self.api:
            self.api.close()
        self.api = self.machine.api()

    def ready_containers(self):
        return {name: container for name, pod in self.api.items("pods").items() if (container := container_of(pod))}

    def keeper(self, page):
        return self.machine.run(f"{CURL} '{KEEPER}/{page}'")

    def note(self, text):
        if (answer := self.keeper(f"note?{text}")) != "noted":
            raise Failure(f"the pod cannot write to its volume: {answer}")
        self.notes.append(text)

    def wait_for_answers(self):
        self.wait("the service answers at its cluster IP and node port",
                  f"{CURL} http://10.96.0.80/ && {CURL} http://{ADDRESS}:30080/")
        self.wait("the host port answers", f"{CURL} {KEEPER}/events")
        self.wait_for_name("web")

    def wait_for_name(self, name):
        self.wait(f"a pod reaches the service {name} by its name", f"{CURL} {KEEPER}/fetch?{name} | tee /dev/stderr | grep -qx hello")

    def check_volume(self):
        found = self.keeper("notes").split()
        self.check("the volume has all acknowledged writes", set(self.notes) <= set(found), f"written: {self.notes}\nfound: {found}")

    def check_same_containers(self):
        """After a restart of the service. A new pod that becomes Ready shows that the kubelet has resumed its reports."""
        self.connect()
        self.run_pod("probe", "trap exit TERM; sleep 99999 & wait")
        self.delete_pod("probe")
        now = self.ready_containers()
        self.check("no container was restarted", now == self.containers, f"before: {self.containers}\nnow: {now}")
        self.wait_for_answers()
        name = f"new-{int(time.time())}"
        self.api.call("POST", "services", f"metadata: {{name: {name}}}\nspec: {{selector: {{app: web}}, ports: [{{port: 80}}]}}")
        self.wait_for_name(name)
        self.check_volume()

    def check_pods_return(self, restarts=1):
        """After a boot. The API shows the state from before it until the kubelet reports. `restarts` is None for any number."""
        self.connect()
        before = self.containers

        def returned():
            self.containers = {name: each for name, each in self.ready_containers().items() if name in before}
            return all(name in self.containers and self.containers[name].id != each.id for name, each in before.items())

        self.wait("the pods are Ready again", returned)
        seen = f"before: {before}\nnow: {self.containers}"
        self.check("they are the same pods", all(self.containers[name].pod_uid == each.pod_uid for name, each in before.items()), seen)
        if restarts is not None:
            self.check("each was restarted once",
                       all(self.containers[name].restarts == each.restarts + restarts for name, each in before.items()), seen)
        self.wait_for_answers()
        self.check_volume()

    def run_pod(self, name, script, grace=30):
        self.api.create(f"apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec:\n  terminationGracePeriodSeconds: {grace}\n"
                        f"  containers: [{{name: main, image: busybox, command: [sh, -c, '{script}']}}]")
        self.wait(f"the new pod {name} is Ready", lambda: container_of(self.api.get(f"pods/{name}")))

    def delete_pod(self, name):
        self.api.call("DELETE", f"pods/{name}")
        self.wait(f"{name} is deleted", lambda: self.api.get(f"pods/{name}") is None)
        self.containers.pop(name, None)

    def check_no_crash(self):
        """Examines the journal of this boot."""
        journal = self.machine.run(JOURNAL)
        crashes = Crashes()
        crashes.examine_text("the journal", journal)
        failed = [line for line in journal.splitlines() if "Failed with result" in line]
        if crashes or failed:
            raise Failure("\n".join(["a service has crashed or failed", str(crashes), *failed]))
