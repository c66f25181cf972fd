"""Programs of any processor with the libraries that they need, from a tree of Debian's files."""

import io
import json
import pathlib
import re
import subprocess
import tarfile

from inputs import Image, sha256


def unpack_packages(tree, arch, *packages):
    if not tree.exists():
        subprocess.run(["rm", "-rf", f"{tree}.new"], check=True)
        subprocess.run(["mmdebstrap", "--quiet", "--variant=extract", f"--architectures={arch}", "--skip=check/qemu",
                        f"--include={' '.join(packages)}", "trixie", f"{tree}.new"], check=True)
        pathlib.Path(f"{tree}.new").rename(tree)
    return tree


def files_for(tree, programs):
    """The content of the programs, their loader and their libraries, by the paths at which they are expected."""
    files, waiting = {}, list(programs)
    while waiting:
        path = waiting.pop()
        if path in files:
            continue
        file = tree / path.lstrip("/")
        listing = subprocess.run(["readelf", "--file-header", "--program-headers", "--dynamic", file], check=True, capture_output=True, text=True).stdout
        libraries = f"/usr/lib/{'aarch64' if 'AArch64' in listing else 'x86_64'}-linux-gnu"
        files[path] = file.read_bytes()
        for loader in re.findall(r"interpreter: (\S+)\]", listing):
            files[loader] = (tree / libraries.lstrip("/") / pathlib.Path(loader).name).read_bytes()
        waiting += [f"{libraries}/{name}" for name in re.findall(r"Shared library: \[(.*)\]", listing)]
    return files


def image_of(tree, arch, *command):
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as tar:
        for path, content in files_for(tree, command[:1]).items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    config = {"architecture": arch, "os": "linux", "config": {"Cmd": command, "Env": ["PATH=/usr/bin"]},
              "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sha256(layer.getvalue())}"]}}
    return Image(json.dumps(config).encode(), [layer.getvalue()])
