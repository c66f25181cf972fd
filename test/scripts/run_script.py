#!/usr/bin/env python3
"""Runs `.test` files: shell commands and the output a user would see, readable as a specification.

    # A comment.
    $ kubectl get pods            the command; its standard output and error must equal the lines below
    No resources found in default namespace.

    $ kubectl create -f - <<EOF   lines that begin with "> " go on with the command (here-documents)
    > kind: Pod
    > EOF
    pod/redis created

    $~ kubectl get pod redis      tried again until the output fits (30 s at most; `$~5s` for 5 s)
    NAME    READY   STATUS    RESTARTS   AGE
    redis   1/1     Running   0          {{\\d+s}}

    $300s bystander ...           run once, and may take 300 s instead of 120

    $ kubectl get pod nope        a line `[1]` after the output: the exit code expected (0 where none is given)
    Error from server (NotFound): pods "nope" not found
    [1]

In expected lines `{{...}}` is a regular expression and a line `...` stands for any lines. Runs of spaces are equal, so
that tables need no counting. Commands of one file run in one folder, one after the other, each in a shell of its own;
variables that `export` in an earlier command set are kept.

A fatal signal or a sanitizer's report fails the script, whether it shows in a command's output or in a file of the folder
(cluster/crashes.py).
"""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

from harness.crashes import Crashes
from harness.options import EXPECT_CRASH, script_options
from harness.processes import SLOWDOWN, TIMED_OUT, conclude

DEFAULT_WAIT = 30.0
COMMAND_TIMEOUT = 120.0 * SLOWDOWN
STOP_TIMEOUT = 10.0
SLOW = 3.0  # seconds
LOG_LINES = 10
TIMEOUT_CODES = (28, 124)  # of curl and of timeout(1)
KUBECTL_TIMEOUT = "error: timed out waiting for the condition"
# Seconds between the attempts of a `$~` command. The pause grows with the wait, because each attempt costs processor time.
SHORTEST_PAUSE, LONGEST_PAUSE = 0.1, 1.0
# An older kubectl may read the server's empty first message before it has opened its streams, and logs that
# (kubernetes/kubernetes#131189). Output that it has lost in this way still fails the comparison.
KUBECTL_RACE = re.compile(r"^E\d{4} [\d:. ]+ websocket\.go:\d+\] Unknown stream id 1, discarding message\r?\n", re.MULTILINE)
COMMAND = re.compile(r"^\$(~)?(?:(\d+)s)? (.*)$")


class Step:
    def __init__(self, line_number, text, wait, timeout):
        self.line_number = line_number
        self.lines = [text]
        self.wait = wait
        self.timeout = timeout
        self.expected = []
        self.code = 0


def parse(path):
    steps = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if line.startswith("#"):
            continue
        command = COMMAND.match(line)
        if command:
            wait, timeout = 0.0, COMMAND_TIMEOUT
            if command.group(1):
                wait = float(command.group(2) or DEFAULT_WAIT) * SLOWDOWN
            elif command.group(2):
                timeout = float(command.group(2)) * SLOWDOWN
            steps.append(Step(number, command.group(3), wait, timeout))
        elif not steps:
            if line.strip():
                raise SystemExit(f"{path}:{number}: expected a command, found: {line}")
        elif line.startswith("> ") or line == ">":
            steps[-1].lines.append(line[2:])
        elif re.fullmatch(r"\[\d+\]", line):
            steps[-1].code = int(line[1:-1])
        else:
            steps[-1].expected.append(line)
    for step in steps:
        while step.expected and not step.expected[-1].strip():
            step.expected.pop()
    return steps


def line_pattern(line):
    parts = re.split(r"\{\{(.*?)\}\}", line.rstrip())
    pattern = ""
    for index, part in enumerate(parts):
        pattern += f"(?:{part})" if index % 2 else re.sub(r"(?:\\ )+", r"\\s+", re.escape(part))
    return pattern


def matches(expected, output):
    # Empty lines at the end separate one command from the next here, and say nothing there.
    output = output.rstrip("\n") + "\n" if output.strip() else ""
    pattern = ""
    for line in expected:
        pattern += r"(?:.*\n)*?" if line.strip() == "..." else line_pattern(line) + r"[ \t]*\n"
    return re.fullmatch(pattern, output) is not None


