"""The API level: a table of facts about one release of Kubernetes, from which the served types and resources are built.

A line is `TOPIC NAME FACTS`, separated by tabs. docs/api-level.md lists the topics; tools/follow_upstream.py writes them.
"""

import shlex
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / "src/api/level.tsv"
_HEADER = "# What Trireme serves: facts observed on kube-apiserver by tools/follow_upstream.py. See docs/api-level.md.\n"


def read(path=TABLE):
    """{topic: {name: facts}}, in the order of the file."""
    table = {}
    for number, line in enumerate(Path(path).read_text(encoding="utf-8").splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        topic, name, facts = (line.split("\t") + ["", ""])[:3]
        if not name or line.count("\t") > 2:
            raise ValueError(f"{path}:{number}: not TOPIC, NAME and FACTS with a tab between them")
        table.setdefault(topic, {})[name] = facts
    return table


def write(table, path, header=_HEADER):
    lines = [f"{topic}\t{name}\t{facts}".rstrip("\t") + "\n" for topic, rows in table.items() for name, facts in rows.items()]
    Path(path).write_text(header + "".join(lines), encoding="utf-8")


def join_facts(first, **named):
    """`string required list=map keys=a,b`. Empty values are left out, and True is written as the name alone."""
    words = [first] if first else []
    for name, value in named.items():
        if value is True:
            words.append(name)
        elif value:
            words.append(f"{name}={shlex.quote(value if isinstance(value, str) else ','.join(value))}")
    return " ".join(words)


def split_facts(facts):
    """The named facts of `join_facts`; a word without a value has the value ""."""
    return dict(word.partition("=")[::2] for word in shlex.split(facts))


def type_name(schema_name):
    """`io.k8s.api.apps.v1.Deployment` -> `apps.v1.Deployment`."""
    return ".".join(schema_name.split(".")[-3:])


def changes(old, new):
    """Lines that say what differs, topic by topic. The fields of a type that comes or goes are not listed."""
    whole_types = old.get("type", {}).keys() ^ new.get("type", {}).keys()
    lines = []
    for topic in {**new, **old}:
        before, after = old.get(topic, {}), new.get(topic, {})
        found = []
        for name in {**after, **before}:
            if before.get(name) == after.get(name) or (topic == "field" and name.rpartition(".")[0] in whole_types):
                continue
            if name not in before or name not in after:
                found.append(f"  {'+' if name in after else '-'} {name}  {after.get(name, before.get(name))}".rstrip())
            else:
                found.append(f"  ~ {name}  {before[name]}  ->  {after[name]}")
        if found:
            lines += [f"{topic}: {len(found)}", *found]
    return lines
