"""CEL, expression by expression: each line of expressions.txt becomes a rule of a definition on both servers, which have to
agree on its errors, on its estimated cost, and on its value for one object."""

import itertools

import yaml

from . import normal
from .case import Difference
from .clusters import wait_until

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
# A refusal tells a rule's cost only between 1 and 100 times the limit, so the rule is put into lists of these lengths.
LENGTHS = (10, 1_000, 100_000, 10_000_000)
BATCH = 50


def definition(name, properties):
    schema = {"openAPIV3Schema": {"type": "object", "properties": properties}}
    return {"metadata": {"name": f"{name}s.cel.example.com"},
            "spec": {"group": "cel.example.com", "scope": "Cluster", "names": {"plural": f"{name}s", "kind": name.title()},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}


def causes(answer):
    found = answer.body.get("details", {}).get("causes", []) if answer.status == 422 else []
    return {cause["field"]: cause["message"] for cause in found if "contributed to" not in cause["message"]} or {"status": answer.status}


def compiled(cluster, schema, expression):
    """The errors of a rule, or what is said about its cost."""
    ruled = {**schema, "x-kubernetes-validations": [{"rule": f"[{expression}].size() == 1"}]}
    lists = {f"of{length}": {"type": "array", "maxItems": length, "items": ruled} for length in LENGTHS}
    found = causes(cluster.request("POST", f"{DEFINITIONS}?dryRun=All", definition("cost", lists)))
    errors = [message[message.index("ERROR"):] for message in found.values() if "ERROR" in str(message)]
    return {"errors": errors[0]} if errors else {"cost": [found[field] for field in sorted(found) if "exceeds" in str(found[field])]}


def is_cheap(answer):
    """Whether the rule compiles, and exceeds the limit at most in the longer lists and in total."""
    return "cost" in answer and len(answer["cost"]) <= len(LENGTHS)


def evaluated(cluster, name, schema, sample, expressions):
    """Each expression's value or error, as the message of a rule that never holds."""
    def ruled(expression):
        return {**schema, "x-kubernetes-validations": [{"rule": f"[{expression}].size() < 0", "message": "cannot be shown",
                                                        "messageExpression": f"('= ' + '%s').format([{expression}])"}]}

    properties = {f"e{number}": ruled(expression) for number, expression in enumerate(expressions)}
    created = cluster.request("POST", DEFINITIONS, definition(name, properties))
    if created.status != 201:
        raise RuntimeError(f"{cluster.name} refuses the rules: {causes(created)}")
    path = f"/apis/cel.example.com/v1/{name}s"
    wait_until(lambda: cluster.request("GET", path).status == 200, 30)
    body = {"apiVersion": "cel.example.com/v1", "kind": name.title(), "metadata": {"name": "a"}, **dict.fromkeys(properties, sample)}
    found = causes(cluster.request("POST", path, body))
    return [{"value": found.get(field, "").partition(": ")[2].removeprefix('"object": ')} for field in properties]


def run(pair, file, known):
    """Whether all is as expected. The file begins with a YAML document that has `schema` and `sample`."""
    head, _, lines = file.read_text(encoding="utf-8").partition("\n---\n")
    schema, sample = (yaml.safe_load(head)[name] for name in ("schema", "sample"))
    expressions = [line for line in lines.splitlines() if line and not line.startswith("#")]
    answers = [(expression, *(compiled(cluster, schema, expression) for cluster in pair)) for expression in expressions]
    usable = iter([expression for expression, upstream, ours in answers if is_cheap(upstream) and is_cheap(ours)])
    for number in itertools.count():
        if not (batch := list(itertools.islice(usable, BATCH))):
            break
        answers += zip(batch, *(evaluated(cluster, f"value{number}", schema, sample, batch) for cluster in pair))
    found = [Difference(expression, *each) for expression, upstream, ours in answers
             for each in normal.differences(normal.value(upstream), normal.value(ours))]
    found = [difference for difference in found if not known.has(difference)]
    for difference in found:
        print(f"{difference.situation}\n{difference}")
    print(f"{len(expressions)} expressions, {len(answers) - len(expressions)} of them evaluated, {len(found)} unexpected differences")
    return not found
