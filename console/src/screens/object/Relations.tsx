import { Card, Status } from "../../components/States";
import { toneOf } from "../../lib/format";
import { useLoad } from "../../lib/hooks";
import { href, objectHref } from "../../lib/router";
import { type Graph, hasRelations, loadGraph } from "./graph";
import type { Subject } from "./subject";

/** Heights are pixels. Widths are shares of a column, because the picture is as wide as the page. */
const ROW = 62;
const BOX_HEIGHT = 52;
const BOX_WIDTH = 0.84;

/** The list that has the rest of a column: for pods, only the subject's. */
function restHref(resource: string, { pods = "", name }: Subject): string {
  const query = new URLSearchParams(resource === "pods" ? pods.split("?")[1] : "");
  const filters = { labels: query.get("labelSelector") ?? "", fields: query.get("fieldSelector") ?? "" };
  return href(["list", resource], { ns: name.namespace, ...filters });
}

function Picture({ graph: { columns, edges }, subject }: { graph: Graph; subject: Subject }) {
  const rowsOf = ({ shown, more }: Graph["columns"][number]) => shown.length + (more > 0 ? 0.5 : 0);
  const height = ROW * Math.max(...columns.map(rowsOf));
  const width = columns.length - 1 + BOX_WIDTH;
  const places = new Map<string, { x: number; y: number }>();
  const box = (x: number, y: number) => ({
    left: `${(100 * x) / width}%`,
    width: `${(100 * BOX_WIDTH) / width}%`,
    top: `${y - BOX_HEIGHT / 2}px`,
    height: `${BOX_HEIGHT}px`,
  });

  const boxes = columns.flatMap((column, x) => {
    const yOf = (row: number) => (height - ROW * rowsOf(column)) / 2 + ROW * (row + 0.5);
    const links = column.shown.map((vertex, row) => {
      places.set(vertex.id, { x, y: yOf(row) });
      const isSubject = vertex.kind === subject.kind.kind && vertex.name === subject.name.name;
      return (
        <a
          key={vertex.id}
          href={objectHref(vertex)}
          style={box(x, yOf(row))}
          title={vertex.name}
          aria-current={isSubject ? "page" : undefined}
        >
          <small>
            {vertex.kind.replace("PersistentVolume", "")}{" "}
            {vertex.status && <Status tone={toneOf(vertex.status)}>{vertex.status}</Status>}
          </small>
          <span class={vertex.kind === "Pod" ? "ending" : undefined}>
            {vertex.name}
            {vertex.kind !== "Pod" && !subject.name.namespace && vertex.namespace && (
              <span class="muted"> in {vertex.namespace}</span>
            )}
          </span>
        </a>
      );
    });
    const rest = column.more > 0 && (
      <a
        key={column.shown[0]?.kind}
        class="rest"
        href={restHref(column.shown.at(-1)?.resource ?? "", subject)}
        style={{ ...box(x, yOf(column.shown.length)), height: "auto" }}
      >
        and {column.more} more
      </a>
    );
    return [...links, rest];
  });

  const curves = edges.flatMap(([fromId, toId]) => {
    const [from, to] = [places.get(fromId), places.get(toId)];
    if (!from || !to) return [];
    const start = from.x + BOX_WIDTH;
    const middle = (start + to.x) / 2;
    return `M${start} ${from.y}C${middle} ${from.y} ${middle} ${to.y} ${to.x} ${to.y}`;
  });
  return (
    <div class="graph">
      <div style={{ height: `${height}px`, minWidth: `${190 * width}px`, maxWidth: `${280 * width}px` }}>
        <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
          <path d={curves.join("")} />
        </svg>
        {boxes}
      </div>
    </div>
  );
}

export function Relations({ subject, version }: { subject: Subject; version: number }) {
  const { data } = useLoad(
    subject.path,
    async (signal) => (hasRelations(subject) ? loadGraph(subject, signal) : undefined),
    version,
  );
  if (!data || data.edges.length === 0) return null;
  return (
    <Card title="Relations">
      <Picture graph={data} subject={subject} />
    </Card>
  );
}
