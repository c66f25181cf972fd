"""Sends generated requests to both clusters, and shrinks each new kind of difference to its smallest form."""

import collections
import concurrent.futures
import re
import sys
import time
import urllib.parse

from . import generator, normal
from .case import Difference, headers_of
from .empties import without_empties
from .schema import DROPPED, changed, places

SHRINKING = 20.0  # seconds for one difference
REPEATS = 200  # of a request to upstream, whose maps put either of two faults first, the rarer one in one of eight answers

# `whole` is all of our answer, and `count` the number of requests up to the one whose answers differ.
Unequal = collections.namedtuple("Unequal", "where upstream ours whole count", defaults=(None, None))


class Finding(Difference):
    """A difference with the requests that show it; its situation is the kind of object."""

    def __init__(self, kind, requests, where, upstream, ours, whole=None, count=None):
        super().__init__(kind, where, upstream, ours, whole)
        self.requests = requests[:count]

    def __str__(self):
        text = f"{self.situation} {super().__str__().lstrip()}\n"
        return text + "".join(f"    {line}\n" for request in self.requests for line in str(request).splitlines())


def text_of(requests):
    return "\n".join(map(str, requests))


def skeleton(message):
    """A message without names and values, so that one fault is reported once for all fields of its kind."""
    message = re.sub(r'"(\\.|[^"\\])*"|\{.*\}|\[.*?\]|-?\d[\w.]*', "…", str(message))
    return re.sub(r"\b[A-Za-z]\w*(\.\w+)+\b|/[\w/~.-]+", "…", message)[:160]


def tail(path):
    """The last two members of a path, without indices."""
    return ".".join(re.sub(r"\[[^\]]*\]", "", path).split(".")[-2:])


def summary(answer):
    body = answer.body if isinstance(answer.body, dict) else {}
    if answer.status >= 400:
        return normal.text(f"{answer.status} {body.get('reason', '')}: {body.get('message', answer.body)}")
    return f"{answer.status} {body.get('kind', '')}"


def sorted_fields(message):
    """The unknown fields that a patch has made: upstream knows their order in JSON patches only."""
    return re.sub(r'(?:(?:unknown|duplicate) field "[^"]*"(?:, )?)+', lambda found: ", ".join(sorted(found[0].split(", "))), message)


def causes_of(answer):
    """Each cause once: upstream reports some of them twice."""
    details = answer.body.get("details") if isinstance(answer.body, dict) else None
    causes = set()
    for cause in (details or {}).get("causes") or []:
        field, message = normal.text(cause.get("field", "")), normal.text(cause.get("message", ""))
        causes.add((field, cause.get("reason", ""), sorted_fields(message) if field == "patch" else message))
    return causes


def without_equals(upstream, ours):
    """The causes that only one side reports."""
    left = ours - upstream
    only = set()
    for field, reason, message in upstream - ours:
        equal = next((cause for cause in left if cause[:2] == (field, reason) and normal.same_text(message, cause[2])), None)
        if equal:
            left.remove(equal)
        else:
            only.add((field, reason, message))
    return only, left


