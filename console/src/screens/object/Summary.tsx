import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { AS_TABLE, request } from "../../api/client";
import { kindNamed } from "../../api/kinds";
import { cellText } from "../../api/table";
import type { Condition, Explanation, KubeNode, KubeObject, Labels, Table } from "../../api/types";
import { NodeUsage } from "../../components/NodeUsage";
import { Age, Card, Facts } from "../../components/States";
import { fromBase64 } from "../../lib/base64";
import { useInterval, useLoad } from "../../lib/hooks";
import { href, objectHref } from "../../lib/router";
import { Explained } from "../Explained";
import { ContainerList } from "./ContainerList";
import { Events } from "./Events";
import { Relations } from "./Relations";
import { Rules } from "./Rules";
import { Runs } from "./Runs";
import type { Subject } from "./subject";

const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

function Details({ subject: { kind, path, object, version } }: { subject: Subject }) {
  const { data: table } = useLoad(path, (signal) => request<Table>(path, { accept: AS_TABLE, signal }), version);
  const { creationTimestamp, labels = {}, ownerReferences = [], finalizers = [], namespace = "" } = object.metadata;
  const cells = table?.rows?.[0]?.cells ?? [];
  const columns = (table?.columnDefinitions ?? []).flatMap(({ name }, index): [string, ComponentChildren][] =>
    /^(Name|Age|Created At)$/.test(name) ? [] : [[name, cellText(cells[index])]],
  );
  const owners = ownerReferences.map(({ apiVersion, kind: ownerKind, name, uid }) => {
    const owner = kindNamed(apiVersion, ownerKind);
    const url = owner && objectHref({ resource: owner.id, namespace: owner.namespaced ? namespace : "", name });
    return (
      <div key={uid}>
        {ownerKind} <a href={url}>{name}</a>
      </div>
    );
  });
  const chips = Object.entries(labels).map(([key, value]) => (
    <a key={key} class="chip" href={href(["list", kind.id], { labels: `${key}=${value}` })}>
      {key}={value}
    </a>
  ));
  return (
    <Card title="Details">
      <Facts
        rows={[
          ...columns,
          ["Created", <Age key="age" time={creationTimestamp} suffix=" ago" />],
          ["Owner", owners.length ? owners : ""],
          ["Finalizers", finalizers.join(", ")],
          ["Labels", chips.length ? chips : ""],
        ]}
      />
    </Card>
  );
}

function Conditions({ conditions }: { conditions: Condition[] }) {
  return (
    <Card title="Conditions">
      <ul class="notices">
        {conditions.map(({ type, status, reason, message, lastTransitionTime }) => (
          <li key={String(type)}>
            <span>
              <strong>{String(type)}</strong> {String(status)}
            </span>
            <span class="muted">
              <Age time={lastTransitionTime} suffix=" ago" />
            </span>
            {(message || reason) && <p class="muted">{String(message || reason)}</p>}
          </li>
        ))}
      </ul>
    </Card>
  );
}

function decoded(base64: string): string {
  return fromBase64(base64) ?? "(binary data)";
}

/** With `secret`, the values are hidden until the user asks for them, and then pass through it. */
function Values({ title, values, secret }: { title: string; values: Labels; secret?: (value: string) => string }) {
  const [revealed, setRevealed] = useState(false);
  const entries = Object.entries(values);
  if (entries.length === 0) return null;
  const toggle = secret && (
    <button type="button" onClick={() => setRevealed(!revealed)}>
      {revealed ? "Hide values" : "Show values"}
    </button>
  );
  return (
    <Card title={title} aside={toggle}>
      <dl class="values">
        {entries.map(([key, value]) => (
          <div key={key}>
            <dt>{key}</dt>
            <dd>{secret ? (revealed ? secret(value) : "••••••••") : value}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}

export function Summary({ subject }: { subject: Subject }) {
  const { kind, name, object, path, version } = subject;
  const ask = (signal: AbortSignal) => request<Explanation>("/console/api/why", { query: { ...name }, signal });
  // What is not watched, such as the Secret that a pod waits for, is found by the interval.
  const everything = version + useInterval(10);
  const { data: explanation } = useLoad(path, ask, everything);
  const { [LAST_APPLIED]: _copy, ...annotations } = object.metadata.annotations ?? {};
  const { data = {} } = object as KubeObject & { data?: Labels };
  const isSecret = kind.id === "secrets";
  // A custom kind may have anything in this place.
  const conditions = Array.isArray(object.status?.conditions)
    ? object.status.conditions.filter((each) => each?.type)
    : [];
  return (
    <>
      {explanation && (explanation.health !== "unknown" || explanation.note || explanation.hops) && (
        <Explained explanation={explanation} />
      )}
      <Rules subject={subject} />
      <Relations subject={subject} version={everything} />
      <div class="columns">
        <div>
          <Details subject={subject} />
          <ContainerList subject={subject} />
          {kind.id === "nodes" && (
            <Card title="Usage">
              <NodeUsage node={object as KubeNode} />
            </Card>
          )}
          {(isSecret || kind.id === "configmaps") && (
            <Values title="Data" values={data} secret={isSecret ? decoded : undefined} />
          )}
          <Values title="Annotations" values={annotations} secret={isSecret ? String : undefined} />
        </div>
        <div>
          <Runs runs={explanation?.runs ?? []} />
          <Events subject={subject} />
          {conditions.length > 0 && <Conditions conditions={conditions} />}
        </div>
      </div>
    </>
  );
}
