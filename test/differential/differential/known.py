"""known.yaml: differences that are meant, and cases that need what is not there yet."""

import re

import yaml

from . import normal


def listed(value):
    return value if isinstance(value, list) else [value]


class Known:
    """Says whether a difference is known, and afterwards which entries matched nothing."""

    def __init__(self, path, emulated=False):
        table = yaml.safe_load(path.read_text(encoding="utf-8"))
        if emulated:
            table["same"] = table["emulated"]["same"] + table["same"]
            table["meant"] += table["emulated"]["meant"]
        self.pending = table["pending"] or {}
        self._entries = [(at, re.compile(".*".join(map(re.escape, at.split("*"))), re.DOTALL), texts or [""])
                         for reason in table["meant"] for at, *texts in map(listed, reason["at"])]
        self._keep_empties = table["empty"]["except"]
        self._used = set()
        self._same = normal.learn([(entry["text"], entry["is"]) for entry in table["same"] or []])

    def has(self, difference, requests=""):
        """`requests`: the text of the smallest ones that show the difference, once they are known."""
        description = f"{difference.situation} {difference.where}: {normal.show(difference.upstream)} / {normal.show(difference.ours)}"
        for at, pattern, texts in self._entries:
            if any(text in requests for text in texts) and pattern.search(description):
                self._used.add(at)
                return True
        return False

    def empty_is_absent(self, resource):
        return resource not in self._keep_empties

    def unused(self):
        return [at for at, _, _ in self._entries if at not in self._used] + [text for text in self._same if text not in normal.USED]