def compare(theirs, mine):
    """The differences of two answers, by their signature: (place, upstream's, ours)."""
    found = {}
    if theirs.status == 0:
        return found  # upstream's handler has crashed over this request
    if theirs.status != mine.status:
        theirs_summary, mine_summary = summary(theirs), summary(mine)
        refusal = next((answer for answer in (mine, theirs) if answer.status >= 400), mine)
        for field, reason, message in causes_of(refusal) or {("", "", summary(refusal))}:
            found[f"status {theirs.status}/{mine.status} {tail(field)} {reason} {skeleton(message)}"] = ("status", theirs_summary, mine_summary)
        return found
    if theirs.status == 422:
        upstream, ours = causes_of(theirs), causes_of(mine)
        if {cause[0] for cause in ours} == {"patch"}:
            upstream = {cause for cause in upstream if cause[0] == "patch"}  # a server that refuses a patch does not look at its result
        unmatched = without_equals(upstream, ours)
        for side, only in zip(("upstream", "trireme"), unmatched):
            for field, reason, message in only:
                found[f"cause of {side} {tail(field)} {reason} {skeleton(message)}"] = (
                    f"causes: {field}", *([": ".join(cause[1:]) for cause in sorted(causes) if cause[0] == field] for causes in unmatched))
        if found:
            return found
        if upstream:
            return {}  # the order of causes is not always the same at upstream's either
    pairs = [("body", theirs.body, mine.body), ("headers", headers_of(theirs), headers_of(mine))]
    for name, upstream, ours in pairs:
        if upstream != ours:
            for where, one, other in normal.differences(normal.value(upstream), normal.value(ours), name):
                shape = f"{skeleton(one)} {skeleton(other)}" if isinstance(one, str) and isinstance(other, str) else ""
                found[f"{theirs.status} {tail(where)} {shape}"] = (where, one, other)
    return found


def first_differences(theirs, mine):
    """Those of the first pair of answers that differ, as Unequal by their signature."""
    for count, (one, other) in enumerate(zip(theirs, mine), 1):
        if found := compare(one, other):
            whole = {"body": normal.value(other.body)}
            return {signature: Unequal(*each, whole, count) for signature, each in found.items()}
    return {}


