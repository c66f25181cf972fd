"""Reads the commands in the manual's fenced blocks, by section."""

import dataclasses
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
HERE_DOCUMENT = re.compile(r"<<'?(\w+)'?")

# The pages whose commands are run.
TESTED = ("README.md", "docs/joining.md", "docs/high-availability.md", "docs/backup.md", "docs/certificates.md")
BOOTED = "needs apt or systemd, so it belongs to the test on a booted machine"
# The snippets of those pages that no scenario runs, by page and first words, with the reason.
NOT_RUN = {
    ("README.md", "mkdir -p /opt/kubernetes/bin"): BOOTED,
    ("README.md", "/opt/kubernetes/bin/trireme install"): BOOTED,
    ("README.md", "sudo ./run "): "nodes/run.test runs ./run, and ./check is what runs the tests",
    ("docs/high-availability.md", "apt install etcd-server"): BOOTED,
    ("docs/high-availability.md", "systemctl disable --now etcd"): BOOTED,
    ("docs/high-availability.md", "systemctl disable --now trireme-node"): BOOTED,
    ("docs/high-availability.md", "systemctl enable --now trireme"): BOOTED,
    ("docs/high-availability.md", "clusters:"): "an excerpt of a kubeconfig, not a command",
    ("docs/joining.md", "trireme install join"): BOOTED,
}


@dataclasses.dataclass(frozen=True)
class Snippet:
    """One command of a `sh` block, or a whole block of another language."""

    page: str
    line: int
    section: str  # as a link names it: "docs/backup.md#snapshots"
    text: str

    def __str__(self):
        return f"{self.page}:{self.line}: {self.text.splitlines()[0]}"


def anchor(heading):
    """The anchor that GitHub gives a heading."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def _commands(lines):
    """Yields the line number and text of each command. Comment lines are dropped, and a here-document stays whole."""
    lines = iter(lines)
    for number, text in lines:
        if not text.strip() or text.startswith("#"):
            continue
        if found := HERE_DOCUMENT.search(text):
            while not text.endswith("\n" + found[1]):
                text += "\n" + next(lines)[1]
        while text.endswith("\\"):
            text += "\n" + next(lines)[1]
        yield number, text


class Page:
    def __init__(self, name):
        self.name = name
        self.snippets = []
        self._section = name
        lines = enumerate((ROOT / name).read_text(encoding="utf-8").splitlines(), 1)
        for _, line in lines:
            if line.lstrip().startswith("```"):
                self._read_block(line.strip()[3:], lines)
            elif heading := re.match(r"#+ (.*)", line):
                self._section = f"{name}#{anchor(heading[1])}"

    def _read_block(self, language, lines):
        block = []
        for number, line in lines:
            if line.strip() == "```":
                break
            block.append((number, line))
        found = _commands(block) if language == "sh" else [(block[0][0], "\n".join(line for _, line in block))]
        self.snippets += [Snippet(self.name, number, self._section, text) for number, text in found]


def excuse(snippet):
    """The key of NOT_RUN that lists the snippet, or None."""
    return next(((page, start) for page, start in NOT_RUN if page == snippet.page and snippet.text.startswith(start)), None)


def section(name):
    """The snippets to run below one heading, without those of its subsections."""
    return [snippet for snippet in Page(name.partition("#")[0]).snippets if snippet.section == name and not excuse(snippet)]
