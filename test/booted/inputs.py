"""What the scenarios bring into the machine: packages, archives of images, and commands from the manual."""

import contextlib
import dataclasses
import fcntl
import gzip
import hashlib
import io
import json
import pathlib
import shutil
import subprocess
import tarfile

from harness.debian_root import release_name
from harness.processes import ROOT, Registry

RELEASES = {"bookworm": "12", "trixie": "13"}
OLD_COMMIT = "8c3618ad1a490f194e9ec9b771b85763d35b1f9c"
TARBALL_COMMIT = "071f9cad662ebe5233a4b0d7bd74cf04bd3c41d7"  # A release from before `trireme upgrade`.


@dataclasses.dataclass
class Packages:
    trireme: pathlib.Path
    components: pathlib.Path
    tarball: pathlib.Path

    @classmethod
    def find(cls, folder):
        """The newest files of tools/package.sh, or None."""
        found = [newest(folder, name) for name in ("trireme_*_amd64.deb", "trireme-components_*_all.deb", "trireme_*_amd64.tar.gz")]
        return cls(*found) if all(found) else None

    @classmethod
    def build(cls, program, folder):
        with locked(ROOT / "build/booted"):
            subprocess.run([ROOT / "tools/package.sh", *(["--program", program] if program else []), "--output", folder], check=True,
                           stdout=subprocess.DEVNULL)
        return cls.find(folder)

    def container_image(self):
        """The image beside the tarball. It is made only if it is missing, because a release's checksums cover its own."""
        image = self.tarball.with_name(self.tarball.name.replace("_linux_", "_image_").removesuffix(".gz"))
        with locked(ROOT / "build/booted"):
            if not image.exists():
                subprocess.run([ROOT / "tools/container_image.sh", self.tarball], check=True, stdout=subprocess.DEVNULL)
        return image


def newest(folder, pattern):
    return max(folder.glob(pattern), default=None)


def find_old(folder, release):
    """The package of OLD_COMMIT belongs to one Debian release."""
    return newest(folder, f"trireme_*+deb{RELEASES[release]}_amd64.deb")


def needed_by(*packages):
    """The names of Debian's packages that these files depend on or recommend; of alternatives the first."""
    names = set()
    for package in packages:
        for field in ("Depends", "Recommends"):
            value = subprocess.run(["dpkg-deb", "--field", package, field], check=True, capture_output=True, text=True).stdout
            names.update(each.split()[0] for each in value.split(",") if each.strip())
    return sorted(names - {"trireme"})


def has_old_commit():
    return subprocess.run(["git", "-C", ROOT, "cat-file", "-e", OLD_COMMIT], capture_output=True, check=False).returncode == 0


@contextlib.contextmanager
def locked(folder):
    """The tests of both Debians run at the same time, and build into the same folders."""
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def old_package(folder, release, program=None):
    """The package of OLD_COMMIT, made by that commit's own script and kept in `folder`. Without `program` that is a whole build."""
    with locked(folder):
        if not find_old(folder, release):
            package_commit(OLD_COMMIT, folder, release, program)
    return find_old(folder, release)


def old_tarball(folder):
    """The same for the tarball of TARBALL_COMMIT. One that is built on Debian 12 also runs on 13."""
    with locked(folder):
        if not Packages.find(folder):
            package_commit(TARBALL_COMMIT, folder, "bookworm")
    return Packages.find(folder).tarball


def package_commit(commit, folder, release, program=None):
    clone = folder / "clone"
    shutil.rmtree(clone, ignore_errors=True)
    subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
    subprocess.run(["git", "-C", clone, "checkout", "--quiet", "--detach", commit], check=True)
    if release != release_name():
        # The old scripts would make a Debian that lacks this machine's apt settings.
        subprocess.run([ROOT / "tools/in_debian.sh", release, clone / f"build/roots/{release}-amd64", "true"], check=True)
    arguments = ["--program", program] if program else ["--release", release]
    subprocess.run([clone / "tools/package.sh", *arguments, "--output", folder], check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["rm", "-rf", "--one-file-system", clone], check=True)


def tar_of(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def sha256(content):
    return hashlib.sha256(content).hexdigest()


@dataclasses.dataclass
class Image:
    config: bytes
    layers: list[bytes]

    def with_file(self, name, content):
        """This image with one more layer."""
        layer = tar_of({name: content})
        config = json.loads(self.config)
        config["rootfs"]["diff_ids"].append(f"sha256:{sha256(layer)}")
        config.pop("history", None)
        return Image(json.dumps(config).encode(), [*self.layers, layer])


def read_images(images, folder):
    """The images of tools/images/build.sh that the scenarios use, by their short names."""
    sources = {"pause": "pause:3.10", "busybox": "library/busybox:latest", "redis": "dockerfile/redis:latest",
               "nginx": "library/nginx:latest"}
    result = {}
    registry = Registry(images, folder / "registry", 0)
    try:
        for name, source in sources.items():
            file = folder / f"{name}.tar"
            subprocess.run(["skopeo", "copy", "--quiet", "--src-tls-verify=false", f"docker://127.0.0.1:{registry.port}/{source}",
                            f"docker-archive:{file}"], check=True)
            with tarfile.open(file) as tar:
                manifest = json.load(tar.extractfile("manifest.json"))[0]
                config, *layers = (tar.extractfile(part).read() for part in (manifest["Config"], *manifest["Layers"]))
            result[name] = Image(config, layers)
    finally:
        registry.stop()
    return result


def archive_of(images):
    """What `docker save | gzip` writes for a dictionary of full names and images."""
    files, manifest = {}, []
    for name, image in images.items():
        config = f"{sha256(image.config)}.json"
        layers = {f"{sha256(layer)}.tar": layer for layer in image.layers}
        files |= {config: image.config, **layers}
        manifest.append({"Config": config, "RepoTags": [name], "Layers": list(layers)})
    return gzip.compress(tar_of({**files, "manifest.json": json.dumps(manifest).encode()}), 1)
