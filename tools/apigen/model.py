"""Reads structs, constants and descriptions from the Go packages.

The build takes only descriptions from here. tools/follow_upstream.py takes the rest, and writes it to src/api/structs.tsv.
"""

import contextlib
import json
import re
from pathlib import Path

import packages as config
from go_parser import evaluate_constants, parse_package
from structs import Enum, Field, Struct, TypeRef, published_names, snake_case, to_table

OWN_TYPES = Path(__file__).resolve().parent / "types"
_BUILTIN_KINDS = {
    "bool": "Bool",
    "int": "Int64",
    "int32": "Int32",
    "int64": "Int64",
    "float64": "Double",
    "string": "String",
    "interface{}": "RawJson",
    "any": "RawJson",
}
_ENUM_SPACES = re.compile(r"\s+")


def description(comment):
    """Joins comment lines as the published OpenAPI does: paragraphs kept, markers and TODO lines dropped."""
    text = ""
    for line in comment:
        line = line[1:] if line.startswith(" ") else line
        line = line.rstrip()
        if line == "---":
            break
        if not line:
            text = text[:-1] + "\n\n"
        elif line.lstrip().startswith(("TODO", "+")):
            continue
        elif line[0] in " \t":
            text = text[:-1] if text.endswith((" ", "\n")) else text
            text += "\n" + line + "\n"
        else:
            text += line + " "
    return text.strip()


def markers(comment):
    """The `+name=value` lines of a comment; a repeated marker collects its values."""
    found = {}
    for line in comment:
        match = re.match(r"\s*\+([\w:]+)(?:=(.*))?$", line.rstrip())
        if match:
            found.setdefault(match[1], []).append(match[2] or "")
    return found


