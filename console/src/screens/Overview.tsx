import { AS_TABLE, request } from "../api/client";
import { builtInPath, knownKind, pathOf, pluralOf } from "../api/kinds";
import { useNamespaces } from "../api/session";
import type { Explanation, KubeNode, ObjectList, ObjectName, Table } from "../api/types";
import { NodeUsage } from "../components/NodeUsage";
import { Age, Await, Card, Facts, Status } from "../components/States";
import { Why } from "../components/Why";
import { bytes, count, namespacesText } from "../lib/format";
import { useChanges, useInterval, useLoad, useTitle } from "../lib/hooks";
import { href, objectHref } from "../lib/router";

type Finding = Explanation & { object: ObjectName & { kind: string } };

interface Troubles {
  troubles: Finding[];
  /** What is unusual, but may be intended. */
  notes?: Finding[];
  unchecked?: string;
  unexamined: number;
}

interface ServerFacts {
  version: string;
  kubernetesVersion: string;
  store: string;
  storeBytes?: number;
  snapshotSchedule: string;
  lastSnapshot?: string;
  firstCertificate?: { name: string; expires: string; renewsItself: boolean };
  problems: string[];
}

const COUNTED = ["nodes", "pods", "deployments.apps", "services", "persistentvolumeclaims"];
const NODES_SHOWN = 8;

function Counts({ namespaces, version }: { namespaces: string[]; version: number }) {
  const load = (signal: AbortSignal) => {
    const counts = COUNTED.flatMap((id) => knownKind(id) ?? []).map(async (kind) => {
      let number = 0;
      for (const path of new Set(namespaces.map((namespace) => pathOf(kind, namespace)))) {
        const table = await request<Table>(path, { query: { limit: 1 }, accept: AS_TABLE, signal });
        number += (table.rows?.length ?? 0) + (table.metadata.remainingItemCount ?? 0);
      }
      return { kind, number };
    });
    return Promise.allSettled(counts);
  };
  const { data = [] } = useLoad(namespaces.join(), load, version);
  return (
    <div class="counts">
      {data
        .flatMap((result) => (result.status === "fulfilled" ? [result.value] : []))
        .map(({ kind, number }) => (
          <a key={kind.id} class="card" href={href(["list", kind.id])}>
            {kind.id === "persistentvolumeclaims" ? "Claims" : pluralOf(kind)}
            <strong>{number.toLocaleString("en")}</strong>
          </a>
        ))}
    </div>
  );
}

/** One at a time, because a kubelet runs only a few checks at once. */
async function loadTroubles(namespaces: string[], signal: AbortSignal): Promise<Troubles> {
  const parts: Troubles[] = [];
  for (const namespace of namespaces)
    parts.push(await request("/console/api/troubles", { query: { namespace }, signal }));
  return {
    troubles: parts.flatMap(({ troubles }) => troubles),
    notes: parts.flatMap(({ notes = [] }) => notes),
    unchecked: parts[0]?.unchecked,
    unexamined: parts.reduce((sum, { unexamined }) => sum + unexamined, 0),
  };
}

function TroubleList({ namespaces, version }: { namespaces: string[]; version: number }) {
  const load = (signal: AbortSignal) => loadTroubles(namespaces, signal);
  const found = useLoad(namespaces.join(), load, version);
  const total = found.data?.troubles.length;
  return (
    <Card title="Needs attention" aside={total ? <Status tone="bad">{total}</Status> : undefined}>
      <Await value={found}>
        {({ troubles, notes = [], unchecked = "", unexamined }) => (
          <div class="troubles">
            {troubles.length === 0 && (
              <Why
                explanation={{
                  health: notes.length + unexamined > 0 ? "unknown" : "ready",
                  cause: `Nothing in ${namespaces[0] ? namespacesText(namespaces) : "the cluster"} has trouble.`,
                  remedy: unchecked,
                }}
              />
            )}
            {[...troubles, ...notes].map(({ object, ...explanation }) => (
              <Why
                key={objectHref(object)}
                explanation={explanation}
                heading={
                  <h3>
                    <a href={objectHref(object)}>{object.name}</a>{" "}
                    <span class="muted">
                      {object.kind}
                      {object.namespace && ` in ${object.namespace}`}
                    </span>
                  </h3>
                }
              />
            ))}
            {unexamined > 0 && (
              <p class="muted">{count(unexamined, "more object")} not examined. Choose a namespace to see them.</p>
            )}
          </div>
        )}
      </Await>
    </Card>
  );
}

