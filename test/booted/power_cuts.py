"""Power cuts at seeded moments. In each round a client writes without pause, an archive with a new layer is imported, and a
pod with a new claim starts from that image."""

import http.client
import random
import threading
import time

from bench import DATA, JOURNAL, container_of
from inputs import archive_of, sha256
from machine import Failure

# The step of a round after which the power is cut, and the longest delay: about as long as the next step takes under emulation.
MOMENTS = {"the archive was added": 6.0, "the layer was unpacked": 1.0, "the pod was created": 15.0, "the pod became Ready": 3.0}
MOST_WRITES = 2000
# Holds the service between containerd's import and its own sync. The service also runs `ctr images import --help`.
HOLD_AFTER_IMPORT = """pid=$(systemctl show --property=MainPID --value trireme)
{add}
timeout 60 sh -c 'until pgrep -f "^[^ ]*ctr .* import .*[.]tar$"; do :; done'
kill -STOP $pid
while pgrep -x --runstates R,S,D ctr; do sleep 0.2; done"""

# The pod is Ready only if the new layer is whole and its first line is on the disk.
MANIFESTS = """apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: {name}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: {name}}}
spec:
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: {name}}}}}]
  containers:
  - name: main
    image: example.test/{name}:1
    volumeMounts: [{{name: data, mountPath: /data}}]
    startupProbe: {{tcpSocket: {{port: 80}}, periodSeconds: 1, failureThreshold: 120}}
    command:
    - sh
    - -ec
    - |
      echo "{digest}  /payload" | sha256sum -c
      dd if=/proc/sys/kernel/random/boot_id of=/data/boots oflag=append conv=notrunc,fsync
      trap exit TERM
      httpd -f &
      wait
"""


class Writer(threading.Thread):
    """Creates config maps until the connection ends, and remembers those that the server has acknowledged."""

    def __init__(self, api, prefix):
        super().__init__(daemon=True)
        self.api = api
        self.prefix = prefix
        self.acknowledged = {}  # name: uid
        self.refusal = None

    def run(self):
        try:
            for number in range(MOST_WRITES):
                name = f"{self.prefix}-{number}"
                created = self.api.call("POST", "configmaps", f"metadata: {{name: {name}}}\ndata: {{name: {name}}}")
                self.acknowledged[name] = created["metadata"]["uid"]
                time.sleep(0.2)  # The guest's one processor also has to start the pod.
        except (OSError, http.client.HTTPException):
            pass  # The power was cut.
        except Failure as failure:
            self.refusal = failure


def plan(seed, count):
    """The moment and the delay of each cut. No moment comes again before all others have come."""
    dice = random.Random(seed)
    cuts = []
    while len(cuts) < count:
        cuts += [(moment, dice.uniform(0, MOMENTS[moment])) for moment in dice.sample(list(MOMENTS), len(MOMENTS))]
    return cuts[:count]


def run_round(bench, name, moment, delay, writes):
    machine = bench.machine
    payload = random.Random(name).randbytes(256 << 10)
    archive = f"{DATA}/images/{name}.tar.gz"
    manifests = MANIFESTS.format(name=name, digest=sha256(payload))
    imported = f"grep -q ' {name}.tar.gz$' {DATA}/images/.imported"
    pod = first_boot = None

    bench.check_no_crash()
    bench.note(name)
    writer = Writer(machine.api(), name)
    writer.start()
    # Only the archive is synced. A sync of the whole disk would hide what the program fails to sync.
    add = f"cat >{DATA}/images/.new; sync {DATA}/images/.new; mv {DATA}/images/.new {archive}; sync {DATA}/images"
    machine.run(HOLD_AFTER_IMPORT.format(add=add) if moment == "the layer was unpacked" else add,
                data=archive_of({f"example.test/{name}:1": bench.images["busybox"].with_file("payload", payload)}))
    if moment.startswith("the pod"):
        machine.wait(imported, 0.2)
        bench.api.create(manifests)
        pod = bench.api.get(f"pods/{name}")
    if moment == "the pod became Ready":
        first_boot = machine.run("cat /proc/sys/kernel/random/boot_id")
        bench.wait(f"{name} is Ready", lambda: container_of(bench.api.get(f"pods/{name}")))
    time.sleep(delay)
    machine.cut_power()
    writer.join()
    if writer.refusal:
        raise writer.refusal
    writes |= writer.acknowledged
    bench.say(f"{name}: the power is cut {delay:.1f} s after {moment}")

    machine.boot()
    bench.check_pods_return(restarts=None)
    stored = {key: item["metadata"]["uid"] for key, item in bench.api.items("configmaps").items() if item["data"] == {"name": key}}
    lost = sorted(key for key, uid in writes.items() if stored.get(key) != uid)
    bench.check(f"all {len(writes)} acknowledged objects are stored", not lost, lost)
    if pod:
        now = bench.api.get(f"pods/{name}")
        bench.check(f"{name} is the same pod", now and now["metadata"]["uid"] == pod["metadata"]["uid"], now)
    else:
        bench.wait("the archive is imported", imported)
        bench.api.create(manifests)
    if moment == "the layer was unpacked":
        bench.check("the unsynced image was removed", "Removing an image" in machine.run(JOURNAL))
    boots = f"{DATA}/volumes/*{name}*/boots"
    bench.wait(f"{name} runs from a whole image", f"grep -qxFf /proc/sys/kernel/random/boot_id {boots}")
    if first_boot:
        bench.check("its volume has what it wrote before the cut", first_boot in machine.run(f"cat {boots}"))
    bench.delete_pod(name)
    bench.api.call("DELETE", f"persistentvolumeclaims/{name}")
    machine.run(f"rm {archive}")
    leases = f"find {DATA}/cni/leases -name '10.*'"
    bench.wait("each address lease belongs to a pod", f"{leases}; [ $({leases} | wc -l) = {len(bench.containers)} ]")


def power_cuts(bench):
    """power cuts at seeded moments lose no acknowledged write, volume, image or pod"""
    bench.say(f"TRIREME_SEED={bench.options.seed}")
    writes = {}
    for number, (moment, delay) in enumerate(plan(bench.options.seed, bench.options.cuts), 1):
        run_round(bench, f"cut{number:03}", moment, delay, writes)
