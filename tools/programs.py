#!/usr/bin/env python3
"""Builds the programs that the full release ships, as packaging/programs/pins.toml declares them. Needs Go.

    programs.py amd64|arm64 FOLDER

FOLDER/trireme-programs has the programs, and their versions in the file `versions`. FOLDER/licences has their licences,
FOLDER/components.json their part of the bill of materials, and FOLDER/sources what the LGPL obliges us to offer with them.
A part is built again only after its pin, a library or this script has changed.
"""

import hashlib
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tomllib
from typing import Any

from libraries import ROOT, Source, sources_of
from program_licences import debian_notice, go_notices, refused

PINS = ROOT / "packaging/programs/pins.toml"
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
Pin = dict[str, Any]
Component = dict[str, Any]


class BuildError(Exception):
    """The message says which program cannot be built, and why."""


def run(*command: str | pathlib.Path, cwd: pathlib.Path, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, env={**os.environ, **(env or {})}, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BuildError(f"{' '.join(map(str, command[:3]))} failed in {cwd}:\n{(done.stdout + done.stderr)[-3000:]}")
    return done.stdout


class Part:
    """One table of the pins, built in a folder of its own."""

    def __init__(self, name: str, pin: Pin, arch: str, folder: pathlib.Path) -> None:
        self.name, self.pin, self.arch, self.folder = name, pin, arch, folder
        self.work = folder / "work"
        self.programs = folder / "trireme-programs"
        self.compiler = f"{MACHINES[arch]}-linux-gnu-gcc"
        self.version: str = pin.get("release", pin["version"]).removeprefix("v")
        self.archives = {library: run(self.compiler, f"-print-file-name=lib{library}.a", cwd=ROOT).strip() for library in pin.get("libraries", [])}
        sources = sources_of(self.archives.values())
        if absent := [library for library, archive in self.archives.items() if archive not in sources]:
            raise BuildError(f"{name} needs the static library {absent[0]}: run tools/install_deps.sh programs")
        self.libraries: list[Source] = sorted({source.name: source for source in sources.values()}.values())

    def recipe(self) -> str:
        files = [pathlib.Path(__file__), ROOT / "tools/older_glibc.c", *([PINS.parent / self.pin["main"]] if "main" in self.pin else [])]
        text = repr([self.pin, self.libraries, run("go", "env", "GOVERSION", cwd=ROOT), [file.read_text() for file in files]])
        return hashlib.sha256(text.encode()).hexdigest()

    def linker_flags(self) -> str:
        """The libraries are linked statically, and only what glibc 2.34 has is taken from the host."""
        for library, archive in self.archives.items():
            (self.work / f"lib{library}.a").symlink_to(archive)
        run(self.compiler, "-O2", "-fPIC", "-c", ROOT / "tools/older_glibc.c", cwd=self.work)
        run("ar", "rcs", "libolder.a", "older_glibc.o", cwd=self.work)
        return f"-L{self.work} -Wl,--gc-sections,-z,relro,-z,now"

    def build_go(self) -> None:
        module, version = self.pin["module"], self.pin["version"]
        variables = {"GOOS": "linux", "GOARCH": self.arch, "CGO_ENABLED": "0", "GOFLAGS": "-mod=mod -buildvcs=false", "GOWORK": "off"}
        run("go", "mod", "init", f"trireme/{self.name}", cwd=self.work, env=variables)
        if (found := json.loads(run("go", "mod", "download", "-json", f"{module}@{version}", cwd=self.work))["Sum"]) != self.pin["sum"]:
            raise BuildError(f"{module} {version} has the checksum {found}, not the pinned one")
        run("go", "mod", "edit", f"-require={module}@{version}", cwd=self.work, env=variables)
        packages = {command: f"{module}/{path}".removesuffix("/.") for command, path in self.pin.get("commands", {}).items()}
        if "main" in self.pin:
            shutil.copy(PINS.parent / self.pin["main"], self.work)
            packages[self.name] = "."
        major, minor, _ = self.version.split(".")
        flags = ["-s", "-w", *(f"-X {name}={value.format(version=self.version, major=major, minor=minor)}"
                               for name, value in self.pin.get("variables", {}).items())]
        if self.archives:
            # Go links each package alone first, which needs the libraries too.
            variables |= {"CGO_ENABLED": "1", "CC": self.compiler, "CGO_LDFLAGS": self.linker_flags(), "PKG_CONFIG": "true"}
            flags += ["-linkmode=external", f"-extldflags '{' '.join(self.archives.values())} -lolder -lm'"]
        for command, package in packages.items():
            tags = ",".join(["osusergo", "netgo", *self.pin.get("tags", []), *self.pin.get("more_tags", {}).get(command, [])])
            run("go", "build", "-trimpath", "-gcflags=all=-dwarf=false", f"-tags={tags}", f"-ldflags={' '.join(flags)}",
                "-o", self.programs / command, package, cwd=self.work, env=variables)

    def unpack_debian_source(self) -> pathlib.Path:
        fetched = self.folder / "sources" / self.name
        run(ROOT / "tools/fetch_source.sh", fetched, self.pin["suite"], self.name, cwd=self.work)
        original = fetched / f"{self.name}_{self.version}.orig.tar.gz"
        if not original.exists() or f"sha256:{hashlib.sha256(original.read_bytes()).hexdigest()}" != self.pin["sum"]:
            raise BuildError(f"Debian's {self.name} in {fetched} is not the pinned {self.version}")
        source = self.work / "source"
        run("dpkg-source", "--extract", *fetched.glob("*.dsc"), source, cwd=self.work)
        return source

    def build_go_from_debian(self) -> None:
        source = self.unpack_debian_source()
        variables = {"GOOS": "linux", "GOARCH": self.arch, "CGO_ENABLED": "0", "GOFLAGS": "-mod=readonly -buildvcs=false", "GOWORK": "off"}
        for command, path in self.pin["commands"].items():
            run("go", "build", "-trimpath", "-gcflags=all=-dwarf=false", f"-tags={','.join(self.pin['tags'])}", "-ldflags=-s -w",
                "-o", self.programs / command, f"./{path}", cwd=source, env=variables)

    def build_nginx(self) -> None:
        source = self.unpack_debian_source()
        compiler = self.compiler if platform.machine() == MACHINES[self.arch] else ROOT / "tools/emulating_compiler.sh"
        run("./configure", f"--with-cc={compiler}", *self.pin["options"], "--with-cc-opt=-O2 -fPIE -fstack-protector-strong -D_FORTIFY_SOURCE=2",
            "--with-ld-opt=-pie", cwd=source)
        # These go to make, because `nginx -V` prints the options of configure, and so would print this machine's paths.
        makefile = source / "objs/Makefile"
        makefile.write_text(makefile.read_text().replace(" -lz ", " -lz -lzstd -lolder -lm "))
        run("make", f"-j{os.cpu_count()}", "-f", makefile, "binary", f"LINK={self.compiler} -s {self.linker_flags()}", cwd=source)
        shutil.copy(source / "objs/nginx", self.programs)

    def describe(self) -> list[Component]:
        """Writes the licences, and the sources for a program that contains a library under the LGPL."""
        licences = self.folder / "licences"
        components = []
        if "module" in self.pin or "commands" in self.pin:
            components += go_notices(sorted(each for each in self.programs.rglob("*") if each.is_file()), self.work, licences)
        if "suite" in self.pin:
            revision = next((self.folder / "sources" / self.name).glob("*.dsc")).stem.partition("_")[2]
            components.append(debian_notice(Source(self.name, revision), self.work / "source/debian/copyright", licences))
        for library in self.libraries:
            components.append(debian_notice(library, pathlib.Path(f"/usr/share/doc/{library.package}/copyright"), licences))
            if "LGPL" in components[-1]["licenses"][0]["expression"]:
                run(ROOT / "tools/fetch_source.sh", self.folder / "sources" / library.name, "installed", f"{library.package}:{self.arch}", cwd=self.work)
        if "module" in self.pin and (self.folder / "sources").exists():
            run("go", "mod", "edit", f"-tool={self.pin['module']}", cwd=self.work)
            run("go", "mod", "tidy", cwd=self.work)
            run("go", "mod", "vendor", "-o", self.folder / "sources" / self.name / "vendor", cwd=self.work)
            shutil.copy(self.work / "go.mod", self.folder / "sources" / self.name)
        return components

    def check_host_needs(self) -> None:
        for program in (each for each in self.programs.rglob("*") if each.is_file()):
            listing = run("readelf", "--wide", "--dynamic", "--version-info", program, cwd=self.work)
            libraries = set(re.findall(r"Shared library: \[(?!libc\.|libm\.|libresolv\.|ld-linux)(.*)\]", listing))
            if needs := sorted(libraries | set(re.findall(r"GLIBC_(?:ABI\w+|2\.(?:3[5-9]|[4-9]\d))", listing))):
                raise BuildError(f"{program.name} needs more than glibc 2.34: {', '.join(needs)}")

    def build(self) -> list[Component]:
        record = self.folder / "record.json"
        recipe = self.recipe()
        if not record.exists() or json.loads(record.read_text())["recipe"] != recipe:
            print(f"Building {self.name} {self.version} for {self.arch}", file=sys.stderr)
            shutil.rmtree(self.folder, ignore_errors=True)
            for folder in (self.work, self.programs):
                folder.mkdir(parents=True)
            (self.build_go if "module" in self.pin else self.build_go_from_debian if "commands" in self.pin else self.build_nginx)()
            self.check_host_needs()
            record.write_text(json.dumps({"recipe": recipe, "components": self.describe()}))
        return list(json.loads(record.read_text())["components"])


def build_all(arch: str, output: pathlib.Path) -> None:
    if not shutil.which("go"):
        raise BuildError("the shipped programs are built with Go 1.27 or later, which is not on the PATH")
    parts = [Part(name, pin, arch, output / "parts" / name) for name, pin in tomllib.loads(PINS.read_text()).items()]
    components = {each["purl"]: each for part in parts for each in part.build()}
    if problems := refused(components.values()):
        raise BuildError("\n".join(problems))
    for name in ("trireme-programs", "licences", "sources"):
        shutil.rmtree(output / name, ignore_errors=True)
        for part in (each for each in parts if (each.folder / name).exists()):
            shutil.copytree(part.folder / name, output / name, dirs_exist_ok=True)
    (output / "trireme-programs/versions").write_text("".join(f"{part.name} {part.version}\n" for part in parts))
    (output / "components.json").write_text(json.dumps(list(components.values()), indent=2))


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in MACHINES:
        sys.exit(__doc__)
    try:
        build_all(sys.argv[1], pathlib.Path(sys.argv[2]).resolve())
    except BuildError as error:
        sys.exit(f"tools/programs.py: {error}")
