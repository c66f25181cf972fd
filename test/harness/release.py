"""A signed release of another build of the program, for tests of upgrades."""

import io
import json
import os
import pathlib
import shutil
import subprocess
import tarfile

from .processes import ROOT

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def run(*words, **options):
    return subprocess.run([*map(str, words)], check=True, capture_output=True, **options).stdout


def make_key(key):
    if not key.exists():
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        run("openssl", "pkey", "-in", key, "-pubout", "-out", f"{key}.pub")


def make_release(program, folder, key, broken=False, programs=None):
    """With the folder `programs` it is a full release."""
    folder.mkdir(parents=True)
    make_key(key)
    version = json.loads(run(program, "version", "-o", "json"))
    old_build = bytes.fromhex(version["build"])
    new_build = os.urandom(len(old_build))
    if broken:
        content = f"#!/bin/sh\n[ \"$1\" = version ] && echo '{json.dumps({**version, 'build': new_build.hex()})}'\n".encode()
    else:
        run("strip", "--strip-debug", "-o", folder / "program", program)
        content = (folder / "program").read_bytes().replace(old_build, new_build)
        (folder / "program").unlink()
    tarball = folder / f"trireme{'-full' if programs else ''}_{version['version']}_linux_{ARCHITECTURES[os.uname().machine]}.tar.gz"
    with tarfile.open(tarball, "w:gz", compresslevel=1) as tar:
        entry = tarfile.TarInfo("trireme")
        entry.size, entry.mode = len(content), 0o755
        tar.addfile(entry, io.BytesIO(content))
        if programs:
            tar.add(programs, f"trireme-programs/{new_build.hex()[:12]}")
    (folder / "SHA256SUMS").write_bytes(run("sha256sum", tarball.name, cwd=folder))
    run("openssl", "dgst", "-sha256", "-sign", key, "-out", folder / "SHA256SUMS.sig", folder / "SHA256SUMS")
    return tarball


def shipped_programs():
    """The folder with those of the full release for this machine. They are built unless $TRIREME_SHIPPED_PROGRAMS names it."""
    if given := os.environ.get("TRIREME_SHIPPED_PROGRAMS"):
        return pathlib.Path(given)
    arch = ARCHITECTURES[os.uname().machine]
    subprocess.run([ROOT / "tools/install_deps.sh", "programs"], check=True)
    subprocess.run([ROOT / "tools/programs.py", arch, ROOT / "build/programs" / arch], check=True)
    return ROOT / "build/programs" / arch / "trireme-programs"


def copies_of_hosts_programs(folder):
    """They stand in for the shipped programs, which need Go."""
    shutil.copytree("/usr/lib/cni", folder / "cni", ignore=lambda _, names: set(names) - {"bridge", "host-local", "loopback", "portmap", "bandwidth"})
    for name in ("containerd", "containerd-shim-runc-v2", "ctr", "runc", "etcd", "nginx", "kubectl"):
        shutil.copy(shutil.which(name), folder)
    (folder / "versions").write_text("copies 1\n")
    return folder
