"""known.yaml: the differences from upstream that are excused. docs/differential.md describes its entries."""

import re

import yaml

from . import normal
from .case import METHODS, OUTCOMES
from .patterns import ANYTHING, expression, fits_request, fits_value

CASE_STEP = re.compile(r"([\w-]+)\.case:\d+: (.*)", re.DOTALL)
METHOD_NAMES = rf"(?:{'|'.join(METHODS)})"
REQUEST = re.compile(rf"{METHOD_NAMES} /.*")
NAMED_REQUEST = re.compile(rf"({METHOD_NAMES}|\{{\{{{METHOD_NAMES}(\|{METHOD_NAMES})+\}}\}}) /\S*( .+)?")
NAMED_CODE = re.compile(r"(\d{3}|\{\{\d{3}(\|\d{3})+\}\}) .+", re.DOTALL)
EVIDENCE = ("case", "expression", "example")
# No answer or place is like these, so a pattern that accepts one of them names nothing.
NONSENSE = ("¿nonsense?", ["¿nonsense?"], {"¿": "nonsense?"})


class TableError(Exception):
    """An entry of the table is malformed or too broad."""


def minor_of(release):
    return int(release.split(".")[1])


def listed(value):
    return value if isinstance(value, list) else [value]


class Excuse:
    """What entries and rewritings have in common: a run that must need them."""

    def __init__(self, title, fields, required, optional=()):
        self.title = title
        if missing := [key for key in required if key not in fields]:
            self.refuse(f"it lacks `{missing[0]}`")
        if unknown := fields.keys() - {*required, *optional, *EVIDENCE, "since", "until"}:
            self.refuse(f"`{min(unknown)}` is not a key of an entry")
        if sum(bool(fields.get(key)) for key in EVIDENCE) != 1:
            self.refuse("it needs exactly one of `case`, `expression` and `example`, to show that it is needed")
        self.cases = [name if "/" in name else f"cases/{name}" for name in listed(fields.get("case", []))]
        self.expressions = listed(fields.get("expression", []))
        self.example = fields.get("example", "")
        self._releases = range(minor_of(fields.get("since", "1.0")), minor_of(fields.get("until", "1.999")) + 1)

    def applies_to(self, release):
        return minor_of(release) in self._releases

    def refuse(self, reason):
        raise TableError(f"{self.title}: {reason} (see docs/differential.md)")

    def needs(self):
        """The parts of a run that must each meet it."""
        return self.cases or (["expressions"] if self.expressions else ["examples"])


class Rewriting(Excuse):
    """Two wordings of one message."""

    def __init__(self, fields):
        super().__init__(f"the rewriting of {fields.get('text')}", fields, ("text", "is", "why"))
        self.text = fields["text"]
        self.replacement = fields["is"]

    def is_used(self, _):
        return self.text in normal.USED


class Entry(Excuse):
    """One difference: its request, its place and both answers."""

    def __init__(self, fields):
        subject = "expression" if "expression" in fields else "request"
        title = f"the entry for {fields.get(subject)} at {fields.get('at')} ({fields.get('trireme')})"
        super().__init__(title, fields, (subject, "at", "upstream", "trireme"), ("with",))
        self.requests = listed(fields.get("request", []))
        self.conditions = [expression(each) for each in listed(fields.get("with", []))]
        self.place = expression(fields["at"])
        self.upstream = fields["upstream"]
        self.ours = fields["trireme"]
        self.copy_of = self.ours.get("copy of") if isinstance(self.ours, dict) else None
        self.met = set()
        self._check_request()
        self._check_answers(fields["at"])

    def _check_request(self):
        for request in self.requests:
            is_command = self.cases and re.match(r"[a-z0-9]+ [^*]", request)
            if not is_command and not NAMED_REQUEST.fullmatch(request):
                self.refuse("`request` must name a method and a path, or a command of its `case`")

    def _check_answers(self, place):
        if self.place.fullmatch(NONSENSE[0]):
            self.refuse("`at` must name a place")
        if place not in OUTCOMES and any(self.place.fullmatch(each) for each in OUTCOMES):
            self.refuse(f"`at` must spell out {' or '.join(f'`{each}`' for each in OUTCOMES)} to match it")
        answers = (self.upstream, self.ours)
        if place == "status" and not all(isinstance(each, str) and NAMED_CODE.fullmatch(each) for each in answers):
            self.refuse("both answers must begin with their status code")
        if place == "exit code" and not all(isinstance(each, int) for each in answers):
            self.refuse("both answers must be exit codes")
        if ANYTHING in answers or any(fits_value(each, nonsense) for each in answers for nonsense in NONSENSE):
            self.refuse("an answer accepts anything; write what the server says")

    def is_used(self, part):
        return bool(self.met) if not self.cases else part.partition("/")[2] in self.met

    def excuses(self, difference, case, line, text):
        """`line` is the request whose answers differ, `text` all requests that led to them, with their bodies."""
        if not self.place.fullmatch(difference.where):
            return False
        if self.expressions:
            is_about = difference.situation in self.expressions
        elif REQUEST.fullmatch(line):
            is_about = any(fits_request(each, line) for each in self.requests)
        else:
            is_about = any(expression(each).fullmatch(line) for each in self.requests)
        return (is_about and (not self.cases or any(each.endswith(f"/{case}") for each in self.cases))
                and all(each.search(text) for each in self.conditions)
                and fits_value(self.upstream, difference.upstream, text) and self._fits_ours(difference, text))

    def _fits_ours(self, difference, text):
        if not self.copy_of:
            return fits_value(self.ours, difference.ours, text)
        original = getattr(difference, "whole", None)
        for key in (*self.copy_of.split("."), difference.where.rpartition(".")[2]):
            original = original.get(key) if isinstance(original, dict) else None
        return original is not None and original == difference.ours


