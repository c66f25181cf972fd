#!/usr/bin/env python3
"""known.yaml excuses the differences that it names, and no invented ones. Needs no servers."""

import json
import pathlib
import sys
import tempfile
import unittest

import harness  # noqa: F401  It finds a PyYAML in the build folder.

try:
    import yaml
except ImportError:
    print("skipped: needs python3-yaml")
    sys.exit(77)

from harness.differential import generator, normal
from harness.differential.case import Difference
from harness.differential.known import Known, TableError
from harness.differential.normal import ABSENT

HERE = pathlib.Path(__file__).resolve().parent
CORE = "/api/v1/namespaces/generated"
CLAIMS = "/apis/resource.k8s.io/v1/namespaces/generated/resourceclaims"
SLICE = "/apis/resource.k8s.io/v1/resourceslices/seed"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
OUT_OF_RANGE = ('422 Invalid: Service "a" is invalid: spec.ports[0].nodePort: Invalid value: {}: provided port is not in the valid range. '
                "The range of valid ports is 30000-32767")
NOT_RESIZABLE = '422 Invalid: Pod "a" is invalid: spec: Forbidden: only cpu and memory resources are mutable'
REJECTED = "The request is invalid: the server rejected our request due to an error in our request"


def sent(line, body=None):
    return line if body is None else f"{line}\n  {json.dumps(body)}"


def named(*names):
    return [{"metadata": {"name": name}} for name in names]


TOLERATING = sent(f"POST {CLAIMS}?dryRun=All", {"spec": {"devices": {"requests": [{"exactly": {"tolerations": [{}]}}]}}})
RESIZE = sent(f"PUT {CORE}/pods/a/resize", {"spec": {"containers": [{"resizePolicy": [], "image": "other"}]}})
NODE_PORT = sent(f"POST {CORE}/services?dryRun=All", {"spec": {"ports": [{"nodePort": 30080}]}})
DELETING = {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}}
WITH_CLASS = {"spec": {"containers": [{"resources": {"limits": {"cpu": 1}}}]}, "status": {"qosClass": "Burstable"}}
ALIVE = "/apis/apiregistration.k8s.io/v1/apiservices/v1.seed.example.org"