class Search:
    def __init__(self, pair, made, known):
        self._pair = pair
        self._generator = made
        self._known = known
        self._pool = concurrent.futures.ThreadPoolExecutor(2)
        self._seen = set()
        self._excused = set()  # kinds and signatures whose smallest form is known
        self.findings = []
        self.sent = 0

    def _answers(self, cluster, requests, cleanup):
        answers = []
        for request in requests:
            answers.append(request.send(cluster, self._pair[0]))
            if not 0 < answers[-1].status < 400:
                break
        if answers[-1].status == 0 and not cluster.ready():
            raise RuntimeError("\n".join([f"{cluster.name} has stopped answering after", *map(str, requests), cluster.logs()]))
        if cleanup:
            # A change of the metadata may have asked for a generated name.
            name = answers[0].name if requests[0].method == "POST" else None
            generator.remove(cluster, f"{cleanup.rpartition('/')[0]}/{urllib.parse.quote(name)}" if name else cleanup)
        return answers

    def _differences(self, requests, cleanup, to_upstream=None):
        """`to_upstream`: what upstream gets instead of `requests`."""
        self.sent += len(requests)
        return first_differences(*self._pool.map(self._answers, self._pair, (to_upstream or requests, requests), (cleanup, cleanup)))

    def run(self, seconds, situations, report):
        """Until the time is over, so many situations were compared or the generator has no more."""
        end = time.monotonic() + seconds
        for _ in range(sys.maxsize if situations is None else situations):
            if time.monotonic() > end or not (situation := self._generator.situation()):
                break
            self.compare(*situation, report)

    def compare(self, requests, cleanup, report):
        """Sends one situation, and reports each new kind of difference."""
        for signature, difference in self._differences(requests, cleanup).items():
            if signature not in self._seen and (finding := self._new(requests, cleanup, signature, difference)):
                self.findings.append(finding)
                report(finding)

    def _upstream_varies(self, requests, cleanup, signature):
        """Whether upstream sometimes gives our answer. We are asked once only, so that this excuses no fault of ours."""
        ours = self._answers(self._pair[1], requests, cleanup)
        deadline = time.monotonic() + SHRINKING
        for _ in range(REPEATS):
            if signature not in first_differences(self._answers(self._pair[0], requests, cleanup), ours):
                return True
            if time.monotonic() > deadline:
                break
        return False

    def _has_other_pages(self, request):
        """Whether a request is about a page of a list that is not the same in both clusters, such as that of the roles."""
        path, _, query = request.path.partition("?")
        if request.method != "GET" or "limit=" not in query:
            return False
        names = [[(item["metadata"].get("namespace"), item["metadata"]["name"]) for item in cluster.request("GET", path).body.get("items") or []]
                 for cluster in self._pair]
        return names[0] != names[1]

    def _new(self, requests, cleanup, signature, difference):
        """A difference of a kind that was not met before in its smallest form, unless it is known."""
        kind = self._generator.schemas.of_path(requests[0].path).resource
        found = Finding(kind, requests, *difference)
        # A body counts only in its smallest form, where it has nothing but what the difference needs.
        if self._known.has(found, str(found.requests[-1].with_body(None))) or self._was_excused(found, signature):
            return None
        if self._has_other_pages(requests[0]):
            return None
        if kind == "events":
            generator.remove_repair_events(self._pair[0])
        if signature not in self._differences(requests, cleanup):
            return None  # upstream itself does not always answer the same
        smallest = self._shrunk(requests, cleanup, signature)
        left = self._differences(smallest, cleanup)
        found = Finding(kind, smallest, *left.get(signature, difference))
        if self._known.has(found, text_of(found.requests)) or self._comes_from_empties(smallest, cleanup, left):
            self._excused.add((kind, signature))
            return None
        if self._upstream_varies(smallest, cleanup, signature):
            return None
        self._seen.update(left, (signature,))
        return found

    def _was_excused(self, found, signature):
        """Whether the smallest form of such a difference was excused, and these requests have what an excuse needs, too."""
        if (found.situation, signature) not in self._excused:
            return False
        schemas = self._generator.schemas
        return (self._known.has(found, text_of(found.requests))
                or any(without_empties(schemas, schemas.of_path(found.requests[0].path), found.requests)))

    def _comes_from_empties(self, requests, cleanup, differences):
        """Whether Trireme answers the requests as upstream answers them without their empty lists and maps."""
        kind = self._generator.schemas.of_path(requests[0].path)
        if not differences or not self._known.empty_is_absent(kind.resource):
            return False
        for variant in without_empties(self._generator.schemas, kind, requests):
            left = self._differences(requests, cleanup, variant).values()
            if requests[-1].word == "apply" and not any("managedFields" in each.where for each in differences.values()):
                left = [each for each in left if "managedFields" not in each.where]  # both servers note the manager of an empty list
            if all(self._known.has(Finding(kind.resource, requests, *each), text_of(requests[:each.count])) for each in left):
                return True
        return False

    def _shrunk(self, requests, cleanup, signature):
        """The requests without what the difference does not need."""
        deadline = time.monotonic() + SHRINKING

        def still(candidate):
            return signature in self._differences(candidate, cleanup)

        while len(requests) > 1 and still(requests[:-1]):
            requests = requests[:-1]
        if requests[0].word == "protobuf" and still(plain := [generator.Request(each.method, each.path, each.body) for each in requests]):
            requests = plain
        for index, request in enumerate(requests):
            if request.body is None:
                continue
            whole = 2 if request.word == "json-patch" else 0  # the members of an operation belong together
            # After a service without a name, upstream's allocator tries every address for minutes.
            named = (("metadata",), ("metadata", "name")) if request.path.partition("?")[0].endswith("/services") else ()
            body, progress = request.body, True
            while progress:
                progress = False
                kept = set(named)
                while time.monotonic() < deadline:
                    path = next((each for each in places(body) if each not in kept and len(each) != whole and "dryRun" not in each), None)
                    if path is None:
                        break
                    smaller = changed(body, path, DROPPED)
                    if still([*requests[:index], request.with_body(smaller), *requests[index + 1:]]):
                        body = smaller
                        progress = True
                        if isinstance(path[-1], int):
                            kept = {each for each in kept if each[:len(path) - 1] != path[:-1]}  # later items have moved
                    else:
                        kept.add(path)
            requests = [*requests[:index], request.with_body(body), *requests[index + 1:]]
        return requests
