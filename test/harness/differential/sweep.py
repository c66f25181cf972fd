"""Sets every field of every kind, with each of the generator's values in at least one of the field's places.

Random changes begin at the fields that a seed has, so they seldom reach one that lies several members below them.
"""

import dataclasses
import re

from .generator import DRY_ONLY, INTEGERS, STRINGS, Generator, Request
from .schema import DROPPED, SCALARS, changed, places, value_at

ITEM = 0  # in a path: the first item of a list
KEY = "example.com/a"  # in a path: an entry of a map
FORMS = {"create": 8, "update": 4, "apply": 3, "first apply": 1, "strategic": 2, "merge": 1, "write": 2}  # with their weights
SAMPLED = 2  # values for a field that was swept before in another place, as the containers of each workload are
LONGEST_LIST = 300
LONGEST_STRING = 40000


@dataclasses.dataclass
class Repeated:
    """As a value: a list with so many copies of a valid item."""
    count: int


class SweepGenerator(Generator):
    """The seed decides the order, the surroundings of a field and how it is written."""

    def __init__(self, schemas, seeds, seed, names=()):
        super().__init__(schemas, seeds, seed, names)
        self._seeds_of = {}
        for each in self.chosen:
            self._seeds_of.setdefault(self.kind(each), []).append((each, {shape(path): path for path in places(each)}))
        fields = [(kind, *field) for kind in self._seeds_of for field in self._fields(kind.schema)]
        self.random.shuffle(fields)
        self._left = []
        swept = set()
        for kind, path, name, values in fields:
            if name in swept:
                values = self.random.sample(values, min(SAMPLED, len(values)))
            swept.add(name)
            self._left += [(kind, path, value) for value in values]
        self.random.shuffle(self._left)

    def situation(self):
        """None after the last field."""
        if not self._left:
            return None
        kind, path, value = self._left.pop()
        seed, path = self._nearest(kind, path)
        changes = [(path, value), *self._neighbours(kind.schema, path)]
        form = self.random.choices(list(FORMS), FORMS.values())[0] if kind.stored else "create"
        to_status = path[0] == "status" and "status" in kind.subresources
        if form == "write" and kind.name not in DRY_ONLY:
            return self._write_and_read(kind, seed, self._with(self.fresh(seed), kind.schema, changes))
        if form in ("create", "write") and not to_status:
            body = self._with(self.fresh(seed), kind.schema, changes)
            return [Request("POST", f"{kind.collection(seed)}?dryRun=All", body, self._encoding(kind))], None
        if form == "first apply" and not to_status:
            seed, form = self.fresh(seed), "apply"
        target = f"{kind.collection(seed)}/{seed['metadata']['name']}{'/status' if to_status else ''}?dryRun=All"
        body = self._with(seed, kind.schema, changes)
        if form == "apply":
            return [Request("PATCH", f"{target}&fieldManager=a&force=true", body, form)], None
        if form in ("merge", "strategic"):
            return [Request("PATCH", target, self._partial(seed, body, path, form == "strategic"), form)], None
        return [Request("PUT", target, body)], None

    def _neighbours(self, schema, path):
        """Changes of other members of the same object, which rules about several fields need."""
        declared, _ = self.schemas.resolve(self.schemas.at(schema, path[:-1]))
        names = [name for name in declared.get("properties", {}) if name != path[-1]] if len(path) > 1 else []
        chosen = [(*path[:-1], name) for name in self.random.sample(names, min(len(names), self.random.choice((0, 0, 1, 2))))]
        return [(each, self._value_at(schema, each)) for each in chosen if each != ("metadata", "name")]

    def _fields(self, schema, path=(), name=(), outer=()):
        """The path of each field, its name within its type, and the values for it. `outer`: the types that hold it."""
        declared, type_name = self.schemas.resolve(schema)
        if path:
            yield path, name, [*values_for(declared, type_name), *described_values(schema.get("description", ""), declared.get("type"))]
        if type_name in SCALARS or outer.count(type_name) > 1:
            return
        if type_name:
            outer, name = (*outer, type_name), (type_name,)
        nested = outer.count(type_name) > 1  # a schema within a schema: its own fields suffice
        members = dict(declared.get("properties", {}))
        if "items" in declared:
            members[ITEM] = declared["items"]
        if isinstance(declared.get("additionalProperties"), dict):
            members[KEY] = declared["additionalProperties"]
        for key, member in members.items():
            if (*path, key) not in (("apiVersion",), ("kind",), ("metadata", "name")) and not (nested and "type" not in member):
                yield from self._fields(member, (*path, key), (*name, key), outer)

    def _nearest(self, kind, path):
        """A seed that has as much of a path as any, and the path with that seed's indices."""
        for size in range(len(path), 0, -1):
            if having := [(seed, known[path[:size]]) for seed, known in self._seeds_of[kind] if path[:size] in known]:
                seed, start = self.random.choice(having)
                return seed, start + path[size:]
        return self.random.choice(self._seeds_of[kind])[0], path

    def _with(self, found, schema, changes):
        """A copy with each value at its path. What is missing above a path comes from other seeds, where one has it."""
        for path, value in changes:
            for size in range(1, len(path)):
                holder = list if isinstance(path[size], int) else dict
                if not isinstance(value_at(found, path[:size]), holder):
                    seen = [each for each in self.corpus.like(*self.schemas.field_at(schema, path[:size])) if isinstance(each, holder)]
                    found = changed(found, path[:size], self.random.choice(seen) if seen else holder())
            if isinstance(value, Repeated):
                value = [value_at(found, (*path, ITEM)) or self._value_at(schema, (*path, ITEM))] * value.count
            if value is not DROPPED or value_at(found, path) is not None:
                found = changed(found, path, value)
        return found


def values_for(declared, type_name):
    kind = declared.get("type")
    if type_name in SCALARS:
        values = SCALARS[type_name]
    elif kind == "string":
        values = [*declared["enum"], "Odd", ""] if "enum" in declared else STRINGS
    else:
        values = {"boolean": [True, False], "integer": INTEGERS, "number": INTEGERS, "array": [[], [None]]}.get(kind, [{}])
    return [*values, None, DROPPED]


def described_values(description, kind):
    """What a field's description names: its valid words, which few schemas enumerate, and the numbers at its limits."""
    numbers = sorted({int(each) + step for each in re.findall(r"\b\d{1,10}\b", description) for step in (-1, 0, 1)})
    if kind == "integer":
        return numbers
    if kind == "array":
        return [Repeated(count) for count in sorted({2, *numbers}) if 1 < count <= LONGEST_LIST]
    if kind == "string":
        quoted = re.findall(r"""["'`]([^\s"'`]{1,60})["'`]""", description)
        capitalised = re.findall(r"(?<=[\w,:-] )[A-Z][A-Za-z0-9]+", description)
        return [*sorted({*quoted, *capitalised}), *("x" * size for size in numbers if 30 < size <= LONGEST_STRING)]
    return []


def shape(path):
    return tuple(ITEM if isinstance(key, int) else key for key in path)
