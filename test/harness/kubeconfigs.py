"""Kubeconfigs that work only inside the harness's namespaces. Outside them, a machine's address may be a stranger's.

Such a kubeconfig names its CA by a path that exists only there, so a client elsewhere fails before it sends a packet.
"""

import base64
import hashlib
import pathlib
import re
import tempfile

from .machines import Machine

INSIDE = "only-inside-the-harness"
CA_DATA = re.compile(r'(certificate-authority)-data("?: "?)([\w+/=]+)')


def prepare(folder: pathlib.Path) -> None:
    """`folder` holds the machines' folders. The link passes through the settings of a port that only the switch has."""
    for name in (INSIDE, "authorities/all"):
        (folder / name).mkdir(parents=True)
    (folder / INSIDE / "all").symlink_to(f"/proc/sys/net/ipv4/conf/port-1/../../../../../..{folder}/authorities/all")


def admit(machine: Machine) -> None:
    folder = machine.folder.parent
    machine.run("mount", "--bind", folder / "authorities", folder / INSIDE)


def publish(text: str, file: pathlib.Path) -> None:
    """Writes the kubeconfig `text` to `file`, in the folder of `prepare`. Clients may be reading it, so it is replaced in one step."""
    def save_ca(found: re.Match[str]) -> str:
        name = f"all/{hashlib.sha256(found[3].encode()).hexdigest()[:16]}.crt"
        if not (saved := file.parent / "authorities" / name).exists():
            saved.write_bytes(base64.b64decode(found[3]))
        return f"{found[1]}{found[2]}{file.parent / INSIDE / name}"

    with tempfile.NamedTemporaryFile("w", dir=file.parent, delete=False) as draft:
        draft.write(CA_DATA.sub(save_ca, text))
    pathlib.Path(draft.name).replace(file)
