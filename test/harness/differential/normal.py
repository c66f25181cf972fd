"""What two runs of the same cluster do not have in common, replaced by its kind: uids, times, revisions, addresses and
generated names. Nothing else is replaced, so that whatever still differs is a difference of the servers."""

import contextlib
import functools
import json
import re

import yaml

from .protobuf import CHOSEN_PORTS

# Members that are of one run only, whatever their value.
PLAIN = {"resourceVersion": "<revision>", "uid": "<uid>", "nodePort": "<node port>", "healthCheckNodePort": "<node port>",
         "continue": "<continue>", "pod-template-hash": "<hash>", "controller-revision-hash": "<hash>", "selfLink": "<link>"}
# What generateName appends: these letters and digits are in no English word of five letters.
SUFFIX = "[bcdfghjklmnpqrstvwxz2456789]{5}"
LONGEST_PREFIX = 58  # of a generated name
TEXT = [(re.compile(pattern, re.MULTILINE), kind) for pattern, kind in (
    (r"^[IWE]\d{4} [\d:.]+ +\d+ (\w+\.go):\d+\] ", r"\1: "),
    (r"\b20\d\d-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? [+-]\d{4}", "<time>"),
    (r"\bselfType\d+", "selfType"),
    (r"/tmp/(LIVE|MERGED)-\d+", r"/tmp/\1"),
    (r'Invalid value: "(\{.*\}|map\[.*\])":', 'Invalid value: "{…}":'),  # a whole object as text, with everything above in it
    (r"eyJ[\w-]+\.[\w-]+\.[\w-]+", "<token>"),
    (r"\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b", "<uid>"),
    (r"\b20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+(Z|[+-]\d\d:\d\d)", "<time with fractions>"),
    (r"\b20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[+-]\d\d:\d\d)", "<time>"),
    (r"\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", "<time>"),
    (r"\b10\.96\.\d+\.\d+\b", "<service address>"),
    (r"\b127\.0\.0\.1:\d+\b", "<server>"),
    (r"(resourceVersion|Resource Version)(\W+)\d+", r"\1\2<revision>"),
    (r"(pod-template-hash|controller-revision-hash)=\w+", r"\1=<hash>"),
    (r"(?<=[: ])3\d{4}/(TCP|UDP|SCTP)\b", r"<node port>/\1"),
    (r"(?<=Duplicate value: )3[0-2]\d{3}$", "<node port>"),
    (r"-[0-9a-f]{8,10}(-" + SUFFIX + r")?\b", "-<hash>"),
    (r'-[4-9bcdf]{1,7}(?=" has successfully progressed)', "-<hash>"),  # One hash in 430 is this short.
    (r"\b([\w.-]+)\.[0-9a-f]{16}\b", r"\1.<event>"),
    (r"-" + SUFFIX + r"\b", "-<generated>"),
    (r"\bseed" + SUFFIX + r"\b", "seed<generated>"),
    (r"(?<=\(x\d over )\w+\)", "<age>)"),
    (r"(?<=ResourceVersion in record \()\d+", "<revision>"),
    (r"(?<=ResourceVersion in object meta: )\d+", "<revision>"),
    (r"\beyJ2IjoibWV0YS5rOHMuaW8v[\w-]+", "<continue>"),
    (r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", "<certificate>"),
)]
SERVERS_OWN = ("kube-apiserver", "kubernetes-service-cidr-controller")  # managers of fields
SAME = []  # texts that say the same, from known.yaml
USED = set()  # those of them that were met
AGE = re.compile(r"(?<![\w.])(<invalid>|(\d+[ywdhms]){1,2})(?= |$)")
AGES = re.compile(r"\b(AGE|LAST SEEN|FIRST SEEN|DURATION|Age)\b")


def learn(same):
    """Has pairs of a regular expression and its replacement applied to each text from now on."""
    SAME[:] = [(re.compile(pattern), kind) for pattern, kind in same]
    text.cache_clear()


@functools.lru_cache(1 << 16)
def text(value):
    for pattern, kind in TEXT:
        value = pattern.sub(kind, value)
    for pattern, kind in SAME:
        value, count = pattern.subn(kind, value)
        if count:
            USED.add(pattern.pattern)
    return value


def without_random_end(found, prefix):
    """A decoded answer to the creation of an object whose generateName is `prefix`."""
    if isinstance(found, dict):
        return {key: without_random_end(member, prefix) for key, member in found.items()}
    if isinstance(found, list):
        return [without_random_end(each, prefix) for each in found]
    if not isinstance(found, str):
        return found
    start = prefix[:LONGEST_PREFIX]
    written = {start, json.dumps(start, ensure_ascii=False)[1:-1]}  # the latter in quotes
    return re.sub("(" + "|".join(map(re.escape, written)) + ")" + SUFFIX, r"\1<generated>", found)


def value(found):
    """A decoded JSON value without what is of one run only."""
    if isinstance(found, str):
        if found[:2] in ('{"', '[{'):
            with contextlib.suppress(ValueError):  # the order of members means nothing there either
                return value(json.loads(found))
        return text(found)
    if isinstance(found, list):
        return [value(each) for each in found]
    if not isinstance(found, dict):
        return found
    if found.get("kind") == "Table" and "columnDefinitions" in found:
        found = table(found)
    if found.get("kind") in ("APIGroupList", "APIGroupDiscoveryList"):
        # Other cases define resources at the same time.
        found = {member: [group for group in each if not (group.get("name") or group["metadata"]["name"]).endswith("example.com")]
                 if member in ("groups", "items") else each for member, each in found.items()}
    if isinstance(found.get("causes"), list):
        # Their order varies at upstream's, which also reports some of them twice.
        each_once = {json.dumps(cause, sort_keys=True): cause for cause in found["causes"]}
        found = {**found, "causes": [each_once[key] for key in sorted(each_once)]}
    for rules in ("resourceRules", "nonResourceRules"):
        if rules in found and "incomplete" in found:  # a review's status: upstream goes through the roles in any order
            found = {**found, rules: sorted(found[rules], key=lambda rule: json.dumps(rule, sort_keys=True))}
    if isinstance(found.get("details"), dict) and found["details"].get("causes"):
        found = {**found, "message": found.get("message", "").partition(" is invalid: ")[0]}  # the rest are the causes
    normal = {}
    for key, member in found.items():
        if key == "managedFields":
            # Entries of the same second have no order of their own. What the servers write themselves differs.
            entries = [value(entry) for entry in member or [] if entry.get("manager") not in SERVERS_OWN]
            if entries:
                normal[key] = sorted(entries, key=lambda entry: json.dumps(entry, sort_keys=True))
            continue
        if key in PLAIN and isinstance(member, (str, int)) and member not in ("", 0):
            normal[key] = PLAIN[key]
        elif key == "targetPort" and isinstance(member, int) and member in CHOSEN_PORTS:
            normal[key] = "<server>"  # of the service "kubernetes"
        else:
            normal[text(key)] = value(member)
    return normal


def table(found):
    """Ages in cells depend on the moment."""
    ages = {index for index, column in enumerate(found["columnDefinitions"]) if AGES.fullmatch(column["name"].upper())}
    rows = []
    for row in found.get("rows") or []:
        cells = [AGE.sub("<age>", cell) if index in ages and isinstance(cell, str) else cell for index, cell in enumerate(row.get("cells", []))]
        rows.append({**row, "cells": cells})
    return {**found, "rows": rows}


def output(printed):
    """What a command printed: an object if it is one as JSON or YAML, otherwise lines in which runs of spaces are one."""
    if printed.lstrip().startswith("{") or re.match(r"apiVersion: |(---\n)?\w+:\n", printed):
        try:
            decoded = json.loads(printed) if printed.lstrip().startswith("{") else yaml.load(printed, yaml.CSafeLoader)
            return value(decoded)
        except (ValueError, yaml.YAMLError):
            pass
    lines = []
    aged = False
    for line in text(printed).splitlines():
        aged = AGES.search(line) is not None or (aged and line.strip() != "")
        line = AGE.sub("<age>", line) if aged else line
        lines.append(re.sub(r"(?<=\S)\s{2,}", "  ", line.rstrip()))
    return lines


def same_text(upstream, ours):
    """{…} in upstream's text is a structure as Go prints it, where Trireme has the value in JSON."""
    return upstream == ours or ("{…}" in upstream and re.fullmatch(re.escape(upstream).replace(re.escape("{…}"), r"[\s\S]*?"), ours) is not None)


def by_name(items):
    """The objects of a list, or the rows of a table, by their namespaces and names; None for other lists."""
    found = {}
    for item in items:
        item_object = item.get("object", item) if isinstance(item, dict) else {}
        metadata = item_object.get("metadata") if isinstance(item_object, dict) else None
        if not isinstance(metadata, dict) or "name" not in metadata:
            return None
        found[f"{metadata.get('namespace', '')}/{metadata['name']}"] = item
    return found


def differences(upstream, ours, where=""):
    """Pairs of values that differ at the same place, as (place, upstream's, ours); ABSENT where there is nothing."""
    if isinstance(upstream, str) and isinstance(ours, str) and same_text(upstream, ours):
        return
    if isinstance(upstream, dict) and isinstance(ours, dict):
        for key in sorted(upstream.keys() | ours.keys()):
            name = key if re.fullmatch(r"[\w -]+", key) else f"[{key}]"
            yield from differences(upstream.get(key, ABSENT), ours.get(key, ABSENT), f"{where}.{name}" if where else name)
    elif isinstance(upstream, list) and isinstance(ours, list) and upstream != ours:
        if len(upstream) == len(ours):
            for index, (theirs, mine) in enumerate(zip(upstream, ours)):
                yield from differences(theirs, mine, f"{where}[{index}]")
        else:
            theirs, mine = by_name(upstream), by_name(ours)
            if theirs and mine:
                for name in sorted(theirs.keys() & mine.keys()):
                    yield from differences(theirs[name], mine[name], f"{where}[{name}]")
                only = [each for name, each in theirs.items() if name not in mine], [each for name, each in mine.items() if name not in theirs]
            else:
                only = [each for each in upstream if each not in ours], [each for each in ours if each not in upstream]
            yield (f"{where}[…]", *(each or ABSENT for each in only)) if any(only) else (where, upstream, ours)
    elif upstream != ours or isinstance(upstream, bool) != isinstance(ours, bool):
        yield where, upstream, ours


class _Absent:
    def __repr__(self):
        return "(nothing)"


ABSENT = _Absent()


def show(found, limit=600):
    shown = found if isinstance(found, str) else repr(found) if found is ABSENT else json.dumps(found, ensure_ascii=False)
    return shown if limit is None or len(shown) <= limit else shown[:limit] + f"… ({len(shown)} characters)"
