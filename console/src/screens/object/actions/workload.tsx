import { useState } from "preact/hooks";
import { patch, request } from "../../../api/client";
import { builtInPath } from "../../../api/kinds";
import { controllerOf, selectorText } from "../../../api/pods";
import type { KubeObject, ObjectList, Workload } from "../../../api/types";
import { Confirm } from "../../../components/Confirm";
import { Await } from "../../../components/States";
import { count } from "../../../lib/format";
import { useLoad } from "../../../lib/hooks";
import type { ActionProps, Subject } from "../subject";
import { dataLossOf } from "./dataLoss";

interface Autoscaler extends KubeObject {
  spec: { scaleTargetRef: { kind: string; name: string } };
}

function scalingEffect(from: number, to: number): string {
  if (to === from) return `It has ${count(from, "replica")} now.`;
  if (to === 0) return "All pods are stopped, and it serves nothing until it is scaled up.";
  return to > from ? `This starts ${count(to - from, "more pod")}.` : `This stops ${count(from - to, "pod")}.`;
}

export function Scale({ subject, onClose }: ActionProps) {
  const { kind, name, path } = subject;
  const scale = useLoad("", (signal) => request<{ spec: { replicas?: number } }>(`${path}/scale`, { signal }));
  const autoscalers = useLoad("", (signal) =>
    request<ObjectList<Autoscaler>>(builtInPath("autoscaling/v2", "horizontalpodautoscalers", name.namespace), {
      signal,
    }),
  );
  const autoscaler = autoscalers.data?.items.find(
    ({ spec: { scaleTargetRef: target } }) => target.kind === kind.kind && target.name === name.name,
  );
  const [typed, setTyped] = useState<string>();
  const from = scale.data?.spec.replicas ?? 0;
  const replicas = typed ? Number(typed) : from;
  const dataLoss = replicas < from && dataLossOf(subject, "whenScaled");
  const run = replicas === from ? undefined : () => patch(`${path}/scale`, "merge", { spec: { replicas } });
  return (
    <Confirm title={`Scale ${name.name}`} action="Scale" run={run} onClose={onClose}>
      <Await value={scale}>
        {() => (
          <>
            <label>
              Replicas{" "}
              <input
                type="number"
                min={0}
                required
                value={typed ?? from}
                onInput={(event) => setTyped(event.currentTarget.value)}
              />
            </label>
            <p>{scalingEffect(from, replicas)}</p>
            {dataLoss && <p class="failure">{dataLoss}</p>}
            {autoscaler && <p>Autoscaler {autoscaler.metadata.name} will set the number again.</p>}
          </>
        )}
      </Await>
    </Confirm>
  );
}

function replacementEffect(object: KubeObject): string {
  const { spec } = object as KubeObject & {
    spec: Record<"strategy" | "updateStrategy", { type?: string } | undefined>;
  };
  const type = (spec.strategy ?? spec.updateStrategy)?.type;
  if (type === "OnDelete") return "Its pods are replaced only when they are deleted, because its strategy is OnDelete.";
  if (type === "Recreate") return "All of its pods are stopped before new ones start, so it is down for a while.";
  return "All of its pods are replaced, in a rolling update.";
}

export function Restart({ subject: { name, path, object }, onClose }: ActionProps) {
  const run = () => {
    const annotations = { "kubectl.kubernetes.io/restartedAt": new Date().toISOString() };
    return patch(path, "merge", { spec: { template: { metadata: { annotations } } } });
  };
  return (
    <Confirm title={`Restart ${name.name}?`} action="Restart" run={run} onClose={onClose}>
      <p>{replacementEffect(object)}</p>
    </Confirm>
  );
}

interface Revision {
  number: number;
  template: Workload["spec"]["template"];
}

/** The earlier pod templates, newest first. Deployments keep them in ReplicaSets, the others in ControllerRevisions. */
async function earlierRevisions({ kind, name, object }: Subject, signal: AbortSignal): Promise<Revision[]> {
  const resource = kind.id === "deployments.apps" ? "replicasets" : "controllerrevisions";
  const query = { labelSelector: selectorText((object as Workload).spec.selector) };
  type Keeper = Workload & { revision?: number; data?: Workload };
  const { items } = await request<ObjectList<Keeper>>(builtInPath("apps/v1", resource, name.namespace), {
    query,
    signal,
  });
  const revisions = items
    .filter((each) => controllerOf(each)?.uid === object.metadata.uid)
    .map((each) => {
      const { $patch: _directive, ...template }: Revision["template"] & { $patch?: string } = (each.data ?? each).spec
        .template;
      delete template.metadata.labels?.["pod-template-hash"];
      return {
        number: each.revision ?? Number(each.metadata.annotations?.["deployment.kubernetes.io/revision"]),
        template,
      };
    });
  return revisions.sort((a, b) => b.number - a.number).slice(1);
}

export function RollBack({ subject, onClose }: ActionProps) {
  const revisions = useLoad("", (signal) => earlierRevisions(subject, signal));
  const [chosen, setChosen] = useState(0);
  const value = revisions.data?.[chosen]?.template;
  const run = value && (() => patch(subject.path, "json", [{ op: "replace", path: "/spec/template", value }]));
  return (
    <Confirm title={`Roll ${subject.name.name} back?`} action="Roll back" run={run} onClose={onClose}>
      <Await value={revisions}>
        {(all) =>
          all.length === 0 ? (
            <p>It has no earlier revision.</p>
          ) : (
            <>
              <select
                aria-label="Revision"
                value={chosen}
                onChange={(event) => setChosen(Number(event.currentTarget.value))}
              >
                {all.map(({ number, template }, index) => (
                  <option key={number} value={index}>
                    Revision {number}: {template.spec.containers.map((each) => each.image).join(", ")}
                  </option>
                ))}
              </select>
              <p>It gets the pod template of this revision. {replacementEffect(subject.object)}</p>
            </>
          )
        }
      </Await>
    </Confirm>
  );
}
