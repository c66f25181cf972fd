"""Makes the cases of extreme_values.py from the server's OpenAPI, which the field tables generate."""

import dataclasses
import json
import pathlib

from harness.processes import ROOT
from harness.differential.schema import at, load_seeds, places, value_at
from harness.differential.sweep import KEY, SweepGenerator

INT32 = [2**31 - 1, -2**31, 0]
LONGEST_SECONDS = (2**63 - 1) // 10**9
INT64 = [2**63 - 1, LONGEST_SECONDS, -2**63, 0]
# The bounds of RFC 3339, and those of 64 bits of nanoseconds since 1970 and from today.
DATES = ["9999-12-31T23:59:59Z", "2262-04-11T23:47:16Z", "2320-01-01T00:00:00Z", "0001-01-01T00:00:01Z"]
DURATIONS = ["2562047h47m16.854775807s", "-2562047h47m16.854775807s", "1ns"]
BY_TYPE = {
    "int32": INT32,
    "int64": INT64,
    "double": [1.7e308, -1.7e308, 5e-324, 0],
    "Quantity": ["1e100", "9223372036854775807m", "-1e100", "1n", "0"],
    "IntOrString": [*INT32, "2147483647%", "9223372036854775807%"],
    "Time": DATES,
    "MicroTime": [each.replace("Z", ".999999Z") for each in DATES],
    "Duration": DURATIONS,
}
BY_MARK = {"70000": [str(each) for each in INT32[:2] + INT64], "2030-01-01T00:00:00Z": DATES}
TEXTS = [*map(str, [*INT32[:2], *INT64, -1, 2**64, LONGEST_SECONDS + 1]), *DATES, *DURATIONS]
RESOURCES = ["cpu", "memory", "ephemeral-storage"]

TEMPLATE = {"metadata": {"labels": {"app": "seed"}}, "spec": {"containers": [
    {"name": "a", "image": "registry.k8s.io/pause:3.10", "resources": {"requests": {"cpu": "1m", "memory": "1Mi"}}}]}}
WORKLOAD = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "seed"},
            "spec": {"selector": {"matchLabels": {"app": "seed"}}, "template": TEMPLATE}}


@dataclasses.dataclass
class Case:
    title: str
    field: str  # "Probe.timeoutSeconds"
    variants: list  # of the scene's first object; the server gets the first one that it accepts
    others: list

    def named(self, name):
        text = json.dumps([self.variants, self.others]).replace("seed", name).replace('"generated"', f'"{name}"')
        return Case(self.title, self.field, *json.loads(text))


def load_scenes():
    scenes = [[WORKLOAD if each == "workload" else each for each in scene]
              for scene in load_seeds(pathlib.Path(__file__).with_name("scenes.yaml"))]
    for spec in (each.get("spec", {}) for scene in scenes for each in scene):
        if spec.get("template") == "template":
            spec["template"] = TEMPLATE
    return scenes


class Cases(SweepGenerator):
    """A field of a shared type gets all values where a scene has it, or else in the place nearest to an object's top."""

    def __init__(self, schemas, seed):
        self._scenes = load_scenes()
        own = [scene[0] for scene in self._scenes]
        super().__init__(schemas, own + load_seeds(ROOT / "test/differential/seeds.yaml"), seed)
        for kind, seeds in self._seeds_of.items():
            self._seeds_of[kind] = [each for each in seeds if each[0] in own] or seeds

    def _values(self, kind, path):
        declared, type_name = self.schemas.resolve(self.schemas.at(kind.schema, path))
        return BY_TYPE.get(type_name) or BY_TYPE.get(declared.get("format"), [])

    def _case(self, kind, seed, path, field, value):
        """The first variant also has the largest value in half of the seed's other numbers, so that sums overflow."""
        more = [(each, values[0]) for each in places(seed)
                if each[:2] != ("spec", "template") and (values := self._values(kind, each)) and self.random.random() < 0.5]
        changes = [[*more, (path, value)], [(path, value)]][self.random.randrange(2):]
        others = next((scene[1:] for scene in self._scenes if scene[0] is seed), [])
        return Case(f"{kind.name} {'.'.join(map(str, path))}={value}", field,
                    [self._with(seed, kind.schema, each) for each in changes], others)

    def all(self):
        fields = [(kind, path, ".".join(map(str, name))) for kind in self._seeds_of if kind.stored
                  for path, name, _ in self._fields(kind.schema) if self._values(kind, path)]
        self.random.shuffle(fields)
        swept, cases = set(), []
        for kind, general, field in sorted(fields, key=lambda each: (len(each[1]), "containers" not in each[1])):
            seed, path = self._nearest(kind, general)
            in_scene = "template" not in path and "metadata" not in path and value_at(seed, path[:-1]) is not None
            if field in swept and not in_scene:
                continue
            swept.add(field)
            is_amounts = path[-1] == KEY and self._values(kind, path) is BY_TYPE["Quantity"]
            for last in (value_at(seed, path[:-1]) or RESOURCES) if is_amounts else path[-1:]:
                cases += [self._case(kind, seed, (*path[:-1], last), field, value) for value in self._values(kind, path)]
        for seed, *_ in self._scenes:
            for path in places(seed):
                cases += [self._case(self.kind(seed), seed, path, path[-1], value) for value in BY_MARK.get(str(at(seed, path)), [])]
        self.random.shuffle(cases)
        return cases
