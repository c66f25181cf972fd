"""A root shell on a test machine, into which a scenario types the manual's commands."""

import os
import re
import shlex
import subprocess

from harness.processes import wait_until
from pages import ROOT

SETTINGS = "/etc/trireme/config.yaml"
COMMAND_TIMEOUT = 120
STATE_TIMEOUT = 120


class Failure(Exception):
    """A command of the manual failed, or did not have the effect that the manual promises."""


def check(condition, message):
    if not condition:
        raise Failure(message)


def equal(got, expected):
    check(got == expected, f"expected {expected!r}, got {got!r}")


def service_command():
    """What `systemctl start trireme` runs."""
    return re.search(r"^ExecStart=/usr/bin/(.*)$", (ROOT / "packaging/debian/trireme.service").read_text(), re.MULTILINE)[1]


def credentials(printed):
    """The placeholders of the manual's join commands, with the values of the join command in `printed`."""
    token, ca_hash = re.search(r"--token (\S+) --ca-hash (\S+)", printed).groups()
    return {"sha256:6f1d…": ca_hash, "sha256:…": ca_hash, "abcdef.0123456789abcdef": token, "…": token}


class Terminal:
    """The machine looks as if the package were installed: it has the settings file and root's link to the kubeconfig.

    Test machines share the host's control groups, and a node in /var/lib/trireme would take the host's /kubepods. So the settings
    name the harness's data folder, and /var/lib/trireme is a link to it.

    Methods take a `Snippet` of the manual or a string. Snippets are added to `typed`.
    """

    def __init__(self, cluster, node, typed):
        self.node = node
        self.name = node.name
        self.address = node.machine.address
        self.home = node.machine.folder / "home"
        self._cluster = cluster
        self._typed = typed
        self._environment = {"HOME": str(self.home), "PATH": f"{os.path.dirname(cluster.trireme)}:{os.environ['PATH']}"}
        (self.home / ".kube").mkdir(parents=True)
        (self.home / ".kube/config").symlink_to("/var/lib/trireme/admin.kubeconfig")
        node.machine.shell(f"set -e; mount -t tmpfs tmpfs /var/lib; mount -t tmpfs tmpfs /var/backups; "
                           f"mkdir -p /var/lib/cni /var/lib/nginx /etc/trireme; ln -s {node.data_dir} /var/lib/trireme")
        self.reset_settings()

    def reset_settings(self):
        mirrors = [flag.partition("=")[2] for flag in self.node.common if flag.startswith("--registry-mirror=")]
        packaged = (ROOT / "packaging/config.yaml").read_text()
        self.write(SETTINGS, f"{packaged}data-dir: {self.node.data_dir}\nregistry-mirror: [{', '.join(mirrors)}]\n")

    def _text(self, snippet, placeholders):
        if isinstance(snippet, str):
            return snippet
        self._typed.add(snippet)
        print(f"{self.name}: {snippet}", flush=True)
        text = snippet.text
        for placeholder, value in (placeholders or {}).items():
            text = text.replace(placeholder, value)
        return text

    def attempt(self, snippet, placeholders=None):
        """Runs a command, whatever its exit code. Variables that it sets are kept for the next one."""
        saved = self.home / ".variables"
        script = f"cd; set -a -o pipefail\n{self._text(snippet, placeholders)}\ncode=$?; env -0 >{saved}; exit $code"
        done = self.node.machine.run("bash", "-c", script, check=False, env=self._environment, stdin=subprocess.DEVNULL,
                                     timeout=COMMAND_TIMEOUT)
        self._environment = dict(pair.split("=", 1) for pair in saved.read_text().split("\0") if pair)
        self._cluster.crashes.examine_text(f"the output of {snippet}", done.stdout + done.stderr)
        return done

    def run(self, snippet, placeholders=None):
        """Runs a command that must succeed, and returns its standard output."""
        done = self.attempt(snippet, placeholders)
        check(done.returncode == 0, f"{self.name}: {snippet}\nexit code {done.returncode}\n{done.stdout}{done.stderr}")
        return done.stdout.strip()

    def refuses(self, command, reason):
        done = self.attempt(command)
        check(done.returncode != 0 and reason in done.stdout + done.stderr,
              f"{self.name}: {command}\nshould fail with {reason!r}\n{done.stdout}{done.stderr}")

    def wait(self, query, expected):
        """Waits until a command that changes nothing prints `expected`. The manual's own commands run only once."""
        last = None

        def reached():
            nonlocal last
            last = self.attempt(query)
            return last.stdout.split() == expected.split()

        check(wait_until(reached, STATE_TIMEOUT, 0.3), f"{self.name}: {query}\nshould print {expected!r}\n{last.stdout}{last.stderr}")

    def wait_for_nodes(self, *terminals):
        """Waits until exactly these machines are nodes, and all are Ready."""
        self.wait("kubectl get nodes --no-headers | awk '{print $1, $2}'", " ".join(f"{each.name} Ready" for each in terminals))

    def write(self, path, snippet, placeholders=None, append=False):
        text = self._text(snippet, placeholders)
        self.node.machine.run("tee", *(["-a"] if append else []), path, input=text + "\n")

    def configure(self, snippet, placeholders=None):
        self.write(SETTINGS, snippet, placeholders, append=True)

    def copy(self, pattern, other, folder):
        """Copies this machine's files to a folder of another machine, as scp would."""
        archive = self.node.machine.run("bash", "-c", f"cd {folder} && tar -c {pattern}", text=False).stdout
        other.node.machine.run("tar", "-x", "-C", folder, input=archive, text=False)

    def begin(self, snippet, placeholders=None):
        """Starts a command that runs until Ctrl-C. The harness adds --ready-file."""
        program, *self.node.words = shlex.split(self._text(snippet, placeholders), comments=True)
        equal(program, "trireme")
        self.node.begin_start()

    def start(self, snippet, placeholders=None):
        """Like `begin`, but waits until the command is ready. Returns all that it has printed."""
        self.begin(snippet, placeholders)
        self.node.wait_ready()
        return self.node.log.read_text()

    def stop(self):
        self.node.stop()

    def lose(self):
        """The machine fails without notice."""
        self._cluster.switch.cut_off(self.node.machine)
        self.node.kill()
