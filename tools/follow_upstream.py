#!/usr/bin/env python3
"""Starts upstream's kube-apiserver, writes the API level that it serves, and prints what differs from the committed one.

    tools/follow_upstream.py [PROGRAMS] [--write --go ROOT]

PROGRAMS is a folder with kube-apiserver (default: that of the differential tests).
ROOT holds the Go type packages of the same release or a newer one.
Without --write nothing is written, and the exit code is 1 when something differs. docs/api-level.md says how a release is followed.
"""

import argparse
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/apigen"))

import level  # noqa: E402
import structs  # noqa: E402
from harness.processes import SKIPPED  # noqa: E402
from harness.differential import clusters, schema  # noqa: E402
from model import Model  # noqa: E402

WRONG = {str: "A b!", int: -1}  # by the type of the value that they replace
# Members whose values differ between two servers of one release.
ALLOCATED = {"uid", "creationTimestamp", "managedFields", "resourceVersion", "clusterIP", "clusterIPs", "nodePort",
             "healthCheckNodePort", "controller-uid", "batch.kubernetes.io/controller-uid", "status", "extra"}


def compact(value):
    return json.dumps(value, separators=(",", ":"), sort_keys=True)


def items(server, path):
    return server.request("GET", path).body["items"]


def resources(server):
    """In the order of discovery: groups by priority, the preferred version first."""
    groups = server.request("GET", "/apis").body["groups"]
    rows = {}
    for version in ["v1", *(each["groupVersion"] for group in groups for each in group["versions"])]:
        listed = server.request("GET", f"/api/{version}" if version == "v1" else f"/apis/{version}").body["resources"]
        for each in sorted(listed, key=lambda each: each["name"]):
            if "/" in each["name"]:
                continue
            below = [other["name"].partition("/")[2] for other in listed if other["name"].startswith(each["name"] + "/")]
            rows[f"{version}/{each['name']}"] = level.join_facts(
                "", kind=each["kind"], namespaced=each["namespaced"], verbs=sorted(each["verbs"]), short=each.get("shortNames"),
                categories=each.get("categories"), subresources=sorted(below))
    return rows


def type_text(described):
    if reference := described.get("$ref") or described.get("allOf", [{}])[0].get("$ref"):
        return level.type_name(reference)
    if described.get("type") == "array":
        return "[]" + type_text(described["items"])
    if "additionalProperties" in described:
        return "map[]" + type_text(described["additionalProperties"])
    return described.get("format") or described.get("type", "any")


def types_and_fields(schemas, gates):
    types, fields = {}, {}
    for full_name, described in sorted(schemas.items()):
        name = level.type_name(full_name)
        types[name] = level.join_facts("", map=described.get("x-kubernetes-map-type"))
        for member, each in sorted(described.get("properties", {}).items()):
            values = each.get("enum") or each.get("items", {}).get("enum") or each.get("additionalProperties", {}).get("enum")
            fields[f"{name}.{member}"] = level.join_facts(
                type_text(each), required=member in described.get("required", ()), list=each.get("x-kubernetes-list-type"),
                keys=each.get("x-kubernetes-list-map-keys"), map=each.get("x-kubernetes-map-type"),
                patch=each.get("x-kubernetes-patch-strategy"), patch_key=each.get("x-kubernetes-patch-merge-key"), enum=values,
                default=each.get("default") and compact(each["default"]), gate=gates.get(f"{name}.{member}"))
    return types, fields


def leaves(value):
    """(path, value) of each scalar and each empty map or list."""
    for path in schema.places(value):
        leaf = schema.at(value, path)
        if not (isinstance(leaf, (dict, list)) and leaf):
            yield path, leaf


def dotted(path):
    return ".".join(map(str, path))


def defaults_and_validation(server, kinds):
    """Dry runs of the differential suite's valid objects: what the server adds, and what it says of each value made wrong."""
    for namespace in (schema.NAMESPACE, "limited"):
        server.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
        server.request("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts",
                       {"metadata": {"name": "default"}, "automountServiceAccountToken": False})
    defaults, validation = {}, {}
    for seed in schema.load_seeds(ROOT / "test/differential/seeds.yaml"):
        kind = kinds.get((seed["apiVersion"], seed["kind"]))
        if kind is None or not kind.stored:
            continue
        name = f"{seed['apiVersion']}/{seed['kind']}/{seed['metadata']['name']}"
        target = kind.collection(seed) + "?dryRun=All"
        created = server.request("POST", target, seed)
        given = dict(leaves(seed))
        for path, value in leaves(created.body) if created.status == 201 else ():
            if path not in given and value not in ({}, None) and not ALLOCATED & set(path) and path != ("metadata", "namespace"):
                defaults[f"{name} {dotted(path)}"] = compact(value)
        for path, value in given.items():
            if type(value) not in WRONG or path[0] in ("apiVersion", "kind") or path[:2] == ("metadata", "namespace"):
                continue
            answer = server.request("POST", target, schema.changed(seed, path, WRONG[type(value)]))
            if answer.status == 422:
                reasons = {cause.get("reason", "").removeprefix("FieldValue") for cause in answer.body["details"].get("causes", ())}
                validation[f"{name} {dotted(path)}"] = ",".join(sorted(reasons))
    return defaults, validation


