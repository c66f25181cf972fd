"""Tests of the parser and the naming rules: python3 -m unittest discover -s tools/apigen -p '*_test.py'"""

import os
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True

import apigen  # noqa: E402
import level  # noqa: E402
import structs  # noqa: E402
from go_parser import evaluate_constants, parse_package  # noqa: E402
from model import Model, description, markers  # noqa: E402
from structs import snake_case  # noqa: E402

GO_SOURCES = os.environ.get("TRIREME_GO_SOURCES")

_SOURCE = """
package v1

import (
	"k8s.io/x/other"
	meta "k8s.io/x/meta"
)

// Phase of a thing.
// +enum
type Phase string

type List map[string]Phase
type Alias = Phase

const (
	// PhaseOn is on.
	PhaseOn Phase = "On" // a trailing comment
	PhaseOff = Phase("Off")
	Prefix = "a.b/" + "c"
	Joined = Prefix + "-d"
	Limit int32 = 20
	Far = other.Name
	Call = compute("x")
)

const Single = "s"

// +genclient

// Thing has fields.
type Thing struct {
	meta.TypeMeta `json:",inline"`

	// Floating text belongs to nothing.

	// name of the thing.
	// +optional
	Name *string `json:"name,omitempty" protobuf:"bytes,1,opt,name=name"`
	Tags []string `json:"tags" patchStrategy:"merge" protobuf:"bytes,2,rep,name=tags"` // trailing
}

type Empty struct{}

func (t Thing) Method() string {
	type Hidden struct {
	}
	return ""
}
"""


class ParserTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory() as root:
            for path, text in (("k8s.io/x/v1", _SOURCE), ("k8s.io/x/other", 'package other\n\nconst Name = "far"\n')):
                folder = Path(root) / path
                folder.mkdir(parents=True)
                (folder / "types.go").write_text(text, encoding="utf-8")
                (folder / "types_test.go").write_text("type Unwanted struct{}", encoding="utf-8")
            packages = {path: parse_package([root], path) for path in ("k8s.io/x/v1", "k8s.io/x/other")}
        evaluate_constants(packages)
        cls.package = packages["k8s.io/x/v1"]

    def test_types(self):
        types = self.package.types
        self.assertEqual(set(types), {"Phase", "List", "Alias", "Thing", "Empty"})
        self.assertEqual(types["List"].underlying, "map[string]Phase")
        self.assertTrue(types["Alias"].is_alias)
        self.assertEqual(types["Empty"].fields, [])
        self.assertEqual(description(types["Thing"].comment), "Thing has fields.")

    def test_fields(self):
        meta, name, tags = self.package.types["Thing"].fields
        self.assertEqual((meta.name, meta.type), ("", "meta.TypeMeta"))
        self.assertEqual((name.name, name.type, name.tag["json"]), ("Name", "*string", "name,omitempty"))
        self.assertEqual(description(name.comment), "name of the thing.")
        self.assertEqual(tags.tag["patchStrategy"], "merge")

    def test_constants(self):
        values = {name: const.value for name, const in self.package.consts.items()}
        self.assertEqual(
            values,
            {
                "PhaseOn": "On",
                "PhaseOff": "Off",
                "Prefix": "a.b/c",
                "Joined": "a.b/c-d",
                "Limit": 20,
                "Far": "far",
                "Call": None,
                "Single": "s",
            },
        )
        self.assertEqual(self.package.consts["PhaseOff"].type, "Phase")
        self.assertEqual(self.package.imports["meta"], "k8s.io/x/meta")


class NamingTest(unittest.TestCase):
    def test_snake_case(self):
        for name, expected in {
            "nodeName": "node_name",
            "podIPs": "pod_ips",
            "clusterCIDR": "cluster_cidr",
            "podCIDRs": "pod_cidrs",
            "nonResourceURLs": "non_resource_urls",
            "targetWWNs": "target_wwns",
            "insecureSkipTLSVerify": "insecure_skip_tls_verify",
            "setHostnameAsFQDN": "set_hostname_as_fqdn",
            "hostPID": "host_pid",
            "systemUUID": "system_uuid",
            "namespace": "namespace_",
            "operator": "operator_",
            "$ref": "ref",
            "x-kubernetes-list-type": "x_kubernetes_list_type",
            "jsonPath": "json_path",
        }.items():
            self.assertEqual(snake_case(name), expected)

    def test_description(self):
        lines = [" One", " two.", "", " +optional", " TODO: later", " Three:", "   indented", " four", " ---", " hidden"]
        self.assertEqual(description(lines), "One two.\n\nThree:\n  indented\nfour")

    def test_markers(self):
        found = markers([" text", " +listType=map", " +listMapKey=a", " +listMapKey=b", " +optional", " +x:y=z,w=v"])
        self.assertEqual(found, {"listType": ["map"], "listMapKey": ["a", "b"], "optional": [""], "x:y": ["z,w=v"]})