function Nodes({ version }: { version: number }) {
  const load = (signal: AbortSignal) =>
    request<ObjectList<KubeNode>>("/api/v1/nodes", { query: { limit: NODES_SHOWN }, signal });
  const nodes = useLoad("", load, version);
  if (nodes.error?.code === 403) return null;
  const more = nodes.data?.metadata.remainingItemCount;
  return (
    <Card title="Nodes" aside={more ? <a href={href(["list", "nodes"])}>{count(more, "more node")}</a> : undefined}>
      <Await value={nodes}>
        {({ items }) =>
          items.length === 0 ? (
            <p class="muted">The cluster has no nodes.</p>
          ) : (
            items.map((node) => {
              const { name } = node.metadata;
              const ready = node.status.conditions?.some((each) => each.type === "Ready" && each.status === "True");
              const cordoned = node.spec.unschedulable;
              return (
                <div key={name} class="node">
                  <div>
                    <a href={objectHref({ resource: "nodes", namespace: "", name })}>{name}</a>
                    <Status tone={ready ? (cordoned ? "warn" : "good") : "bad"}>
                      {ready ? (cordoned ? "Cordoned" : "Ready") : "Not ready"}
                    </Status>
                  </div>
                  {ready && <NodeUsage node={node} />}
                </div>
              );
            })
          )
        }
      </Await>
    </Card>
  );
}

function Server() {
  const facts = useLoad("", (signal) => request<ServerFacts>("/console/api/server", { signal }), useInterval(60));
  if (facts.error?.code === 403) return null;
  return (
    <Card title="Server">
      <Await value={facts}>
        {({
          version,
          kubernetesVersion,
          store,
          storeBytes,
          snapshotSchedule,
          lastSnapshot,
          firstCertificate: first,
          problems,
        }) => (
          <>
            {problems.map((cause) => (
              <Why key={cause} explanation={{ health: "trouble", cause, remedy: "" }} />
            ))}
            <Facts
              rows={[
                ["Version", `Trireme ${version}, Kubernetes ${kubernetesVersion}`],
                ["Store", storeBytes === undefined ? store : `${store}, ${bytes(storeBytes)}`],
                [
                  "Last snapshot",
                  lastSnapshot ? (
                    <Age key="age" time={lastSnapshot} suffix=" ago" />
                  ) : snapshotSchedule ? (
                    "none yet"
                  ) : (
                    "switched off"
                  ),
                ],
                [
                  "Certificates",
                  first &&
                    `${first.name} ends first, on ${first.expires.slice(0, 10)}${first.renewsItself ? "; it is renewed automatically" : ""}`,
                ],
              ]}
            />
          </>
        )}
      </Await>
    </Card>
  );
}

export function Overview() {
  const namespaces = useNamespaces();
  useTitle("Overview");
  const nodeChanges = useChanges(["/api/v1/nodes"]);
  // Most trouble shows in pods or events. The interval finds the rest, and what becomes trouble by lasting.
  const changes = useChanges(
    namespaces.length > 1 ? [] : ["pods", "events"].map((each) => builtInPath("v1", each, namespaces[0])),
  );
  const version = changes + nodeChanges + useInterval(10);
  return (
    <>
      <h1>Overview</h1>
      <Counts namespaces={namespaces} version={version} />
      <div class="columns">
        <div>
          <TroubleList namespaces={namespaces} version={version} />
        </div>
        <div>
          <Nodes version={nodeChanges} />
          <Server />
        </div>
      </div>
    </>
  );
}