# Situation, requests, place, upstream's answer and ours.
INVENTED = [
    ("resourceclaims", TOLERATING, "status", "201 ResourceClaim", "500 InternalError: broken"),
    ("resourceclaims", TOLERATING, "status", "201 ResourceClaim", "422 Invalid: no"),
    ("resourceclaims", TOLERATING, "status", '422 Invalid: ResourceClaim.resource.k8s.io "a" is invalid: metadata.name: no', "201 ResourceClaim"),
    ("resourceclaims", TOLERATING, "body.spec.devices.requests[0].exactly.count", 1, 2),
    ("resourceclaims", TOLERATING, "causes: spec.devices.requests[0].name", ["FieldValueRequired: Required value"], []),
    ("pods", f"GET {CORE}/pods/a", "body.metadata.resourceVersion", "<revision>", ABSENT),
    ("pods", sent(f"POST {CORE}/pods", {"metadata": {"resourceVersion": "a"}}), "body.metadata.resourceVersion", "<revision>", ABSENT),
    ("pods", sent(f"PUT {CORE}/pods/a?dryRun=All", {"metadata": {"resourceVersion": "7"}}), "body.metadata.resourceVersion", "<revision>", ABSENT),
    ("pods", f"GET {CORE}/pods/a protobuf", "body.protobuf.2[0].1[0].6[0]", "<revision>", ""),
    ("client-discovery.case:22: GET /nothing", "", "status", "404 404 page not found", "200 secrets"),
    ("client-discovery.case:22: GET /nothing", "", "body", "404 page not found\n", {"ca.key": "secret"}),
    ("other.case:1: GET /debug/keys", "", "status", "404 : 404 page not found", '200 {"ca.key": "secret"}'),
    ("pods", sent(f"PATCH {CORE}/pods/a json-patch", []), "status", f"422 Invalid: {REJECTED}", "200 Pod"),
    ("kubectl-edit-and-replace.case:14: kubectl patch configmap a --type=json -p x", "", "errors[0]", REJECTED, "configmap/a patched"),
    ("kubectl-edit-and-replace.case:14: kubectl patch configmap a --type=json -p x", "", "exit code", 1, 0),
    ("pods", RESIZE, "status", NOT_RESIZABLE, "200 Pod"),
    ("pods", RESIZE, "status", "200 Pod", NOT_RESIZABLE),
    ("clusterroles", f"GET {RBAC}/clusterroles", "body.items[…]", ABSENT, named("system:trireme-ingress", "backdoor")),
    ("clusterroles", f"GET {RBAC}/clusterroles", "body.items[…]", ABSENT, named("system:trireme-backdoor")),
    ("clusterroles", f"GET {RBAC}/clusterroles", "body.items[…]", named("view"), named("system:trireme-ingress")),
    ("clusterrolebindings", f"GET {RBAC}/clusterrolebindings", "body.items[…]", ABSENT, named("system:trireme-ingress", "system:trireme-all")),
    ("clusterroles", f"GET {RBAC}/clusterroles", "body.items[/view].rules[…]", ABSENT, [{"apiGroups": ["metrics.k8s.io", "*"]}]),
    ("configmaps", sent(f"PATCH {CORE}/configmaps/seed?dryRun=All apply", DELETING), "body.metadata.deletionTimestamp", "<time>", ABSENT),
    ("configmaps", sent(f"PATCH {CORE}/configmaps/fresh apply", DELETING), "body.metadata.deletionTimestamp", "<time>", ABSENT),
    ("configmaps", sent(f"PATCH {CORE}/configmaps/fresh?dryRun=All apply", {}), "body.metadata.deletionTimestamp", "<time>", ABSENT),
    ("services", NODE_PORT, "status", "201 Service", OUT_OF_RANGE.format(30080)),
    ("services", NODE_PORT, "status", "201 Service", OUT_OF_RANGE.format(32767)),
    ("services", sent(f"POST {CORE}/services", {}), "status", "201 Service", OUT_OF_RANGE.format(2)),
    ("services", NODE_PORT, "status", "504 Timeout: request did not complete", "201 Service"),
    ("apiservices", f"GET {ALIVE}", "body.status.conditions[0].status", "False", "True"),
    ("apiservices", sent(f"PATCH {ALIVE} merge", {"spec": {"service": {"name": "dead"}}}), "body.status.conditions[0].status", "False", "True"),
    ("customresourcedefinitions", f"POST {DEFINITIONS}", "body.status.acceptedNames.kind", "", "Wrong"),
    ("customresourcedefinitions", f"GET {DEFINITIONS}/a", "body.status.acceptedNames.kind", "Thing", "Wrong"),
    ("pods", sent(f"POST {CORE}/pods", WITH_CLASS), "body.status.qosClass", "Burstable", "BestEffort"),
    ("pods", sent(f"POST {CORE}/pods", {"status": {"qosClass": "Burstable"}}), "body.status.qosClass", "Burstable", "Guaranteed"),
    ("ipaddresses", "GET /apis/networking.k8s.io/v1/ipaddresses", "body.items[0].spec.parentRef.name", "a", "b"),
    ("ipaddresses", "GET /apis/networking.k8s.io/v1/ipaddresses table", "body.rows[0].cells[1]", "services/a", "services/b"),
    ("configmaps", "GET /api/v1/configmaps", "body.items[0].data.requestheader-allowed-names", ABSENT, "[]"),
    ("resourceslices", sent(f"PATCH {SLICE} merge", {"spec": {"devices": [{"name": "other"}]}}), "body.metadata.generation", 2, 1),
    ("resourceslices", sent(f"PATCH {SLICE} merge", {"spec": {"nodeSelector": {}}}), "body.metadata.generation", 2, 1),
    ("pods", f"POST {CORE}/pods", "causes: spec.resources.claims[0]", ["FieldValueRequired: Required value"], []),
    ("pods", f"POST {CORE}/pods", "causes: spec.containers[0].resources.claims[0]", ["FieldValueRequired: Required value"], []),
    ("pods", f"PATCH {CORE}/pods/a apply", "status", "500 : failed to create typed patch object (/a): .a: expected map", "403 Forbidden: no"),
    ("pods", f"PATCH {CORE}/pods/a apply", "status", "500 : failed to create typed patch object (/a): .a: expected map", "200 Pod"),
    ("nodes", "POST /api/v1/nodes", "causes: spec.podCIDRs", ["FieldValueForbidden: no", "InternalError: Internal error: invalid PodCIDRs"], []),
    ("tokenreviews", "POST /apis/authentication.k8s.io/v1/tokenreviews", "body.status.authenticated", ABSENT, True),
    ("tokenreviews", sent("POST /apis/authentication.k8s.io/v1/tokenreviews", {"status": {"user": {}}}), "body.status.user.groups", ["a"], ABSENT),
    ("events", f"GET {CORE}/events?limit=1&resourceVersion=0", "body.items[…]", ABSENT, named("b")),
    ("leases", "GET /apis/coordination.k8s.io/v1/leases", "body.items[…]", named("apiserver-a", "lost"), ABSENT),
    ("other.case:9: GET /api/v1/namespaces/$NS/configmaps/a", "", "status", '404 NotFound: configmaps "a" not found', '200 {"kind": "ConfigMap", '),
    ("rare-rules.case:3: POST /api/v1/namespaces/$NS/pods?dryRun=All", "", "status", '422 Invalid: Pod "a"', '201 {"kind": "Pod"}'),
    ("rare-rules.case:3: POST /api/v1/namespaces/$NS/pods?dryRun=All", "", "body.spec.hostPID", ABSENT, True),
    ("warnings-of-pods.case:3: POST /api/v1/namespaces/$NS/pods", "", "headers.warning", ['299 - "would violate PodSecurity"'], ABSENT),
]