class Runner:
    def __init__(self, folder, crashes):
        self.folder = folder
        self.crashes = crashes
        self.environment = {**os.environ, "TRIREME_SCRIPT": folder}

    def end_components(self):
        """Ends what the script started of the product and, when a command failed, did not come to stop."""
        marker = f"TRIREME_SCRIPT={self.folder}".encode()
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                ours = os.readlink(process / "exe").endswith("/trireme") and marker in (process / "environ").read_bytes().split(b"\0")
            except OSError:
                continue
            if not ours:
                continue
            for number in (signal.SIGTERM, signal.SIGKILL):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(process.name), number)
                deadline = time.monotonic() + STOP_TIMEOUT
                while process.exists() and time.monotonic() < deadline:
                    time.sleep(0.02)

    def run(self, step):
        saved = os.path.join(self.folder, ".environment")
        script = "\n".join(step.lines) + f'\n__code=$?\nenv -0 >"{saved}"\nexit $__code\n'
        try:
            done = subprocess.run(
                ["bash", "-c", script],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                timeout=step.timeout,
            )
        except subprocess.TimeoutExpired as expired:
            text = (expired.stdout or b"").decode("utf-8", "replace")
            return f"{text}\n(no end within {step.timeout:.0f} s)\n", None
        if os.path.exists(saved):
            pairs = pathlib.Path(saved).read_bytes().decode("utf-8", "replace").split("\0")
            self.environment = dict(pair.split("=", 1) for pair in pairs if "=" in pair)
        text = KUBECTL_RACE.sub("", done.stdout.decode("utf-8", "replace"))
        if text and not text.endswith("\n"):
            text += "\n"
        return text, done.returncode

    def satisfied(self, step):
        """None, or the output and exit code of the last attempt. A command that did not end has no exit code."""
        began = time.monotonic()
        while True:
            output, code = self.run(step)
            self.crashes.examine_text(f"the output of line {step.line_number}", output)
            # After each command, because a later one may overwrite a log.
            self.crashes.examine_files(pathlib.Path(self.folder).iterdir())
            if code == step.code and matches(step.expected, output):
                return None
            waited = time.monotonic() - began
            if waited >= step.wait or self.crashes:
                return output, code
            time.sleep(min(max(SHORTEST_PAUSE, waited / 5), LONGEST_PAUSE, step.wait - waited))


def is_timeout(step, output, code):
    """Whether no answer came in time. A `$~` command whose last answer differs has given a wrong answer."""
    return code != step.code and (code is None or code in TIMEOUT_CODES) or KUBECTL_TIMEOUT in output


def run_steps(path, runner):
    steps = parse(path)
    seconds = {}
    for step in steps:
        began = time.monotonic()
        failed = runner.satisfied(step)
        seconds[step.line_number] = time.monotonic() - began
        if failed is not None:
            output, code = failed
            print(f"{path}:{step.line_number}: $ " + "\n> ".join(step.lines))
            print("--- expected" + (f" (exit code {step.code})" if step.code else ""))
            print("\n".join(step.expected))
            print(f"--- got (exit code {code})")
            print(output, end="")
            return TIMED_OUT if is_timeout(step, output, code) else 1
        if runner.crashes:
            return 1
    print(f"{path.name}: {len(steps)} commands as expected")
    if slow := [f"line {line}: {taken:.0f} s" for line, taken in seconds.items() if taken >= SLOW]:
        print(f"slow commands: {', '.join(slow)}")
    return 0


def print_logs(folder: pathlib.Path) -> None:
    """The last lines that the script's background commands wrote, before the folder is removed."""
    for log in sorted(filter(pathlib.Path.is_file, folder.glob("*log"))):
        print(f"--- {log.name}", *log.read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_LINES:], sep="\n")


def run_file(path):
    crashes = Crashes(EXPECT_CRASH in script_options([path]))
    with tempfile.TemporaryDirectory() as name:
        runner = Runner(name, crashes)
        code = run_steps(path, runner)
        folder = pathlib.Path(name)
        if code != 0:
            print_logs(folder)
        runner.end_components()
        crashes.examine_files([*folder.iterdir(), *folder.glob("*/*log")])
    if crashes:
        print(crashes)
        return 1
    return code


def main():
    codes = {run_file(pathlib.Path(name)) for name in sys.argv[1:]}
    return 1 if 1 in codes else max(codes, default=0)


if __name__ == "__main__":
    conclude(main)