class LevelTest(unittest.TestCase):
    def test_facts_are_read_back(self):
        text = level.join_facts("[]string", required=True, list="", enum=["any", "cert sign"], default='"a"')
        self.assertEqual(level.split_facts(text), {"[]string": "", "required": "", "enum": "any,cert sign", "default": '"a"'})

    def test_changes_name_a_new_type_without_its_fields(self):
        old = {"type": {"a.v1.A": ""}, "field": {"a.v1.A.x": "int32", "a.v1.A.y": "string"}, "gate": {"G": "beta on"}}
        new = {"type": {"a.v1.A": "", "a.v1.B": ""}, "field": {"a.v1.A.x": "int64", "a.v1.B.z": "string"}, "gate": {"G": "beta on"}}
        self.assertEqual(level.changes(old, new),
                         ["type: 1", "  + a.v1.B", "field: 2", "  ~ a.v1.A.x  int32  ->  int64", "  - a.v1.A.y  string"])


def field_of(api, struct, name):
    found = next(each for each in api.structs() if each.level_name == struct)
    return next((each for each in found.members() if each.json_name == name), None)


class TablesTest(unittest.TestCase):
    def test_a_field_joins_the_facts_of_both_tables(self):
        volumes = field_of(structs.Api(level.read()), "core.v1.PodSpec", "volumes")
        self.assertEqual((str(volumes.ref), volumes.proto_number, volumes.list_map_keys), ("[]corev1.Volume", 1, ["name"]))

    def test_tables_that_list_different_fields_are_refused(self):
        table = level.read()
        table["field"]["core.v1.PodSpec.future"] = "string"
        with self.assertRaisesRegex(ValueError, "core.v1.PodSpec.future"):
            structs.Api(table)
        table = level.read()
        del table["field"]["core.v1.PodSpec.hostUsers"]
        with self.assertRaisesRegex(ValueError, "core.v1.PodSpec.hostUsers"):
            structs.Api(table)

    def test_packages_that_lack_a_field_or_are_absent_change_only_descriptions(self):
        source = """package v1
// A pod's wishes.
type PodSpec struct {
\t// The node.
\tNodeName string `json:"nodeName"`
\tHostUsers unknown.Type `json:"hostUsers"`
}
"""
        with tempfile.TemporaryDirectory() as name:
            root = Path(name)
            (root / "k8s.io/api/core/v1").mkdir(parents=True)
            (root / "k8s.io/api/core/v1/types.go").write_text(source, encoding="utf-8")
            api = structs.Api(level.read())
            undescribed = Model([root]).describe(api)
            self.assertEqual(field_of(api, "core.v1.PodSpec", "nodeName").doc, "The node.")
            self.assertNotIn("core.v1.PodSpec.nodeName", undescribed)
            self.assertIn("core.v1.PodSpec.hostUsers", undescribed)
            apigen.generate([root], root / "some")
            apigen.generate([], root / "none")
            self.assertIn("host_users;", (root / "none/corev1.h").read_text())
            self.assertEqual((root / "some/corev1.h").read_text(), (root / "none/corev1.h").read_text())

    @unittest.skipUnless(GO_SOURCES, "needs the Go packages in TRIREME_GO_SOURCES")
    def test_the_go_packages_number_fields_as_the_table_does(self):
        def numbers(table):
            return {name: level.split_facts(facts).get("proto") for name, facts in table["member"].items()}

        committed = numbers(level.read(structs.TABLE))
        read = numbers(Model([GO_SOURCES]).structs_table(level.read()))
        self.assertGreater(len(read), 1000)
        self.assertEqual(read, {name: committed.get(name) for name in read})


class AtomicStructsTest(unittest.TestCase):
    def test_server_side_apply_knows_those_of_the_level(self):
        api = Path(__file__).resolve().parents[2] / "src/api"
        marked = re.findall(r"^type\t(\S+)\t.*map=atomic", (api / "level.tsv").read_text(), re.MULTILINE)
        listed = re.search(r"kWholeStructs\[\] = \{(.*?)\}", (api / "managed/shape.cc").read_text(), re.DOTALL)
        self.assertCountEqual(re.findall(r'"(.*)"', listed[1]), marked)


if __name__ == "__main__":
    unittest.main()
