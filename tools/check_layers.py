#!/usr/bin/env python3
"""Checks the shape of the house: which folder includes which, how large files are, and what may stand in them.

The include rules are the right-hand column of ARCHITECTURE.md. Run by ./check all; prints every violation as
file:line: message and exits 1 when there is one.
"""

import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
MAX_LINES = 1000

# module -> modules it may include (base and the module itself always)
LAYERS = {
    "base": set(),
    "linux": set(),
    "net": set(),
    "api": set(),
    "cel": {"api"},
    "store": {"linux", "net"},
    "client": {"api", "net"},
    "health": {"client", "linux", "api"},
    "apiserver": {"api", "cel", "store", "net", "client"},
    "controllers": {"cel", "client", "api", "net"},
    "scheduler": {"cel", "client", "net", "api"},
    "kubelet": {"dns", "client", "linux", "net", "api"},
    "proxy": {"client", "linux", "net", "api"},
    "overlay": {"client", "linux", "api", "net", "store"},
    "policy": {"client", "linux", "api"},
    "dns": {"client", "net", "api"},
    "ingress": {"client", "linux", "net", "api"},
    "addons": {"client", "linux", "net", "api"},
    "kubecfg": {"client", "api", "net"},
    "process": {"client", "linux", "net", "api"},
    "config": {"process", "linux", "net", "api"},
    "host": {"config", "linux", "api"},
    "pki": {"config", "process", "client", "linux", "net", "api"},
    "join": {"config", "process", "client", "linux", "net", "api"},
    "backup": {"config", "store", "linux", "api"},
    "explain": {"ingress", "client", "linux", "net", "api"},
    "history": {"backup", "apiserver", "store", "client", "api"},
    "console": {"health", "explain", "history", "apiserver", "store", "client", "net", "api"},
    "controlplane": {"health", "console", "config", "process", "pki", "join", "backup", "apiserver", "controllers", "scheduler", "store", "client", "linux", "net", "api"},
    "node": {"config", "pki", "join", "kubelet", "proxy", "policy", "overlay", "dns", "ingress", "client", "linux", "net", "api"},
    "settings": {"simulator", "controlplane", "node", "backup", "join", "pki", "config", "process", "controllers", "kubelet", "proxy", "overlay", "dns", "ingress",
                 "store", "linux", "api"},
    "recovery": {"settings", "controlplane", "history", "config", "pki", "process", "join", "backup", "apiserver", "store", "client", "linux", "net", "api"},
    "upgrade": {"health", "settings", "setup", "diagnosis", "recovery", "controlplane", "backup", "config", "process", "apiserver", "client", "linux", "net", "api"},
    "machine": {"simulator", "upgrade", "health", "settings", "recovery", "controlplane", "node", "config", "pki", "process", "join", "addons", "ingress", "proxy", "policy", "client", "linux", "net", "api"},
    "diagnosis": {"explain", "health", "settings", "node", "backup", "join", "config", "pki", "process", "kubelet", "client", "linux", "net", "api"},
    "setup": {"settings", "diagnosis", "node", "kubelet", "addons", "ingress", "config", "process", "client", "linux", "api"},
    "takeover": {"machine", "setup", "settings", "recovery", "controlplane", "node", "kubelet", "addons", "backup", "join", "pki", "config", "process", "apiserver",
                 "store", "client", "linux", "net", "api"},
    "cluster": {"settings", "node", "join", "config", "process", "kubelet", "overlay", "dns", "client", "linux", "net", "api"},
    "simulator": {"api", "net", "store", "client", "apiserver", "controllers", "scheduler"},
}
ANYTHING = {"cmd", "operations"}
# module -> its folders in order. A folder may include itself, the folders before it, and the module's SHARED_HEADERS.
FOLDERS = {
    "apiserver": ("watch encryption webhook authn authz strategy extensions printers admission audit http fairness streaming aggregation "
                  "discovery registry server legacy").split(),
    "kubelet": "support cri spec node logs images probes plugins volumes csi resources pods static eviction config server".split(),
}
SHARED_HEADERS = {
    "apiserver": {"api_server.h"},
    "kubelet": {"options.h", "metrics.h", "network_hooks.h"},
}

# Libraries whose headers cost seconds to compile: sources only.
HEAVY = re.compile(r'#include [<"](archive|boost/|grpc|simdjson|yaml-cpp|nghttp2|sqlite3|openssl|google/protobuf|date/)')
INCLUDE = re.compile(r'\s*#include "([^"/]+)/([^"/]+)')
SOURCE_ENDINGS = {".h", ".cc", ".py", ".sh", ".cmake"}


def tracked_files():
    if shutil.which("git") and (ROOT / ".git").exists():
        listing = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=ROOT, capture_output=True, text=True, check=False)
        if listing.returncode == 0:
            return [ROOT / line for line in listing.stdout.splitlines() if (ROOT / line).is_file()]
    # Sources from an archive, or a clone that git refuses because it is another user's.
    folders = (each for each in ROOT.iterdir() if each.is_dir() and each.name not in ("build", ".cache", ".git", "console"))
    return [path for folder in folders for path in folder.rglob("*") if path.is_file() and "__pycache__" not in path.parts]


def may_include(module, folder, target):
    """Whether a file in `folder` may include `target`, a folder or a header at the top of the same module."""
    order = FOLDERS[module]
    return target in SHARED_HEADERS[module] or (folder in order and target in order[: order.index(folder) + 1])


def check_includes(path, lines, complain):
    parts = path.relative_to(ROOT).parts
    if parts[0] != "src" or path.suffix not in {".h", ".cc"}:
        return
    module = parts[1]
    is_test = path.name.endswith("_test.cc") or "testing" in parts
    for number, line in enumerate(lines, 1):
        if path.suffix == ".h" and HEAVY.match(line):
            complain(path, number, "a heavy library's header belongs in a source file")
        found = INCLUDE.match(line)
        if not found or module in ANYTHING:
            continue
        target, inner = found.groups()
        if target == module and module in FOLDERS and len(parts) > 3 and not is_test and not may_include(module, parts[2], inner):
            complain(path, number, f"{module}/{parts[2]} may not include {module}/{inner}")
        if target == "support":
            if not is_test:
                complain(path, number, "test support included outside a test")
            continue
        known = target in LAYERS or target in ANYTHING
        # A test may build on the real API server and its store: never on a fake of them.
        if is_test and target in {"store", "apiserver", "controlplane", "net"}:
            continue
        if known and target not in {module, "base", "host"} and target not in LAYERS.get(module, set()):
            complain(path, number, f"{module} may not include {target}")


def main():
    problems = []

    def complain(path, number, message):
        problems.append(f"{path.relative_to(ROOT)}:{number}: {message}")

    for path in tracked_files():
        if path.suffix not in SOURCE_ENDINGS and path.name not in {"run", "check"}:
            continue
        lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
        if len(lines) > MAX_LINES:
            complain(path, len(lines), f"{len(lines)} lines; the limit is {MAX_LINES}: split it by behaviour")
        check_includes(path, lines, complain)

    for problem in problems:
        print(problem)
    print(f"layers and sizes: {len(problems)} problem(s)")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
