"""A Debian in qemu, built by build.sh and run by vm.sh, and a client for the Kubernetes API in it."""

import hashlib
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess

from harness.api import Api
from harness.processes import free_port, wait_until

HERE = pathlib.Path(__file__).resolve().parent
ADDRESS = "10.0.2.15"
HOST_TIMEOUT = 900  # Seconds on the host's clock, which runs several times faster than a busy guest's.
GUEST_TIMEOUT = 120  # Seconds on the guest's clock.


class Failure(Exception):
    """The machine is not in the state that a scenario expects."""


def why_no_machine():
    if os.geteuid() != 0:
        return "needs root to build the machine's disk"
    if os.uname().machine != "x86_64":
        return "needs an x86-64 host"
    for program in ("qemu-system-x86_64", "qemu-system-aarch64", "qemu-img", "depmod", "cpio", "mmdebstrap", "mke2fs", "ssh", "skopeo", "zstd"):
        if shutil.which(program) is None:
            return f"needs {program} (tools/install_deps.sh booted)"
    return None


class VirtualMachine:
    def __init__(self, folder):
        self.folder = folder
        self._qemu = None

    def build(self, *arguments, script="build.sh"):
        """Builds the disk, unless an earlier run has with the same arguments. Raises RuntimeError if Debian is out of reach."""
        recipe = hashlib.sha256((HERE / script).read_bytes() + " ".join(arguments).encode()).hexdigest()
        stamp = self.folder / "recipe"
        if stamp.exists() and stamp.read_text() == recipe:
            return
        subprocess.run(["rm", "-rf", "--one-file-system", self.folder], check=True)
        # An interrupted mmdebstrap leaves its mounts. They end with the namespace, so the next run can remove the folder.
        built = subprocess.run(["unshare", "--mount", HERE / script, self.folder, *arguments], capture_output=True, text=True, check=False)
        if built.returncode != 0:
            raise RuntimeError("\n".join(built.stderr.splitlines()[-10:]))
        stamp.write_text(recipe)

    def _vm(self, *words, data=b"", check=True):
        try:
            done = subprocess.run([HERE / "vm.sh", self.folder, *words], input=data, capture_output=True, check=False,
                                  timeout=2 * HOST_TIMEOUT)
        except subprocess.TimeoutExpired:
            raise Failure(f"no answer to: {words[-1]}") from None
        output = done.stdout.decode(errors="replace")
        if check and done.returncode != 0:
            raise Failure(f"exit code {done.returncode}: {words[-1]}\n{output}{done.stderr.decode(errors='replace')}")
        return output

    @property
    def running(self):
        return self._qemu is not None and self._qemu.poll() is None

    def boot(self, clock="utc", **settings):
        """`settings` are variables of vm.sh."""
        ssh_port = api_port = free_port()
        while api_port == ssh_port:
            api_port = free_port()
        variables = {**os.environ, "SSH_PORT": str(ssh_port), "API_PORT": str(api_port), "CLOCK": clock, **{name: str(value) for name, value in settings.items()}}
        # qemu also ends if ctest kills this process.
        self._qemu = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", HERE / "vm.sh", self.folder, "start"], env=variables,
                                      stdin=subprocess.DEVNULL)
        self._vm("wait")

    def power_off(self):
        """Shuts down cleanly. Returns how many seconds that took on the guest's clock."""
        began = float(self.run("cat /proc/uptime").split()[0])
        self.run("systemctl poweroff", check=False)  # The connection may end before the answer.
        if not wait_until(lambda: not self.running, HOST_TIMEOUT, 0.5):
            raise Failure("the machine does not power off")
        self.cut_power()
        ended = re.search(r"\[ *([\d.]+)\] reboot: Power down", self.console())
        if not ended:
            raise Failure("qemu has ended without a shutdown")
        return float(ended[1]) - began

    def reboot(self):
        restarts = self.console().count("reboot: Restarting system")
        self.run("systemctl reboot", check=False)
        if not wait_until(lambda: self.console().count("reboot: Restarting system") > restarts, HOST_TIMEOUT, 0.5):
            raise Failure("the machine does not reboot")
        self._vm("hang-up")
        self._vm("wait")

    def cut_power(self):
        if self._qemu is not None:
            self._qemu.kill()
            self._qemu.wait()
            self._qemu = None
        self._vm("hang-up")

    def discard_changes(self):
        self.cut_power()
        self._vm("fresh")

    def console(self):
        return (self.folder / "console.log").read_text(errors="replace")

    def run(self, script, data=b"", check=True):
        """Runs a bash script as root in /root, up to its first failing command, and returns what it has printed."""
        return self._vm("run", f"set -e; export DEBIAN_FRONTEND=noninteractive; exec 2>&1; {script}", data=data, check=check).strip()

    def wait(self, condition, interval=1):
        """Waits until a shell command succeeds. The loop runs in the guest and by its clock."""
        self.run(f"""until seen=$(bash -c {shlex.quote(condition)} 2>&1); do
            [ $SECONDS -lt {GUEST_TIMEOUT} ] || {{ echo "still false after $SECONDS s: $seen"; exit 1; }}; sleep {interval}; done""")

    def put(self, file, name=None):
        self.run(f"cat >{shlex.quote(name or file.name)}", data=file.read_bytes())

    def api(self):
        return GuestApi(kubeconfig=self._vm("kubeconfig"), timeout=HOST_TIMEOUT)


class GuestApi(Api):
    """Calls the API as the administrator over one connection, because kubectl's handshakes would keep the guest busy.
    Not safe for threads. Raises OSError or http.client.HTTPException when the server is away."""

    def call(self, method, path, body=None):
        """`path` is absolute, or a core resource in the default namespace. Returns None if a GET finds no such object."""
        url = path if path.startswith("/") else f"/api/v1/namespaces/default/{path}"
        data = body.encode() if isinstance(body, str) else body
        status, answer = self.send(method, url, data, {"Content-Type": "application/yaml", "Accept": "application/json"})
        if status == http.HTTPStatus.NOT_FOUND and method == "GET":
            return None
        if status >= http.HTTPStatus.MULTIPLE_CHOICES:
            raise Failure(f"{method} {url}: {status} {answer.decode()}")
        return json.loads(answer)

    def get(self, path):
        return self.call("GET", path)

    def items(self, path):
        return {item["metadata"]["name"]: item for item in self.get(path)["items"]}

    def create(self, manifests):
        """Creates the objects of a YAML text in the default namespace."""
        for manifest in manifests.split("\n---\n"):
            version, kind = (re.search(rf"^{name}: (\S+)", manifest, re.M)[1] for name in ("apiVersion", "kind"))
            self.call("POST", f"/{'apis' if '/' in version else 'api'}/{version}/namespaces/default/{kind.lower()}s", manifest)

    def close(self):
        self.connection.close()
