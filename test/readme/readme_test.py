#!/usr/bin/env python3
"""An ordinary user follows the README in a Debian that has only apt and sudo (session.sh).

    readme_test.py RELEASE --trireme PATH [--full]

With --full, `sudo ./run` builds the program and `sudo ./check` runs. Without it the program and its libraries are supplied and
./check is left out, which proves nothing about the build, its packages or ./check on that release. Neither form runs the section
"Install", which needs systemd (test/booted), and both use the stand-in images, because Docker Hub is out of reach.
"""

import argparse
import contextlib
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import mirror
import pages
from harness import debian_root, machines
from harness.processes import ROOT, SKIPPED, exit_on_sigterm
from harness.services import copy_program

# A chroot would not do, because a process that enters a mount namespace leaves it.
LOG_IN = """mount --bind "$0" "$0"; cd "$0"
for each in dev sys; do mount --rbind /$each $each; done
mount -t proc proc proc; mount -t tmpfs -o mode=755 tmpfs run
pivot_root . mnt; umount --lazy /mnt; mount --make-rshared /
exec /usr/bin/env -i /usr/sbin/runuser --login ada --command "$1"
"""


def readme_commands(full: bool) -> Iterator[str]:
    for snippet in pages.Page("README.md").snippets:
        if snippet.text.startswith("sudo ./run"):  # This block has a column of descriptions.
            yield from (line.split("  ")[0] for line in snippet.text.splitlines() if full or "./check" not in line)
        elif snippet.section != "README.md#install":
            yield snippet.text


def clone(target: pathlib.Path) -> None:
    """Clones the checkout with its uncommitted changes."""
    subprocess.run(["git", "clone", "--quiet", "--no-hardlinks", ROOT, target], check=True)
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT)
    archive = subprocess.check_output(["tar", "-c", "--ignore-failed-read", "--null", "-T-"], input=names, cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=target, check=True)


def supply_program(trireme: str, root: pathlib.Path, checkout: pathlib.Path) -> None:
    """Debian's programs keep their own libraries. Only the runtime of a newer compiler, which serves them too, comes first."""
    copy_program(trireme, root / "usr/local/bin/trireme")
    for folder, setting in (("opt/runtime", "00-runtime.conf"), ("opt/lib", "zz-supplied.conf")):
        (root / folder).mkdir()
        (root / "etc/ld.so.conf.d" / setting).write_text(f"/{folder}\n")
    for library in re.findall(r"=> (/\S+)", subprocess.check_output(["ldd", trireme], text=True)):
        if not library.startswith(("/lib/", "/usr/lib/")):
            shutil.copy(library, root / "opt/runtime")
        elif not (root / library[1:]).exists():
            shutil.copy(library, root / "opt/lib")
    subprocess.run(["chroot", root, "/sbin/ldconfig"], check=True)
    (checkout / "build/release/bin").mkdir(parents=True)
    (checkout / "build/release/bin/kubecfg").symlink_to("/usr/local/bin/trireme")


def prepare(root: pathlib.Path, machine: machines.Machine) -> None:
    for name in ("resolv.conf", "hosts", "hostname"):
        shutil.copy(machine.folder / name, root / "etc" / name)
    subprocess.run(["chroot", root, "/usr/sbin/useradd", "--create-home", "--shell=/bin/bash", "ada"], check=True)
    (root / "home/ada").chmod(0o700)
    (root / "home/ada/.npmrc").write_text(f"registry={mirror.URL}\n")
    (root / "etc/sudoers.d/ada").write_text("ada ALL=(ALL:ALL) NOPASSWD: ALL\n")
    sources = root / "etc/apt/sources.list"
    sources.write_text(re.sub(r"http://[^/]+", mirror.URL, sources.read_text()))
    (root / "etc/apt/apt.conf.d/mirror").write_text('Acquire::http::Pipeline-Depth "0";\nAcquire::Languages "none";\n')


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("release", choices=["bookworm", "trixie"])
    parser.add_argument("--trireme", required=True)
    parser.add_argument("--full", action="store_true")
    options = parser.parse_args()
    can_run = options.full or debian_root.release_name() in ("bookworm", options.release)
    if reason := debian_root.why_no_root() or machines.why_no_machines() or (not can_run and "needs a program built on Debian 12"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    base = debian_root.prepared(ROOT / "build/readme" / options.release, ["sudo", "passwd", "mount"], options.release)
    with tempfile.TemporaryDirectory(dir=base.parent) as name, contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(name)
        switch = machines.Switch.create(options.trireme, folder / "switch")
        cleanup.callback(switch.machine.close)
        machine = switch.add_machine(options.release, 1, folder / "machine")
        cleanup.callback(machine.close)
        mirror.serve(machine, with_npm=options.full)
        root = folder / "root"
        debian_root.copy(base, root)
        prepare(root, machine)
        # The path determines the name of the cluster's control group, which must be unique on the host.
        checkout = root / "home/ada" / folder.name
        clone(checkout)
        if not options.full:
            supply_program(options.trireme, root, checkout)
        subprocess.run(["chroot", root, "chown", "-hR", "ada:", "/home/ada"], check=True)
        session = shlex.join([f"{checkout.name}/test/readme/session.sh", *readme_commands(options.full)])
        return machine.run("unshare", "--mount", "sh", "-ec", LOG_IN, root, session, check=False, capture_output=False,
                           stdin=subprocess.DEVNULL).returncode


if __name__ == "__main__":
    sys.exit(main())
