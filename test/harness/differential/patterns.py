"""The patterns of known.yaml. Each must match a whole text or value; docs/differential.md describes the notation."""

import functools
import json
import re

from . import normal

ANYTHING = "*"
AS_SENT = "(as sent)"


@functools.cache
def expression(pattern, star=".*"):
    """A text with * for any characters and {{…}} around a regular expression, compiled."""
    parts = re.split(r"(\{\{.*?\}\}(?!\})|\*\*?)", pattern)
    wild = {"*": star, "**": ".*"}
    return re.compile("".join(wild.get(part, f"(?:{part[2:-2]})") if index % 2 else re.escape(part) for index, part in enumerate(parts)), re.DOTALL)


def fits_request(pattern, line):
    """`line` is "METHOD PATH?QUERY WORD…". The query does not count, nor do the words unless the pattern has some.
    A * stays within one segment of the path; ** does not."""
    method, _, rest = line.partition(" ")
    path, _, words = rest.partition(" ")
    head = f"{method} {path.partition('?')[0]}"
    return any(expression(pattern, "[^/ ]*").fullmatch(each) for each in (head, f"{head} {words}"))


def name_of(item):
    """The name of a listed object, be it JSON, a row of a table or protobuf."""
    try:
        return item["1"][0]["1"][0] if "1" in item else item.get("object", item)["metadata"]["name"]
    except (AttributeError, KeyError, IndexError, TypeError):
        return None


def fits_value(pattern, value, sent=""):
    """Whether a decoded value is the one that a pattern names. `sent` is the text of the requests."""
    if pattern == ANYTHING:
        return value is not normal.ABSENT
    if pattern == AS_SENT:
        return value is not normal.ABSENT and json.dumps(value, ensure_ascii=False) in sent
    if isinstance(pattern, str):
        return (isinstance(value, str) or value is normal.ABSENT) and expression(pattern).fullmatch(normal.show(value, None)) is not None
    if isinstance(pattern, list):
        return (isinstance(value, list) and bool(value) == bool(pattern)
                and all(any(fits_value(each, item, sent) for each in pattern) for item in value))
    if not isinstance(pattern, dict):
        return type(pattern) is type(value) and pattern == value
    if pattern.keys() == {"one of"}:
        return any(fits_value(each, value, sent) for each in pattern["one of"])
    if pattern.keys() == {"named"}:
        return fits_value(pattern["named"], name_of(value))
    members = {key.removesuffix("?"): member for key, member in pattern.items()}
    required = {key for key in pattern if not key.endswith("?")}
    return (isinstance(value, dict) and required <= value.keys() <= members.keys()
            and all(fits_value(members[key], member, sent) for key, member in value.items()))
