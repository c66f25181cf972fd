"""Small Debian systems below a folder, made by mmdebstrap: no compiler, no checkout, nothing of this machine's."""

import hashlib
import os
import pathlib
import shutil
import subprocess
import tempfile


def release_name():
    """The Debian release of this machine, for which packages are built here."""
    for line in pathlib.Path("/etc/os-release").read_text().splitlines():
        if line.startswith("VERSION_CODENAME="):
            return line.split("=")[1].strip('"')
    return "stable"


def why_no_root():
    if os.geteuid() != 0:
        return "needs root to install packages"
    if shutil.which("mmdebstrap") is None:
        return "needs mmdebstrap"
    return None


def dependencies(package):
    """The names of the packages that a package file depends on; of alternatives the first."""
    field = subprocess.run(["dpkg-deb", "--field", package, "Depends"], check=True, capture_output=True, text=True).stdout
    return [each.split("|")[0].split("(")[0].strip() for each in field.split(",")]


def prepared(folder, packages, release=None):
    """A folder with a Debian in which these packages are installed, without what they recommend. It is made once, and
    then found below `folder`."""
    names = sorted(set(packages))
    release = release or release_name()
    key = hashlib.sha256(" ".join([release, *names]).encode()).hexdigest()[:12]
    folder.mkdir(parents=True, exist_ok=True)
    root = folder / f"root-{key}"
    if root.exists():
        return root
    for older in folder.glob("root-*"):
        shutil.rmtree(older, ignore_errors=True)
    # A machine whose mirror is a snapshot has told its own apt to accept an old index.
    age = subprocess.run(["apt-config", "dump", "Acquire::Check-Valid-Until"], check=True, capture_output=True, text=True).stdout
    with tempfile.TemporaryDirectory(dir=folder, prefix="new-") as new:
        made = subprocess.run(
            ["mmdebstrap", "--quiet", "--variant=apt", f"--include={','.join(names)}", "--dpkgopt=force-unsafe-io",
             "--dpkgopt=path-exclude=/usr/share/man/*", *(f"--aptopt={line}" for line in age.splitlines()), release, f"{new}/root"],
            capture_output=True, text=True, check=False)
        if made.returncode != 0:
            raise RuntimeError(f"mmdebstrap: {made.stderr.strip()}")
        os.rename(f"{new}/root", root)
    return root


def copy(base, root):
    """A Debian of its own, on the same file system. Programs and libraries are shared: dpkg replaces files, it does not write into
    them."""
    root.mkdir()
    for entry in base.iterdir():
        how = ["--link"] if entry.name == "usr" else []
        subprocess.run(["cp", "--archive", *how, entry, root], check=True)
