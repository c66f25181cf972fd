"""What upstream publishes of its kinds: their fields, enumerations and the places where requests about them go."""

import collections
import copy

import yaml

NAMESPACE = "generated"
# Types whose JSON is not what their schema says, with values from right to wrong.
SCALARS = {
    "Quantity": ["1", "100m", "1Gi", "1.5", "10Pi", "1e3", "0", "0.0001", "-1", 2, "1.5Gi", "abc", "", "1gi", "+5", "100000000000000000000"],
    "IntOrString": [1, "50%", "http", 0, "100%", 80, "101%", -1, "", "abc%", 65536, "-5%", "A_b"],
    "Time": ["2026-01-01T00:00:00Z", "2026-01-01T01:00:00+01:00", None, "2026-01-01T00:00:00.5Z", "2026-01-01", "now", ""],
    "MicroTime": ["2026-01-01T00:00:00.000000Z", "2026-01-01T00:00:00.123456Z", None, "2026-01-01T00:00:00Z", "now", ""],
    "FieldsV1": [{}, {"f:spec": {}}],
    "RawExtension": [{}, {"a": 1}, "text"],
    "JSON": [{}, 1, "text", None, [1]],
}


class Kind:
    """One of upstream's resources with the seeds that its objects start from."""

    def __init__(self, group_version, resource, schema):
        self.group_version = group_version  # as in a path: api/v1, apis/apps/v1
        self.resource = resource["name"]
        self.name = resource["kind"]
        self.namespaced = resource["namespaced"]
        self.stored = "get" in resource["verbs"]  # reviews are only answered
        self.subresources = []
        self.schema = schema

    def collection(self, seed):
        namespace = seed.get("metadata", {}).get("namespace", NAMESPACE)
        return f"/{self.group_version}/namespaces/{namespace}/{self.resource}" if self.namespaced else f"/{self.group_version}/{self.resource}"


class Schemas:
    def __init__(self, cluster):
        self.kinds = {}  # by apiVersion and kind
        self.named = {}
        for group_version in cluster.request("GET", "/openapi/v3").body["paths"]:
            if not group_version.startswith(("api/", "apis/")) or group_version.count("/") != (1 if group_version.startswith("api/") else 2):
                continue
            self.named.update(cluster.request("GET", f"/openapi/v3/{group_version}").body["components"]["schemas"])
            self._read_resources(group_version, cluster.request("GET", f"/{group_version}").body)

    def _read_resources(self, group_version, listed):
        version = listed["groupVersion"]
        for resource in listed["resources"]:
            name, _, subresource = resource["name"].partition("/")
            if subresource:
                self.kinds[(version, name)].subresources.append(subresource)
            elif "create" in resource["verbs"]:
                group, _, only_version = version.rpartition("/")
                schema = self._schema_of(group, only_version, resource["kind"])
                kind = Kind(group_version, resource, schema)
                self.kinds[(version, name)] = self.kinds[(version, resource["kind"])] = kind

    def _schema_of(self, group, version, kind):
        wanted = {"group": group, "version": version, "kind": kind}
        return next((schema for schema in self.named.values() if wanted in schema.get("x-kubernetes-group-version-kind", [])), {})

    def resolve(self, schema):
        """The schema behind a reference, and the short name of its type ("" for a plain one)."""
        parts = schema.get("allOf") or ([schema] if "$ref" in schema else [])
        if not parts:
            return schema, ""
        name = parts[0]["$ref"].rpartition("/")[2]
        return self.named.get(name, {}), name.rpartition(".")[2]

    def member(self, schema, key):
        """The schema of the value at a key or an index."""
        schema, _ = self.resolve(schema)
        if isinstance(key, int):
            return schema.get("items", {})
        return schema.get("properties", {}).get(key) or schema.get("additionalProperties") or {}

    def at(self, schema, path):
        """The schema of the value at a path."""
        for key in path:
            schema = self.member(schema, key)
        return schema

    def field_at(self, schema, path):
        """The schema of the value at a path, the name of its field, and whether the value is an item of that field."""
        name = next((key for key in reversed(path) if isinstance(key, str)), "")
        return self.at(schema, path), name, bool(path) and isinstance(path[-1], int)

    def of_path(self, path):
        """The kind that a request's path is about."""
        parts = path.partition("?")[0].split("/")
        version = parts[2] if parts[1] == "api" else "/".join(parts[2:4])
        return next(self.kinds[(version, part)] for part in reversed(parts) if (version, part) in self.kinds)


def places(value, path=()):
    """The path of each member and item within a value, from the outside in."""
    members = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, member in list(members):
        yield (*path, key)
        yield from places(member, (*path, key))


def at(value, path):
    for key in path:
        value = value[key]
    return value


def value_at(value, path):
    """None where a path leads nowhere."""
    try:
        return at(value, path)
    except (KeyError, IndexError, TypeError):
        return None


def changed(value, path, new):
    """A copy with `new` at the path; DROPPED takes it away."""
    value = copy.deepcopy(value)
    parent = at(value, path[:-1])
    if new is DROPPED:
        del parent[path[-1]]
    elif isinstance(parent, list) and path[-1] == len(parent):
        parent.append(new)
    else:
        parent[path[-1]] = new
    return value


DROPPED = object()


class Corpus:
    """Values seen in valid objects, by the type or the name of their field."""

    def __init__(self, schemas, seeds):
        self._schemas = schemas
        self._values = collections.defaultdict(list)
        for seed in seeds:
            kind = schemas.kinds.get((seed["apiVersion"], seed["kind"]))
            if kind:
                for path in places(seed):
                    seen = self.like(*schemas.field_at(kind.schema, path))
                    if at(seed, path) not in seen:
                        seen.append(at(seed, path))

    def like(self, schema, field, is_item):
        return self._values[(self._schemas.resolve(schema)[1] or field, is_item)]


def load_seeds(path):
    return list(yaml.load_all(path.read_text(encoding="utf-8"), yaml.CSafeLoader))
