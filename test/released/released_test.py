#!/usr/bin/env python3
"""released_test.py PROGRAM FIXTURE: the data folder and the backup that a released program wrote open whole."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile


from harness.processes import START_TIMEOUT, exit_on_sigterm, wait_until
from server import NO_CONTROLLERS, all_objects, encryption_flags, serving

AUTHORITY = pathlib.Path("data/pki/ca.crt")


def lost(old, new, path):
    """The values of `old` that `new` lacks. A later release may add fields with defaults."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            if key != "resourceVersion":
                yield from lost(value, new.get(key), f"{path}.{key}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, pair in enumerate(zip(old, new, strict=True)):
            yield from lost(*pair, f"{path}[{index}]")
    elif old != new:
        yield f"{path}: was {json.dumps(old)[:200]}, is {json.dumps(new)[:200]}"


def is_kept_by_server(path, item):
    """Whether each start rewrites the object for the server's release or address."""
    return "kubernetes.io/bootstrapping" in item["metadata"].get("labels", {}) or path.endswith((
        "/default/services/kubernetes", "/default/endpoints/kubernetes", "/default/endpointslices/kubernetes",
        "/kube-public/configmaps/cluster-info", "/kube-system/configmaps/trireme-api-server-names"))


def check_contents(api, objects):
    now = all_objects(api)
    losses = [loss for path, item in objects.items() if not is_kept_by_server(path, item) for loss in lost(item, now.get(path), path)]
    assert not losses, "\n".join(losses)
    assert objects.keys() <= now.keys(), f"objects that the server keeps are missing: {objects.keys() - now.keys()}"
    review = api("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": pathlib.Path("token").read_text(encoding="utf-8")}})
    assert json.loads(review)["status"].get("authenticated"), f"the service account's token is refused: {review}"


def check_no_rollout(api, objects):
    """Today's controllers must recognize the old revisions, or an upgrade replaces the pods."""
    def of(resources, paths):
        return {path for path in paths if path.split("/")[-2] in resources}

    def is_observed(path):
        workload = json.loads(api("GET", path))
        return workload["status"].get("observedGeneration") == workload["metadata"]["generation"]

    workloads = of(("deployments", "statefulsets", "daemonsets"), objects)
    assert len(workloads) >= 3, f"the fixture lacks workloads: {workloads}"
    for path in workloads:
        status, body = api.send("PATCH", path, {"spec": {"minReadySeconds": 17}}, {"Content-Type": "application/merge-patch+json"})
        assert status == 200, f"{path} cannot be changed: {body}"
    assert wait_until(lambda: all(map(is_observed, workloads)), START_TIMEOUT, 0.2), "the controllers do not act"
    revisions = of(("replicasets", "controllerrevisions"), all_objects(api)) - objects.keys()
    assert not revisions, f"the upgrade has started rollouts: {revisions}"


def main():
    program, fixture = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
    exit_on_sigterm()
    with tempfile.TemporaryDirectory(prefix="trireme-released-") as folder:
        os.chdir(folder)
        shutil.unpack_archive(fixture)
        objects = json.loads(pathlib.Path("objects.json").read_bytes())
        authority = AUTHORITY.read_bytes()

        def check(source):
            with serving(program, NO_CONTROLLERS) as api:
                check_contents(api, objects)
            with serving(program) as api:
                check_no_rollout(api, objects)
            assert AUTHORITY.read_bytes() == authority, "the certificate authority was replaced"
            print(f"{source} opens with its {len(objects)} objects")

        check("the data folder")
        if pathlib.Path("backup").exists():
            shutil.rmtree("data")
            subprocess.run([program, "restore", "backup", "--data-dir=data", *encryption_flags()], check=True)
            check("the backup")


if __name__ == "__main__":
    main()
