"""A signed release of another build of the program, for tests of upgrades."""

import io
import json
import os
import subprocess
import tarfile

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def run(*words, **options):
    return subprocess.run([*map(str, words)], check=True, capture_output=True, **options).stdout


def make_key(key):
    if not key.exists():
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        run("openssl", "pkey", "-in", key, "-pubout", "-out", f"{key}.pub")


def make_release(program, folder, key, broken=False):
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
    tarball = folder / f"trireme_{version['version']}_linux_{ARCHITECTURES[os.uname().machine]}.tar.gz"
    with tarfile.open(tarball, "w:gz", compresslevel=1) as tar:
        entry = tarfile.TarInfo("trireme")
        entry.size, entry.mode = len(content), 0o755
        tar.addfile(entry, io.BytesIO(content))
    (folder / "SHA256SUMS").write_bytes(run("sha256sum", tarball.name, cwd=folder))
    run("openssl", "dgst", "-sha256", "-sign", key, "-out", folder / "SHA256SUMS.sig", folder / "SHA256SUMS")
    return tarball