class Model:
    """The packages under `roots`, of any release. A package that is absent and a field that cannot be read are left out."""

    def __init__(self, roots):
        self._go = {}
        for package in config.PACKAGES:
            with contextlib.suppress(FileNotFoundError, IndexError):
                self._go[package.path] = parse_package([*roots, OWN_TYPES], package.path)
        evaluate_constants(self._go)
        self._structs = {}  # (import path, name) -> Struct
        self.unread = []  # why each field is left out
        declared = [item for package in config.PACKAGES if package.path in self._go for item in self._declare(package)]
        for struct, path, go_type in declared:
            for go_field in self._own_fields(go_type):
                try:
                    struct.fields.append(self._field(path, go_field))
                except (KeyError, ValueError) as error:
                    self.unread.append(f"{struct.qualified}: {error}")

    def feature_gates(self):
        """By the field's name in the API level."""
        return {f"{struct.level_name}.{each.json_name}": each.feature_gates for struct in self._structs.values()
                for each in struct.members()}

    def structs_table(self, published):
        """The lines of structs.tsv for the types and fields of the API level `published`, however much newer the packages are."""
        names = published_names(list(self._structs.values()), published)
        kept = []
        for struct in (struct for struct in self._structs.values() if struct.qualified in names):
            fields = [each for each in struct.fields
                      if each.inline or struct.json_union or f"{names[struct.qualified]}.{each.name}" in published["field"]]
            kept.append(Struct(struct.package, struct.name, struct.is_kind, fields=fields))
        constants = {f"{package.name}.{const.name}": const.value for package in config.PACKAGES if package.path in self._go
                     for const in self._go[package.path].consts.values() if const.value is not None and const.name[0].isupper()}
        return to_table(kept, constants)

    def describe(self, api):
        """Copies descriptions to the structs of `api`. Returns the names of the fields that the packages do not have."""
        unknown = []
        for target in api.structs():
            source = self._structs.get((target.package.path, target.name))
            target.doc = source.doc if source else ""
            fields = {each.name: each for each in source.fields} if source else {}
            for each in target.fields:
                if each.name not in fields:
                    unknown.append(f"{target.level_name}.{each.name}")
                    continue
                each.doc = fields[each.name].doc
                if each.ref.enum and (documented := fields[each.name].ref.enum):
                    each.ref.enum = Enum({value: documented.docs.get(value, "") for value in each.ref.enum.docs})
        return unknown

    def _declare(self, package):
        """Yields (Struct, import path its field types are resolved in, GoType)."""
        go_package = self._go[package.path]
        for go_type in go_package.types.values():
            path = package.path
            definition = go_type
            if go_type.fields is None:
                # `type List metav1.List` repeats another package's struct.
                path, definition = self._find(package.path, go_type.underlying)
                if go_type.is_alias or definition is None or definition.fields is None or path == package.path:
                    continue
            if go_type.name in package.skip or not self._is_wire_struct(definition):
                continue
            struct = self._struct(package, go_type, definition)
            self._structs[(package.path, go_type.name)] = struct
            yield struct, path, definition

    @staticmethod
    def _is_wire_struct(go_type):
        return go_type.name[0].isupper() and all("json" in f.tag for f in go_type.fields) and go_type.name != "TypeMeta"

    def _struct(self, package, go_type, definition):
        is_kind = (package.name, go_type.name) not in config.NOT_KINDS and any(
            f.name == "" and f.type.endswith("TypeMeta") for f in definition.fields
        )
        return Struct(package, go_type.name, is_kind, description(go_type.comment))

    @staticmethod
    def _own_fields(go_type):
        for go_field in go_type.fields:
            if go_field.type.endswith("TypeMeta") or go_field.tag["json"] == "-":
                continue
            yield go_field

    def _find(self, path, type_name):
        """(import path, GoType or None) of a possibly qualified type name used in package `path`."""
        if "." in type_name:
            local, type_name = type_name.split(".", 1)
            path = self._go[path].imports.get(local, local)
        go_package = self._go.get(path)
        return path, go_package.types.get(type_name) if go_package else None

    def _check_list_message(self, path, go_type):
        """A list that is a message in protobuf must be one that the codec knows."""
        if go_type.startswith("map["):
            return
        owner, definition = self._find(path, go_type.lstrip("*"))
        nullable = definition is not None and any("+protobuf.nullable=true" in line for line in definition.comment)
        if nullable and (owner, definition.name) not in config.LIST_MESSAGES:
            raise ValueError(f"{path}: {go_type} is a message in protobuf: see LIST_MESSAGES")

    def _field(self, path, go_field):
        self._check_list_message(path, go_field.type)
        json_name, *options = go_field.tag["json"].split(",")
        inline = "inline" in options
        marks = markers(go_field.comment)
        proto = re.match(r"\w+,(\d+),", go_field.tag.get("protobuf", "") + ",")
        return Field(
            name=snake_case(go_field.type.rsplit(".", 1)[-1].lstrip("*")) if inline else json_name,
            ref=self._resolve(path, go_field.type),
            proto_number=int(proto[1]) if proto else 0,
            omit_empty="omitempty" in options,
            omit_zero="omitzero" in options,
            inline=inline,
            default_json=self._default(path, marks.get("default", [""])[0]),
            doc=description(go_field.comment),
            feature_gates=marks.get("featureGate", []),
        )

    def _default(self, path, text):
        if match := re.fullmatch(r"ref\((\w+)\)", text):
            return json.dumps(self._go[path].consts[match[1]].value)
        return text

    def _resolve(self, path, go_type):
        if go_type.startswith("*"):
            inner = self._resolve(path, go_type[1:])
            if inner.shape != "Plain":
                return inner  # a pointer to a slice or map adds nothing
            return TypeRef(inner.kind, "Pointer", inner.struct, inner.enum)
        if go_type == "[]byte":
            return TypeRef("Bytes")
        if go_type.startswith("[]"):
            inner = self._resolve(path, go_type[2:])
            return TypeRef(inner.kind, "Slice", inner.struct, inner.enum)
        if match := re.match(r"map\[[\w.]+\](.+)$", go_type):
            inner = self._resolve(path, match[1])
            shape = "MapOfSlices" if inner.shape == "Slice" else "Map"
            return TypeRef(inner.kind, shape, inner.struct, inner.enum)
        if go_type in _BUILTIN_KINDS:
            return TypeRef(_BUILTIN_KINDS[go_type])
        return self._resolve_named(path, go_type)

    def _resolve_named(self, path, go_type):
        owner, definition = self._find(path, go_type)
        name = go_type.rsplit(".", 1)[-1]
        if (owner, name) in config.SCALARS:
            return TypeRef(config.SCALARS[(owner, name)])
        if owner in config.STRING_PACKAGES:
            return TypeRef("String")
        if (owner, name) in self._structs:
            return TypeRef("Struct", struct=self._structs[(owner, name)])
        if definition is None:
            raise KeyError(f"{path}: unknown type {go_type} ({owner})")
        ref = self._resolve(owner, definition.underlying)
        if ref.kind == "String" and ref.shape == "Plain" and {"enum", "k8s:enum"} & markers(definition.comment).keys():
            ref.enum = self._enum(owner, definition)
        return ref

    def _enum(self, path, definition):
        docs = {}
        type_name = definition.underlying if definition.is_alias else definition.name
        for const in self._go[path].consts.values():
            if const.type == type_name and isinstance(const.value, str):
                text = _ENUM_SPACES.sub(" ", " ".join(const.comment)).strip()
                text = text[len(const.name) :].strip() if text.startswith(const.name) else text
                docs[const.value] = text
        return Enum(docs)
