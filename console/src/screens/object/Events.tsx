import { fieldIs, request, withQuery } from "../../api/client";
import { builtInPath } from "../../api/kinds";
import type { KubeEvent, KubeObject, ObjectList } from "../../api/types";
import { Age, Await, Card, Status } from "../../components/States";
import { useLoad } from "../../lib/hooks";
import type { Subject } from "./subject";

const EVENTS_SHOWN = 30;

/** By name, because a kubelet does not know the uid of its node, nor that of a static pod's mirror. */
export function eventsPath({ metadata }: KubeObject): string {
  const fieldSelector = fieldIs("involvedObject.name", metadata.name);
  return withQuery(builtInPath("v1", "events", metadata.namespace ?? "default"), { fieldSelector });
}

function lastSeen(event: KubeEvent): string {
  return event.series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;
}

export function Events({ subject: { kind, object, version } }: { subject: Subject }) {
  const path = eventsPath(object);
  const load = async (signal: AbortSignal) => {
    const { items } = await request<ObjectList<KubeEvent & { involvedObject: { kind: string } }>>(path, { signal });
    const own = items.filter((event) => event.involvedObject.kind === kind.kind).reverse();
    return own.sort((a, b) => Date.parse(lastSeen(b)) - Date.parse(lastSeen(a))).slice(0, EVENTS_SHOWN);
  };
  return (
    <Card title="Events">
      <Await value={useLoad(path, load, version)}>
        {(events) =>
          events.length === 0 ? (
            <p class="muted">No recent events.</p>
          ) : (
            <ul class="notices">
              {events.map((event) => {
                const times = event.series?.count ?? event.count ?? 1;
                return (
                  <li key={event.metadata.uid}>
                    <Status tone={event.type === "Warning" ? "warn" : "plain"}>{event.reason}</Status>
                    <span class="muted">
                      {times > 1 && `${times} times, `}
                      <Age time={lastSeen(event)} suffix=" ago" />
                    </span>
                    <p>{event.message}</p>
                  </li>
                );
              })}
            </ul>
          )
        }
      </Await>
    </Card>
  );
}
