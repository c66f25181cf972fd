"""A control plane on the data folder `data` of the working directory, and what it holds."""

import contextlib
import json
import pathlib

from harness.control_plane import ControlPlane

KEYS = pathlib.Path("encryption.yaml")
NO_CONTROLLERS = "--controllers="


def encryption_flags():
    return [f"--encryption-provider-config={KEYS.resolve()}"] if KEYS.exists() else []


@contextlib.contextmanager
def serving(program, *flags, kill=False):
    """Yields the administrator's connection. With `kill` the server ends as in a crash."""
    server = ControlPlane(program, ".")
    try:
        yield server.must_start("--advertise-address=127.0.0.1", *encryption_flags(), *flags)
        if not kill:
            server.stop()
    finally:
        server.kill()


def root_of(version):
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def stored_resources(api, version):
    status, body = api.send("GET", root_of(version))
    return [resource for resource in json.loads(body)["resources"] if "watch" in resource["verbs"]] if status == 200 else []


def collection_of(version, resource, namespace):
    return root_of(version) + (f"/namespaces/{namespace}" if resource["namespaced"] else "") + f"/{resource['name']}"


def all_objects(api):
    """Every object by its path. Events are left out, because they expire."""
    groups = json.loads(api("GET", "/apis"))["groups"]
    return {f"{collection_of(version, resource, item['metadata'].get('namespace'))}/{item['metadata']['name']}": item
            for version in ["v1", *(group["preferredVersion"]["groupVersion"] for group in groups)]
            for resource in stored_resources(api, version) if resource["name"] != "events"
            for item in json.loads(api("GET", f"{root_of(version)}/{resource['name']}"))["items"]}
