#!/usr/bin/env python3
"""The libraries in the program: their versions for `trireme version -o json`, and a release's bill of materials.

    libraries.py header COMPILER FILE             writes the versions as C++; without dpkg the list is empty
    libraries.py licences COMPILER FOLDER         copies their copyright files, as SOURCE_VERSION
    libraries.py sbom COMPILER BUILD VERSION TIME prints CycloneDX for the portable program, whose `version -o json` is on stdin

The last fails if the program has a library that the table lacks, or a licence outside ALLOWED.
"""

import datetime
import json
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import urllib.parse
from collections.abc import Iterable
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Under these the program may be passed on as Apache 2.0, with their notices. GCC's exception exists for that purpose.
GCC = "GPL-3.0-or-later WITH GCC-exception-3.1"
ALLOWED = {"0BSD", "Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "BSL-1.0", "ISC", "MIT", "Zlib", "blessing", GCC}
# Linked dynamically. The few start-up routines in the program may be linked without conditions.
SYSTEM_LIBRARY = "glibc"


class Library(NamedTuple):
    file: str  # One of its Debian package: below /usr/include, or an archive of the compiler.
    licence: str  # Of the code that is linked, read from the package's copyright file.
    cpe: str = ""  # Vendor and product in the National Vulnerability Database.


LIBRARIES = {
    "abseil": Library("absl/base/config.h", "Apache-2.0"),
    "boost": Library("boost/version.hpp", "BSL-1.0", "boost:boost"),
    "c-ares": Library("ares.h", "MIT", "c-ares:c-ares"),
    "date": Library("date/tz.h", "MIT"),
    "fmt": Library("fmt/format.h", "MIT", "fmt:fmt"),
    "grpc": Library("grpc/grpc.h", "Apache-2.0 AND BSD-3-Clause AND BSD-2-Clause", "grpc:grpc"),
    "jemalloc": Library("libjemalloc_pic.a", "BSD-2-Clause"),
    "libarchive": Library("archive.h", "BSD-2-Clause", "libarchive:libarchive"),
    "libsodium": Library("sodium.h", "ISC"),
    "libstdc++": Library("libstdc++.a", GCC),
    "nghttp2": Library("nghttp2/nghttp2.h", "MIT", "nghttp2:nghttp2"),
    "openssl": Library("openssl/ssl.h", "Apache-2.0", "openssl:openssl"),
    "protobuf": Library("google/protobuf/message_lite.h", "BSD-3-Clause", "google:protobuf"),
    "re2": Library("re2/re2.h", "BSD-3-Clause"),
    "simdjson": Library("simdjson.h", "Apache-2.0"),
    "sqlite": Library("sqlite3.h", "blessing", "sqlite:sqlite"),
    "tomlplusplus": Library("toml++/toml.h", "MIT"),
    "xz": Library("lzma.h", "0BSD", "tukaani:xz"),  # liblzma was in the public domain before 5.6.
    "yaml-cpp": Library("yaml-cpp/yaml.h", "MIT", "yaml-cpp_project:yaml-cpp"),
    "zlib": Library("zlib.h", "Zlib", "zlib:zlib"),
    "zstd": Library("zstd.h", "BSD-3-Clause", "facebook:zstandard"),
}


class Source(NamedTuple):
    """A Debian source package, or a GCC that was installed in another way."""

    name: str
    version: str
    package: str = ""  # One of its binary packages.
    is_debians: bool = True


def output_of(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def sources_of(files: Iterable[str]) -> dict[str, Source]:
    """By file. A file that no package has installed is left out."""
    real = {file: str(pathlib.Path(file).resolve()) for file in files}
    lines = (line.partition(": ") for line in output_of("dpkg-query", "--search", *real.values()).splitlines())
    owners = {path: packages.split(", ")[0] for packages, _, path in lines}
    if not owners:
        return {}
    listing = output_of("dpkg-query", "--show", "--showformat=${binary:Package} ${source:Package} ${source:Version}\n", *owners.values())
    sources = {package: Source(name, version, package.partition(":")[0]) for package, name, version in map(str.split, listing.splitlines())}
    return {file: sources[owners[path]] for file, path in real.items() if owners.get(path) in sources}


def linked(compiler: str) -> dict[str, Library]:
    """Only the program for amd64 has jemalloc (cmake/TriremeAllocator.cmake)."""
    is_amd64 = output_of(compiler, "-dumpmachine").startswith("x86_64")
    return {name: each for name, each in LIBRARIES.items() if is_amd64 or name != "jemalloc"}


def installed(compiler: str) -> dict[str, Source]:
    if not shutil.which("dpkg-query"):
        return {}
    files = {name: output_of(compiler, f"-print-file-name={each.file}").strip() if each.file.endswith(".a") else f"/usr/include/{each.file}"
             for name, each in linked(compiler).items()}
    sources = sources_of(files.values())
    runtime = files["libstdc++"]
    if runtime not in sources and (version := output_of(compiler, "-dumpfullversion").strip()):
        # Every GCC has the same licence, so the copyright file of Debian's serves.
        sources[runtime] = Source("gcc", version, "libstdc++6", is_debians=False)
    return {name: sources[file] for name, file in files.items() if file in sources}


def write_header(compiler: str, file: pathlib.Path) -> None:
    text = "".join(f'{{"{name}", "{source.version}"}},\n' for name, source in installed(compiler).items())
    if not file.exists() or file.read_text() != text:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)


def copy_licences(compiler: str, folder: pathlib.Path) -> None:
    system = sources_of([output_of(compiler, "-print-file-name=libc_nonshared.a").strip()])
    for source in (*installed(compiler).values(), *system.values()):
        shutil.copyfile(f"/usr/share/doc/{source.package}/copyright", folder / f"{source.name}_{source.version.replace(':', '%')}")


def library_component(name: str, source: Source, distribution: str) -> dict[str, Any]:
    library = LIBRARIES[name]
    purl = f"pkg:deb/{distribution.partition('-')[0]}/{source.name}@{urllib.parse.quote(source.version)}?arch=source&distro={distribution}"
    if not source.is_debians:
        purl = f"pkg:generic/{source.name}@{source.version}"
    component = {"type": "library", "name": name, "version": source.version, "purl": purl, "licenses": [{"expression": library.licence}]}
    if library.cpe and (release := re.match(r"(?:\d+:)?(\d+(?:\.\d+)*)", source.version)):
        component["cpe"] = f"cpe:2.3:a:{library.cpe}:{release[1]}:*:*:*:*:*:*:*"
    return component


def console_components(notices: str, lock: dict[str, Any]) -> list[dict[str, Any]]:
    """The npm packages that the bundle's notices name."""
    bundled = set(notices.splitlines())
    packages = ((path.rpartition("node_modules/")[2], each) for path, each in lock["packages"].items() if path)
    return [{"type": "library", "name": name, "version": each["version"], "purl": f"pkg:npm/{urllib.parse.quote(name)}@{each['version']}",
             "licenses": [{"expression": each.get("license", "unknown")}]} for name, each in packages if f"{name} {each['version']}" in bundled]


def refused_licences(components: list[dict[str, Any]]) -> list[str]:
    expressions = ((each["name"], each["licenses"][0]["expression"]) for each in components)
    return [f"{name} is under {text}, which is not on the list of licences" for name, text in expressions if not set(text.split(" AND ")) <= ALLOWED]


def undeclared(linker_map: str, declared: Iterable[Source]) -> list[str]:
    """The linker's map names each archive that it took code from."""
    archives = sorted(set(re.findall(r" (/(?:usr/(?:lib|\w+-linux-gnu)|lib)/[^ (]+\.a)\(", linker_map)))
    sources = sources_of(archives)
    known = {SYSTEM_LIBRARY, *(source.name for source in declared)}
    # A cross compiler's own archives come from source packages of their own.
    return [f"the program has code of {archive}, which is not in the table of libraries" for archive in archives
            if archive not in sources or not (sources[archive].name in known or sources[archive].name.startswith("cross-toolchain"))]


def print_sbom(compiler: str, build: pathlib.Path, version: str, seconds: int) -> list[str]:
    """Returns the problems."""
    sources = installed(compiler)
    system = platform.freedesktop_os_release()
    components = [library_component(name, source, f"{system['ID']}-{system.get('VERSION_ID', 'sid')}") for name, source in sources.items()]
    components += console_components((build / "src/console/bundle.licences").read_text(), json.loads((ROOT / "console/package-lock.json").read_text()))
    problems = refused_licences(components) + undeclared((build / "portable/trireme.map").read_text(), sources.values())
    problems += [f"no Debian package has installed {name}" for name in linked(compiler) if name not in sources]
    if json.load(sys.stdin).get("libraries") != {name: source.version for name, source in sources.items()}:
        problems.append("the program was built with other versions of the libraries than are installed: build it again")
    program = {"type": "application", "name": "trireme", "version": version, "licenses": [{"expression": "Apache-2.0"}]}
    made = datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    print(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"timestamp": made, "component": program},
                      "components": components}, indent=2))
    return problems


def main(arguments: list[str]) -> str:
    """Returns the error."""
    if len(arguments) == 3 and arguments[0] == "header":
        write_header(arguments[1], pathlib.Path(arguments[2]))
        return ""
    if len(arguments) == 3 and arguments[0] == "licences":
        copy_licences(arguments[1], pathlib.Path(arguments[2]))
        return ""
    if len(arguments) == 5 and arguments[0] == "sbom":
        problems = print_sbom(arguments[1], pathlib.Path(arguments[2]), arguments[3], int(arguments[4]))
        return "\n".join(f"tools/libraries.py: {each}" for each in problems)
    return str(__doc__)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) or None)