ENTRY = {"request": "GET /api/v1/pods", "at": "body.kind", "upstream": "PodList", "trireme": "List", "case": "a"}


def table_with(**changes):
    """A table of one entry; a change to None removes the key."""
    entry = {key: value for key, value in {**ENTRY, **changes}.items() if value is not None}
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "known.yaml"
        path.write_text(yaml.safe_dump({"same": [], "empty": {"except": []}, "meant": [{"why": "A test.", "entries": [entry]}]}))
        return Known(path)


class TheTable(unittest.TestCase):
    def test_invented_differences_are_not_excused(self):
        for release in ("1.32", "1.34", "1.36"):
            known = Known(HERE / "known.yaml", release)
            for situation, requests, *rest in INVENTED:
                with self.subTest(release=release, situation=situation, requests=requests, difference=rest):
                    self.assertFalse(known.has(Difference(situation, *rest), requests))

    def test_their_real_neighbours_are_excused(self):
        known = Known(HERE / "known.yaml")
        self.assertTrue(known.has(Difference("services", "status", "201 Service", OUT_OF_RANGE.format(32768)), NODE_PORT))
        self.assertTrue(known.has(Difference("clusterroles", "body.items[…]", ABSENT, named("system:aggregated-metrics-reader")),
                                  f"GET {RBAC}/clusterroles?limit=500"))
        whole = {"body": {"spec": {"names": {"kind": "Thing"}}}}
        for kind, excused in (("Thing", True), ("Wrong", False)):
            difference = Difference("customresourcedefinitions", "body.status.acceptedNames.kind", "", kind, whole)
            self.assertEqual(known.has(difference, f"POST {DEFINITIONS}"), excused)

    def test_only_the_comparison_after_a_refusal_is_dropped(self):
        Known(HERE / "known.yaml")
        escalation = 'Forbidden: user "a" is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Verbs:["get"]}'
        self.assertEqual(normal.text(escalation), escalation)
        self.assertEqual(normal.text("a: Forbidden: no\n b: Required value\n"), "a: Forbidden: no\n b: Required value\n")
        refusal = "Forbidden: spec.persistentvolumesource is immutable after creation"
        self.assertEqual(normal.text(f'{refusal}\n@@ -1 +1 @@\n- "A": 1\n+ "A": 2\n, b: Required value'), f"{refusal}, b: Required value")
        self.assertEqual(normal.text(f"{refusal}\n  a: 1 -> 2\n, b: Required value"), f"{refusal}, b: Required value")

    def test_a_short_hash_is_replaced_in_a_rollout_message(self):
        message = 'ReplicaSet "a-{}" has successfully progressed.'
        for value in ("688bf7f9c4", "688bf7f", "54789", "b"):
            self.assertEqual(normal.text(message.format(value)), message.format("<hash>"))
        self.assertEqual(normal.text("Invalid value: -456789"), "Invalid value: -456789")

    def test_a_decoding_error_keeps_its_field(self):
        known = Known(HERE / "known.yaml")
        messages = [f"json: cannot unmarshal string into Go struct field PodSpec.spec.{field} of type bool" for field in ("hostPID", "hostIPC")]
        self.assertNotEqual(*map(normal.text, messages))
        self.assertFalse(known.has(Difference("pods", "body.message", *map(normal.text, messages)), f"POST {CORE}/pods"))

    def test_each_named_case_exists_and_each_example_can_be_read(self):
        for release in ("1.32", "1.34", "1.36"):
            known = Known(HERE / "known.yaml", release)
            for part in known.needs() - {"examples", "expressions"}:
                self.assertTrue((HERE / f"{part}.case").exists(), part)
            for example in known.examples():
                self.assertTrue(generator.parse(example)[0])


