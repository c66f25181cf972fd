#!/usr/bin/env python3
"""accepted_settings.py PROGRAM [CASES]: settings that pass their check must start a control plane.

Each case gives a few settings seeded values. The server may refuse them before it prints "Starting Trireme", which is the check that
`install` makes too. After that line it must become ready, or say that it waits for an interface which may still come up.
"""

import pathlib
import random
import re
import subprocess
import sys
import tempfile


from harness.processes import START_TIMEOUT, storm_seed, wait_until

# These name ports, programs or other hosts, so only the machine can refuse their values.
OF_THE_HOST = re.compile(r"config|data-dir|ready-file|no-node|etcd|etcd-servers.*|(https|secure)-port|bind-address|.*-command|oidc-issuer-url")
VALUES = {
    "TEXT": ["", "a", "A_b", "a b", "-1", "0", "1h", "a=b", "127.0.0.1", "::1", "10.0.0.0/8", "fd00::/120", "10.0.0.0/31", "1-2", "*", "é", "a" * 300],
    "NUMBER": ["-1", "0", "1", "65536", "2147483647"],
    "DURATION": ["-1s", "0", "1ms", "1s", "100000h"],
    "FILE": ["missing", "empty", "text", "."],
    None: ["true", "false"],
}


def read_settings(program):
    """The values to try, by the settings' names."""
    text = subprocess.run([program, "up", "--help=all"], capture_output=True, text=True, check=True).stdout
    found = re.findall(r"^ +(?:-\w, )?--([a-z0-9-]+)(?: ([A-Z]+))?", text, re.MULTILINE)
    kinds = {"DIR": "FILE", "": None}
    return {name: VALUES.get(kinds.get(kind, kind), VALUES["TEXT"]) for name, kind in found if not OF_THE_HOST.fullmatch(name)}


def has_started(folder):
    return (folder / "ready").exists() or b"Bring the overlay-interface up" in (folder / "log").read_bytes()


def try_flags(program, flags):
    """Whether they were accepted, and the output if the start has failed afterwards."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "empty").touch()
        (folder / "text").write_text("some: text\n")
        words = [program, "up", "--no-node", "--data-dir=data", "--https-port=0", "--bind-address=127.0.0.1", "--ready-file=ready", *flags]
        with open(folder / "log", "wb") as log, subprocess.Popen(words, cwd=folder, stdout=log, stderr=log) as server:
            wait_until(lambda: has_started(folder) or server.poll() is not None, START_TIMEOUT)
            is_ready = has_started(folder)
            server.kill()
        output = (folder / "log").read_text(errors="replace")
        is_accepted = "Starting Trireme" in output or server.returncode != 1
        return is_accepted, output if is_accepted and not is_ready else ""


def main():
    program, cases = pathlib.Path(sys.argv[1]).resolve(), int(sys.argv[2]) if len(sys.argv) > 2 else 100
    seed = storm_seed()
    chance, settings = random.Random(seed), read_settings(program)
    accepted = failed = 0
    for _ in range(cases):
        flags = [f"--{name}={chance.choice(settings[name])}" for name in chance.sample(sorted(settings), 3)]
        is_accepted, failure = try_flags(program, flags)
        accepted += is_accepted
        if failure:
            failed += 1
            print(f"{flags} passed the check, and then: {failure.strip().splitlines()[-1]}", flush=True)
    print(f"{accepted} of {cases} cases were accepted, and {failed} of those did not start; TRIREME_SEED={seed}")
    return 1 if failed or accepted < cases / 10 else 0


if __name__ == "__main__":
    sys.exit(main())
