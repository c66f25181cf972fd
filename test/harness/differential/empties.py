"""Requests without their empty lists and maps. Go tells those from absent ones in a few places; Trireme's types never do."""

from .schema import DROPPED, at, changed, places


def empty_places(schemas, kind, request):
    """The paths of the members of a body that are an empty list, map or byte string. An empty structure is not among them."""
    for path in places(request.body):
        if isinstance(path[-1], int) or at(request.body, path) not in ([], {}, ""):
            continue
        field = path
        if request.word == "json-patch":
            if path[1] != "value":
                continue
            pointer = request.body[path[0]].get("path", "").split("/")[1:]
            field = (*(int(key) if key.isdigit() else key for key in pointer), *path[2:])
        schema, _ = schemas.resolve(schemas.at(kind.schema, field))
        if schema.get("type") == "array" or schema.get("format") == "byte" or "additionalProperties" in schema:
            yield path


def without_empties(schemas, kind, requests):
    """The requests with null in these places, then with nothing there: a patch needs the former, an apply the latter."""
    for replacement in (None, DROPPED):
        variant = []
        for request in requests:
            body = request.body
            for path in empty_places(schemas, kind, request):
                body = changed(body, path, replacement)
            variant.append(request.with_body(body))
        if any(one.body != other.body for one, other in zip(variant, requests)):
            yield variant