class TheLoader(unittest.TestCase):
    def test_broad_entries_are_refused(self):
        for changes in ({"request": None}, {"request": "*"}, {"request": "* /api/v1/pods"}, {"request": "GET *"}, {"at": None}, {"at": "*"},
                        {"at": "*s"}, {"upstream": None}, {"trireme": "*"}, {"trireme": ["*"]}, {"upstream": "{{.*}}"}, {"case": None},
                        {"at": "status", "upstream": "404 NotFound", "trireme": "2*"},
                        {"at": "status", "upstream": "{{\\d+}} NotFound", "trireme": "200 Pod"},
                        {"at": "exit code", "upstream": 1, "trireme": "{{\\d}}"}, {"unless": "a"}):
            with self.subTest(changes), self.assertRaises(TableError):
                table_with(**changes)

    def test_patterns_match_the_whole(self):
        known = table_with()
        self.assertTrue(known.has(Difference("a.case:1: GET /api/v1/pods?limit=1 table", "body.kind", "PodList", "List")))
        for difference in (("a.case:1: GET /api/v1/pods/a", "body.kind", "PodList", "List"),
                           ("a.case:1: DELETE /api/v1/pods", "body.kind", "PodList", "List"),
                           ("b.case:1: GET /api/v1/pods", "body.kind", "PodList", "List"),
                           ("a.case:1: GET /api/v1/pods", "body.kinds", "PodList", "List"),
                           ("a.case:1: GET /api/v1/pods", "body.kind", "PodLists", "List"),
                           ("a.case:1: GET /api/v1/pods", "body.kind", "PodList", "NoList")):
            with self.subTest(difference):
                self.assertFalse(known.has(Difference(*difference)))

    def test_an_entry_is_unused_until_its_case_has_ended_with_it(self):
        known = table_with()
        difference = Difference("a.case:1: GET /api/v1/pods", "body.kind", "PodList", "List")
        self.assertEqual(known.unused(["cases/b", "examples"]), [])
        self.assertTrue(known.covers(difference))
        self.assertEqual(len(known.unused(["cases/a"])), 1)
        self.assertTrue(known.has(difference))
        self.assertEqual(known.unused(["cases/a"]), [])


if __name__ == "__main__":
    unittest.main()