def roles_and_bindings(server):
    prefix = "/apis/rbac.authorization.k8s.io/v1/"
    roles, bindings = {}, {}

    def name_of(found):
        return "/".join(filter(None, (found["metadata"].get("namespace"), found["metadata"]["name"])))

    for role in items(server, prefix + "clusterroles") + items(server, prefix + "roles"):
        verbs = {}
        for rule in role.get("rules") or ():
            targets = [f"{resource}.{group}".rstrip(".") for group in rule.get("apiGroups", ()) for resource in rule["resources"]]
            names = f"[{','.join(rule['resourceNames'])}]" if rule.get("resourceNames") else ""
            for target in targets + rule.get("nonResourceURLs", []):
                verbs.setdefault(target + names, set()).update(rule["verbs"])
        roles |= {f"{name_of(role)} {target}": ",".join(sorted(each)) for target, each in sorted(verbs.items())}
    for binding in items(server, prefix + "clusterrolebindings") + items(server, prefix + "rolebindings"):
        subjects = [f"{each['kind']}/{each['name']}" for each in binding.get("subjects") or ()]
        bindings[name_of(binding)] = level.join_facts(binding["roleRef"]["name"], subjects=subjects)
    return roles, bindings


def gates_and_metrics(server):
    """Of metrics those that upstream promises to keep; which others exist depends on what has happened."""
    text = server.request("GET", "/metrics").data.decode()
    gates = {name: f"{stage.lower() or 'ga'} {'on' if enabled == '1' else 'off'}" for name, stage, enabled in
             re.findall(r'^kubernetes_feature_enabled\{name="(\w+)",stage="(\w*)"\} (\d)', text, re.M)}
    metrics = {name: f"{stage.lower()} {kind}" for name, stage, kind in
               re.findall(r"^# HELP (\w+) \[(STABLE|BETA)\].*\n# TYPE \w+ (\w+)", text, re.M)}
    return gates, metrics


def admission_plugins(programs):
    text = subprocess.run([programs / "kube-apiserver", "--help"], check=True, capture_output=True, text=True).stdout
    found = re.search(r"--enable-admission-plugins[^(]*\(([^)]*)\).*list of admission plugins:([^.]*)\.", text)
    enabled, known = (re.findall(r"\w+", each) for each in found.groups())
    return {name: "on" if name in enabled else "off" for name in sorted(known)}


def observe(server, programs, model, committed):
    """`model`: the Go packages, which name the feature gates of fields. Without them the committed gates stay."""
    published = schema.Schemas(server)
    committed_gates = {name: level.split_facts(facts).get("gate") for name, facts in committed["field"].items()}
    types, fields = types_and_fields(published.named, model.feature_gates() if model else committed_gates)
    # No server describes options, tables and the bodies of webhooks. They stay as they are committed.
    unpublished = {name for name, facts in committed["type"].items() if facts == "unpublished" and name not in types}
    types |= {name: "unpublished" for name in committed["type"] if name in unpublished}
    fields |= {name: facts for name, facts in committed["field"].items() if name.rpartition(".")[0] in unpublished}
    defaults, validation = defaults_and_validation(server, published.kinds)
    roles, bindings = roles_and_bindings(server)
    gates, metrics = gates_and_metrics(server)
    version = server.request("GET", "/version").body
    flow_control = "/apis/flowcontrol.apiserver.k8s.io/v1/"
    return {
        "level": {"kubernetes": f"{version['major']}.{version['minor'].rstrip('+')}"},
        "resource": resources(server), "type": types, "field": fields, "default": defaults, "validation": validation,
        "gate": gates, "role": roles, "binding": bindings,
        "flowschema": {each["metadata"]["name"]: compact(each["spec"]) for each in items(server, flow_control + "flowschemas")},
        "prioritylevel": {each["metadata"]["name"]: compact(each["spec"])
                          for each in items(server, flow_control + "prioritylevelconfigurations")},
        "priorityclass": {each["metadata"]["name"]: str(each["value"])
                          for each in items(server, "/apis/scheduling.k8s.io/v1/priorityclasses")},
        "admission": admission_plugins(programs), "metric": metrics}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="?", type=pathlib.Path)
    parser.add_argument("--write", action="store_true", help="rewrite level.tsv and structs.tsv")
    parser.add_argument("--go", metavar="ROOT", help="Go type packages, for feature gates, protobuf numbers and constants")
    options = parser.parse_args()
    if options.write and not options.go:
        parser.error("--write needs --go")
    programs = options.programs.resolve() if options.programs else clusters.upstream_programs()[0]
    if programs is None or not (programs / "kube-apiserver").exists() or not shutil.which("etcd"):
        print("skipped: needs a folder with kube-apiserver (conda-forge: kubernetes-server), and etcd (Debian: etcd-server)")
        return SKIPPED
    newest = re.search(r'"v(1\.\d+)', (ROOT / "src/base/version.h").read_text())
    if not options.programs and newest and clusters.release_of(programs) != newest[1]:
        print(f"skipped: needs the kube-apiserver of {newest[1]}; name its folder in TRIREME_UPSTREAM_DIR")
        return SKIPPED
    model = Model([options.go]) if options.go else None
    committed = level.read()
    with tempfile.TemporaryDirectory() as folder:
        server = clusters.Upstream(pathlib.Path(folder) / "upstream", programs)
        with clusters.stopped_afterwards([server]):
            server.start(controllers=False)
            observed = observe(server, programs, model, committed)
    changes = level.changes(committed, observed)
    print("\n".join(changes) or "no difference")
    if options.write:
        level.write(observed, level.TABLE)
        level.write(model.structs_table(observed), structs.TABLE, structs.HEADER)
        sys.stderr.writelines(f"left out: {reason}\n" for reason in model.unread)
    return 1 if changes and not options.write else 0


if __name__ == "__main__":
    sys.exit(main())
