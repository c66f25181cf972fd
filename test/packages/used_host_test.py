#!/usr/bin/env python3
"""tools/install_deps.sh on hosts that have other vendors' packages. The real apt and dpkg work on a private root."""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools/install_deps.sh"
# The script sees only these programs of this machine, and its own /usr/sbin and /usr/include.
TOOLS = "apt-get apt-cache bash cat chmod diff dirname dpkg dpkg-deb dpkg-query dpkg-split env grep id mktemp rm sed sh tail tar tr xargs echo"
ISOLATED = 'mount --bind "$0/sbin" /usr/sbin; mount --bind "$0/include" /usr/include; PATH=$0/bin exec "$@"'
CONTAINERD_IO = dict.fromkeys(("Provides", "Conflicts", "Replaces"), "containerd, runc")


def control(name, **fields):
    fields = {"Package": name, "Version": "1", "Architecture": "all", "Maintainer": "Debian", "Description": "test", **fields}
    return "".join(f"{key}: {value}\n" for key, value in fields.items())


class UsedHost(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("bin sbin include repo etc/apt/apt.conf.d etc/apt/preferences.d var/lib/dpkg/info var/lib/dpkg/updates "
                       "var/lib/apt/lists/partial var/cache/apt/archives/partial var/log/apt").split():
            (self.root / folder).mkdir(parents=True)
        for tool in TOOLS.split():
            (self.root / "bin" / tool).symlink_to(shutil.which(tool))
        for name in ("ldconfig", "start-stop-daemon"):  # dpkg insists on these.
            self.program(f"sbin/{name}")
        self.program("bin/systemctl", f'[ "$1" != disable ] || echo "$2" >>{self.root}/disabled')
        (self.root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{self.root}/repo ./\n")
        (self.root / "apt.conf").write_text(f'Dir "{self.root}/"; Dir::State::status "{self.root}/var/lib/dpkg/status"; APT::Sandbox::User root;\n'
                                            f'DPkg::Options {{ "--root={self.root}"; "--log=/dev/null"; "--force-unsafe-io"; }};\n')
        self.environment = {**os.environ, "APT_CONFIG": f"{self.root}/apt.conf", "DPKG_ADMINDIR": f"{self.root}/var/lib/dpkg"}
        # The host has every package that the script names, until a test offers it instead.
        self.installed = {name: {} for name in re.findall(r"[a-z][a-z0-9+.-]+", SCRIPT.read_text())}
        self.offer("tzdata")

    def program(self, path, text=""):
        (self.root / path).write_text(f"#!/bin/sh\n{text}\n")
        (self.root / path).chmod(0o755)

    def offer(self, name, **fields):
        self.installed.pop(name, None)
        source, package = self.root / f"source/{name}/DEBIAN", self.root / f"repo/{name}.deb"
        source.mkdir(parents=True)
        source.chmod(0o755)
        (source / "control").write_text(control(name, **fields))
        subprocess.run(["dpkg-deb", "-Znone", "--build", source.parent, package], check=True, capture_output=True)
        with open(self.root / "repo/Packages", "a") as index:
            print(control(name, **fields, Filename=f"./{name}.deb", Size=package.stat().st_size,
                          SHA256=hashlib.sha256(package.read_bytes()).hexdigest()), file=index)

    def packages(self):
        return set(subprocess.check_output(["dpkg-query", "-Wf", "${Package} ${Version} ${db:Status-Status}\n"], env=self.environment, text=True).splitlines())

    def install(self, *groups, changes=("tzdata",), code=0):
        (self.root / "var/lib/dpkg/status").write_text("\n".join(control(name, **each, Status="install ok installed") for name, each in self.installed.items()))
        for name in self.installed:
            (self.root / f"var/lib/dpkg/info/{name}.list").touch()
        before = self.packages()
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", ISOLATED, self.root, SCRIPT, "run", *groups], env=self.environment,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual((done.returncode, {line.split()[0] for line in before ^ self.packages()}), (code, set(changes)), done.stdout)
        return done.stdout

    def test_dockers_packages_stay(self):
        self.offer("runc")
        self.offer("containerd", Depends="runc")
        self.offer("docker.io", Depends="containerd")
        self.installed |= {"containerd.io": CONTAINERD_IO, "docker-ce": {"Depends": "containerd.io", "Conflicts": "docker.io"}}
        self.assertIn("Leaving out docker.io: it would remove docker-ce", self.install("test"))

    def test_programs_without_a_package_are_used(self):
        for package, program in {"runc": "runc", "containerd": "containerd", "etcd-server": "etcd", "nginx-light": "nginx", "npm": "npm"}.items():
            self.offer(package)
            self.program(f"bin/{program}")
        self.install("build", "main")
        self.assertFalse((self.root / "disabled").exists())

    def test_a_vendors_package_is_not_replaced_by_debians_of_that_name(self):
        self.offer("nginx", Version="2")
        self.offer("libnginx-mod-stream", Depends="nginx (= 2)")
        self.installed["nginx"] = {"Maintainer": "Vendor"}
        self.assertIn("it would replace nginx", self.install("main"))

    def test_a_library_follows_its_headers_and_is_named(self):
        self.offer("libssl3", Version="2")
        self.offer("libssl-dev", Depends="libssl3 (= 2)")
        self.installed["libssl3"] = {}
        self.assertIn("They needed updates of: libssl3", self.install("build", changes=("tzdata", "libssl-dev", "libssl3")))

    def test_the_hosts_boost_is_used(self):
        self.offer("libboost1.83-dev", Conflicts="libboost1.81-dev")
        (self.root / "include/boost").mkdir()
        (self.root / "include/boost/beast.hpp").touch()
        self.assertNotIn("boost", self.install("build"))

    def test_a_conflict_of_a_required_package_changes_nothing(self):
        self.offer("runc")
        self.installed["other-runtime"] = {"Conflicts": "runc"}
        self.assertIn("Leaving out runc: it would remove other-runtime", self.install(changes=(), code=1))

    def test_a_distribution_may_lack_kubectl(self):
        del self.installed["kubernetes-client"]
        self.install()

    def test_an_old_cmake_changes_nothing(self):
        self.program("bin/cmake", "echo cmake version 3.22.1")
        self.assertIn("needs CMake 3.25", self.install("build", changes=(), code=1))

    def test_only_new_services_are_disabled(self):
        self.offer("etcd-server")
        self.install("main", changes=("tzdata", "etcd-server"))
        self.assertEqual((self.root / "disabled").read_text(), "etcd\n")


if __name__ == "__main__":
    if not shutil.which("apt-get") or subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        print("skipped: needs apt, and root to make namespaces")
        sys.exit(77)
    unittest.main()