def read(path, release):
    """A file's table, with its rewritings and its entries for that release."""
    table = yaml.load(path.read_text(encoding="utf-8"), yaml.CSafeLoader)
    try:
        for reason in table["meant"]:
            if reason.keys() != {"why", "entries"}:
                raise TableError(f"{reason.get('why')}: a reason has `why` and `entries`")
        rewritings = [Rewriting(each) for each in table["same"]]
        entries = [Entry(each) for reason in table["meant"] for each in reason["entries"]]
        return table, *([each for each in excuses if each.applies_to(release)] for excuses in (rewritings, entries))
    except TableError as error:
        raise TableError(f"{path.name}: {error}") from None


class Known:
    """Says whether a difference is excused, and afterwards which excuses a run should have needed and did not."""

    def __init__(self, path, release="1.34"):
        """`release`: upstream's. For one before 1.34 the file beside `path` adds the differences from an older release."""
        table, rewritings, entries = read(path, release)
        self._required = rewritings + entries
        if minor_of(release) < 34:
            _, more_rewritings, more_entries = read(path.with_stem(f"{path.stem}-emulated"), release)
            self._required = more_rewritings + more_entries  # The older release need not show the other differences.
            rewritings, entries = more_rewritings + rewritings, more_entries + entries
        self._entries = entries
        self._keep_empties = table["empty"]["except"]
        normal.learn([(each.text, each.replacement) for each in rewritings])

    def _matching(self, difference, requests):
        """The case of a difference, and the entries that excuse it."""
        step = CASE_STEP.fullmatch(difference.situation)
        case, line = step.groups() if step else ("", "")
        if not step:
            line = next((each for each in reversed(requests.splitlines()) if REQUEST.fullmatch(each)), "")
        text = f"{line}\n{getattr(difference, 'body', '')}\n{requests}"
        return case, [entry for entry in self._entries if entry.excuses(difference, case, line, text)]

    def covers(self, difference, requests=""):
        """As `has`, for a difference that may yet go away: no entry counts as used."""
        return bool(self._matching(difference, requests)[1])

    def has(self, difference, requests=""):
        """Whether an entry excuses the difference. `requests`: the generated ones that show it, in the notation of the
        cases; the answers to the last one differ. A difference of a case has its request in its situation."""
        case, entries = self._matching(difference, requests)
        for entry in entries:
            entry.met.add(case)
        return bool(entries)

    def empty_is_absent(self, resource):
        return resource not in self._keep_empties

    def examples(self):
        return [each.example for each in self._required if each.example]

    def needs(self):
        """All parts of runs that excuses name: "FOLDER/CASE", "expressions" and "examples"."""
        return {part for each in self._required for part in each.needs()}

    def unused(self, parts):
        """Complaints about the excuses that these parts of a run should have needed."""
        return [f"{each.title} is not needed by {part}; remove it" for each in self._required for part in each.needs()
                if part in parts and not each.is_used(part)]
