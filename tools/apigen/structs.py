"""The structs and constants that become C++, as the committed tables declare them.

src/api/level.tsv has what a server publishes of each field. src/api/structs.tsv has what only the Go packages say: the order of
fields, their protobuf numbers and Go shapes, and the constants. Its lines have the form of level.tsv's:

    struct  corev1.Pod               kind
    member  corev1.Pod.metadata      metav1.ObjectMeta proto=1 omitempty
    member  corev1.Volume.volume_source  corev1.VolumeSource proto=2 inline
    const   corev1.PodRunning        "Running"
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from pathlib import Path

import level
import packages as config

TABLE = level.TABLE.with_name("structs.tsv")
HEADER = "# How the types of level.tsv are encoded: facts that tools/follow_upstream.py read in the Go packages. See docs/api-level.md.\n"

Table = dict[str, dict[str, str]]

_CPP_KEYWORDS = frozenset(
    "alignas alignof and asm auto bool break case catch char class compl concept const continue co_await co_return "
    "co_yield decltype default delete do double else enum explicit export extern false float for friend goto if "
    "inline int long mutable namespace new noexcept not nullptr operator or private protected public register "
    "requires return short signed sizeof static struct switch template this throw true try typedef typeid typename "
    "union unsigned using virtual void volatile while xor".split()
)
_WORD = re.compile(r"[A-Z]{2,}s(?![a-z])|[A-Z]+(?![a-z])|[A-Z]+(?=[A-Z][a-z])|[A-Z]?[a-z0-9]+|[A-Z]")
# Longer prefixes come first.
_SHAPES = {"map[][]": "MapOfSlices", "map[]": "Map", "[]": "Slice", "*": "Pointer", "": "Plain"}


def snake_case(name: str) -> str:
    """`podIPs` -> `pod_ips`, `nonResourceURLs` -> `non_resource_urls`; keywords get a trailing underscore."""
    words = _WORD.findall(re.sub(r"[^A-Za-z0-9]", " ", name))
    snake = "_".join(word.lower() for word in words)
    return snake + "_" if snake in _CPP_KEYWORDS else snake


@dataclass
class Enum:
    docs: dict[str, str]  # The description of each value, which may be empty.

    @property
    def values(self) -> list[str]:
        return sorted(self.docs)

    @property
    def doc(self) -> str:
        lines = (f" - `{json.dumps(value)}` {text}".rstrip() for value, text in self.docs.items())
        return "\n\nPossible enum values:\n" + "\n".join(sorted(lines))


@dataclass
class TypeRef:
    """The type of a field. `struct` is set for the kind Struct, and `enum` for strings with a fixed set of values."""

    kind: str
    shape: str = "Plain"
    struct: Struct | None = None
    enum: Enum | None = None

    def __str__(self) -> str:
        prefix = next(prefix for prefix, shape in _SHAPES.items() if shape == self.shape)
        return prefix + (f"{self.struct.package.name}.{self.struct.name}" if self.struct else self.kind)


@dataclass
class Field:
    name: str  # The JSON name; for an inlined struct, the name of its C++ member.
    ref: TypeRef
    proto_number: int = 0
    omit_empty: bool = False
    omit_zero: bool = False
    inline: bool = False
    default_json: str = ""
    nested_type_meta: bool = False
    empty_list: bool = False
    required: bool = False
    patch_strategy: str = ""
    patch_merge_key: str = ""
    list_type: str = ""
    list_map_keys: list[str] = field(default_factory=list)
    map_type: str = ""
    doc: str = ""
    feature_gates: list[str] = field(default_factory=list)

    @property
    def json_name(self) -> str:
        return "" if self.inline else self.name

    @property
    def cpp_name(self) -> str:
        return snake_case(self.name)


@dataclass
class Struct:
    package: config.Package
    name: str
    is_kind: bool
    doc: str = ""
    fields: list[Field] = field(default_factory=list)

    @property
    def qualified(self) -> str:
        return f"{self.package.name}::{self.name}"

    @property
    def level_name(self) -> str:
        return level.type_name(f"{self.package.schema}.{self.name}")

    @property
    def json_union(self) -> bool:
        return (self.package.name, self.name) in config.JSON_UNIONS

    @property
    def api_version(self) -> str:
        if not self.is_kind:
            return ""
        return "v1" if self.package.name == "metav1" and self.name in config.META_V1_KINDS_OF_CORE else self.package.api_version

    def inlined(self) -> list[Struct]:
        return [each.ref.struct for each in self.fields if each.inline and each.ref.struct]

    def members(self) -> list[Field]:
        """The fields as JSON has them: those of inlined structs in their place."""
        return [each for own in self.fields for each in (own.ref.struct.members() if own.inline and own.ref.struct else [own])]


def published_names(structs: list[Struct], table: Table) -> dict[str, str]:
    """The name under which level.tsv lists the fields of each struct, by `Struct.qualified`. An inlined struct has no lines of
    its own: its fields are listed under the types that inline it. A struct that the level lacks is left out."""
    names = {struct.qualified: struct.level_name for struct in structs if struct.level_name in table["type"]}
    pending = [struct for struct in structs if struct.qualified in names]
    for struct in pending:
        for inlined in struct.inlined():
            names.setdefault(inlined.qualified, names[struct.qualified])
            pending.append(inlined)
    return names


def _apply_published(target: Field, facts: dict[str, str]) -> None:
    target.required = "required" in facts
    target.list_type = facts.get("list", "")
    target.list_map_keys = facts["keys"].split(",") if "keys" in facts else []
    target.map_type = facts.get("map", "")
    target.patch_strategy = facts.get("patch", "")
    target.patch_merge_key = facts.get("patch_key", "")
    target.default_json = facts.get("default", target.default_json)
    target.ref.enum = Enum(dict.fromkeys(facts["enum"].split(","), "")) if "enum" in facts else None


def to_table(structs: list[Struct], constants: dict[str, str | int]) -> Table:
    """The lines of structs.tsv. `constants` is by names such as `corev1.PodRunning`."""
    table: Table = {"struct": {}, "member": {}, "const": {name: json.dumps(value) for name, value in constants.items()}}
    for struct in structs:
        name = f"{struct.package.name}.{struct.name}"
        table["struct"][name] = level.join_facts("", kind=struct.is_kind)
        for each in struct.fields:
            # A server does not publish a default that is the zero value.
            zero_default = each.default_json if each.default_json and not json.loads(each.default_json) else ""
            table["member"][f"{name}.{each.name}"] = level.join_facts(
                str(each.ref), proto=str(each.proto_number or ""), omitempty=each.omit_empty, omitzero=each.omit_zero,
                inline=each.inline, default=zero_default)
    return table


class Api:
    """Everything that is generated, without descriptions. Structs, fields and constants are in declaration order."""

    def __init__(self, published: Table, path: Path = TABLE) -> None:
        table = level.read(path)
        packages = {package.name: package for package in config.PACKAGES}
        self._constants = {name: json.loads(value) for name, value in table["const"].items()}
        self._structs = {}
        for name, facts in table["struct"].items():
            package, _, struct = name.partition(".")
            self._structs[name] = Struct(packages[package], struct, "kind" in level.split_facts(facts))
        for name, facts in table["member"].items():
            package, struct, member = name.split(".", 2)
            self._add_field(self._structs[f"{package}.{struct}"], member, facts)
        self._join(published)

    def structs(self, package: config.Package | None = None) -> list[Struct]:
        return [struct for struct in self._structs.values() if package in (None, struct.package)]

    def constants(self, package: config.Package) -> list[tuple[str, str | int]]:
        prefix = package.name + "."
        return [(name.removeprefix(prefix), value) for name, value in self._constants.items() if name.startswith(prefix)]

    def _add_field(self, struct: Struct, name: str, text: str) -> None:
        type_text, facts = text.partition(" ")[0], level.split_facts(text)
        prefix = next(prefix for prefix in _SHAPES if type_text.startswith(prefix))
        element = type_text.removeprefix(prefix)
        ref = TypeRef("Struct", _SHAPES[prefix], self._structs[element]) if "." in element else TypeRef(element, _SHAPES[prefix])
        struct.fields.append(Field(
            name, ref, int(facts.get("proto", 0)), "omitempty" in facts, "omitzero" in facts, "inline" in facts, facts.get("default", ""),
            nested_type_meta=(struct.package.name, struct.name, name) in config.NESTED_TYPE_META,
            empty_list=name in config.EMPTY_LIST_FIELDS and struct.name.endswith("List")))

    def _join(self, published: Table) -> None:
        """Adds what level.tsv says of each field. Raises ValueError when the two tables do not list the same fields."""
        names = published_names(self.structs(), published)
        for struct in self.structs():
            for each in (each for each in struct.fields if not each.inline and not struct.json_union):
                name = f"{names.get(struct.qualified, struct.level_name)}.{each.name}"
                if name not in published["field"]:
                    raise ValueError(f"structs.tsv has the field {name}, and level.tsv does not")
                _apply_published(each, level.split_facts(published["field"][name]))
        present = {f"{struct.level_name}.{name}" for struct in self.structs()
                   for name in ["kind", "apiVersion", *(each.name for each in struct.members())]}
        by_hand = tuple(level.type_name(f"{package.schema}.{name}") + "." for package in config.PACKAGES for name in package.skip)
        missing = [name for name in published["field"] if name not in present and not name.startswith(by_hand + config.NOT_GENERATED)]
        if missing:
            raise ValueError(f"structs.tsv lacks {len(missing)} fields of level.tsv, or packages.py lacks their group: "
                             f"{', '.join(missing[:5])}")
