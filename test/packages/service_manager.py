"""What systemd does for the packages' units, in a test machine that has none: `systemctl`, as the packages' scripts and a
person call it, starts what a unit's ExecStart names, with its environment and the services that it wants, and ends it as its
KillMode says."""

import os
import pathlib
import shlex
import signal
import socket
import struct
import subprocess
import threading
import uuid

from harness.processes import wait_until

START_TIMEOUT = 60.0
STOP_TIMEOUT = 60.0
INVOCATION = "INVOCATION_ID"  # set by systemd for all processes of one start of a unit
CREDENTIALS = struct.Struct("3i")  # pid, uid, gid

# Called by others at the same time, too. A service that is being stopped asks by `show` whether the machine shuts down.
SYSTEMCTL = """#!/bin/sh
case "$*" in show*SystemState*) echo running && exit ;; esac
exec 9>/run/systemctl/lock
flock 9
echo "$*" >/run/systemctl/request
read -r code </run/systemctl/answer
exit "$code"
"""


class Unit:
    def __init__(self, path):
        self.name = path.resolve().name  # An alias is a link.
        self.settings = {}
        for line in path.read_text().splitlines():
            name, equals, value = line.partition("=")
            if equals and not line.startswith("#"):
                self.settings.setdefault(name, []).append(value)

    def get(self, name, default=""):
        return self.settings.get(name, [default])[-1]

    def wanted(self):
        """The services of Wants=, without instances of systemd's own templates."""
        return [name for value in self.settings.get("Wants", []) for name in value.split() if name.endswith(".service") and "@" not in name]

    def environment(self, root):
        lines = [word for value in self.settings.get("Environment", []) for word in shlex.split(value)]
        for file in self.settings.get("EnvironmentFile", []):
            path = root / file.removeprefix("-").lstrip("/")
            if path.exists():
                lines += [word for line in path.read_text().splitlines() if not line.startswith("#") for word in shlex.split(line)]
        return dict(line.split("=", 1) for line in lines)

    def command(self, environment):
        """ExecStart's. $NAME stands for as many words as there are in it, ${NAME} for a part of one."""
        words = []
        for word in self.get("ExecStart").replace("%%", "%").split():
            if word.startswith("$") and not word.startswith("${"):
                words += environment.get(word[1:], "").split()
                continue
            for name, value in environment.items():
                word = word.replace(f"${{{name}}}", value)
            words.append(word)
        return [*self._rights(), *words]

    def _rights(self):
        """The part of a sandbox that needs no systemd."""
        words = ["--no-new-privs"] if self.get("NoNewPrivileges") == "yes" else []
        if "CapabilityBoundingSet" in self.settings:
            kept = [f"+{name.removeprefix('CAP_').lower()}" for name in self.get("CapabilityBoundingSet").split()]
            words.append(f"--bounding-set={','.join(['-all', *kept])}")
        return ["setpriv", *words] if words else []


class ServiceManager:
    def __init__(self, machine, root):
        self.machine = machine
        self.root = root
        self.log = machine.folder / "journal"
        self.calls = []  # what systemctl was asked for
        self.running = {}  # unit: (its main process, the Popen around it)
        (root / "run/systemd/system").mkdir(parents=True, exist_ok=True)  # by which scripts know systemd
        (root / "run/systemctl").mkdir()
        for name in ("request", "answer"):
            os.mkfifo(root / "run/systemctl" / name)
        program = root / "usr/bin/systemctl"
        program.write_text(SYSTEMCTL)
        program.chmod(0o755)
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while True:
            words = (self.root / "run/systemctl/request").read_text().split()
            self.calls.append(" ".join(words))
            try:
                code = self._answer(words)
            except (OSError, RuntimeError) as error:
                with open(self.log, "a") as log:
                    print(f"systemctl {' '.join(words)}: {error!r}", file=log)
                code = 1
            (self.root / "run/systemctl/answer").write_text(f"{code}\n")

    def _answer(self, words):
        verb, *units = [word for word in words if not word.startswith("-")]
        if verb == "daemon-reload":
            return 0
        units = [unit if "." in unit else f"{unit}.service" for unit in units]
        if verb == "is-active":
            return 0 if all(unit in self.running for unit in units) else 3
        for unit in units:
            if verb in ("stop", "restart", "try-restart") and unit in self.running:
                self._stop(unit)
            elif verb in ("stop", "try-restart"):
                continue
            if verb in ("start", "restart", "try-restart") or "--now" in words:
                self._start(unit)
        return 0

    def unit(self, name):
        for folder in ("usr/lib", "lib"):
            path = self.root / folder / "systemd/system" / name
            if path.exists():
                return Unit(path)
        raise RuntimeError(f"there is no unit {name}")

    def _start(self, name):
        unit = self.unit(name)
        name = unit.name
        if name in self.running:
            return
        for wanted in unit.wanted():
            self._start(wanted)
        notices = self.root / "run/systemd/notify"
        notices.unlink(missing_ok=True)
        environment = unit.environment(self.root)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, open(self.log, "ab") as log:
            # A socket's path is short, a checkout's may not be.
            folder = os.open(notices.parent, os.O_PATH)
            manager.bind(f"/proc/self/fd/{folder}/{notices.name}")
            os.close(folder)
            manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
            manager.settimeout(0.2)
            clean = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8",
                     "NOTIFY_SOCKET": "/run/systemd/notify", INVOCATION: uuid.uuid4().hex, **environment}
            process = subprocess.Popen(
                [*self.machine.enter(), "chroot", self.root, *unit.command(environment)], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=clean, start_new_session=True)
            if unit.get("Type") != "notify":
                # The process that nsenter starts, which the command then takes over.
                children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
                if not wait_until(children.read_text, START_TIMEOUT):
                    raise RuntimeError(f"{name} does not start")
                self.running[name] = (int(children.read_text()), process)
                return
            for _ in range(int(START_TIMEOUT / 0.2)):
                try:
                    data, ancillary, _, _ = manager.recvmsg(4096, socket.CMSG_SPACE(CREDENTIALS.size))
                except TimeoutError:
                    if process.poll() is not None:
                        raise RuntimeError(f"{name} ended with {process.returncode}") from None
                    continue
                if b"READY=1" in data.split(b"\n"):
                    self.running[name] = (CREDENTIALS.unpack(ancillary[0][2])[0], process)
                    return
        raise RuntimeError(f"{name} does not say that it is ready")

    def _stop(self, name):
        main, process = self.running.pop(name)
        mark = invocation(main)
        os.kill(main, signal.SIGTERM)
        process.wait(STOP_TIMEOUT)
        if self.unit(name).get("KillMode") == "process":
            return
        # What systemd finds in the unit's control group.
        for folder in pathlib.Path("/proc").glob("[0-9]*"):
            if mark and invocation(folder.name) == mark:
                os.kill(int(folder.name), signal.SIGKILL)


def invocation(pid):
    try:
        variables = pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    except OSError:  # it has ended
        return None
    return next((each for each in variables if each.startswith(f"{INVOCATION}=".encode())), None)
