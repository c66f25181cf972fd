import { useCallback, useRef } from "preact/hooks";
import type { Kind } from "../api/kinds";
import type { Row } from "../api/table";
import { Age, Status } from "../components/States";
import { parseAge, toneOf } from "../lib/format";
import { objectHref } from "../lib/router";
import { isPhone } from "../lib/screen";
import { useVisibleRows } from "../lib/virtual";

export interface ShownColumn {
  name: string;
  description?: string;
  isName?: boolean;
  isAge?: boolean;
  /** Its cells are like "5m3s". */
  isDuration?: boolean;
  /** What is shown and sorted by. */
  value: (row: Row) => string | number;
}

interface Props {
  kind: Kind;
  columns: ShownColumn[];
  rows: Row[];
  /** A column's name, with "-" before it for descending order. */
  sort: string;
  onSort: (sort: string) => void;
  /** Absent unless the user is selecting. */
  selected?: Row[];
  onSelect: (rows: Row[]) => void;
}

/** As in the style sheet. */
const ROW_HEIGHT = 36;
const ROWS_MEASURED = 300;
/** Widths are in the unit ch, the width of a zero. */
const LETTER_WIDTH = 0.88;
const CELL_SPACE = 5;
const WIDEST_COLUMN = 56;
/** A message takes the width that the other columns leave. */
const NARROWEST_MESSAGE = 36;
/** The widest column beside a message, or on a phone. */
const WIDEST_IF_CROWDED = 20;
const STEPS: Record<string, number> = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 };

/** A Job's duration grows only while it runs. */
function grows(column: ShownColumn, row: Row): boolean {
  return /^\d/.test(String(column.value(row))) && (!column.name.endsWith("Duration") || row.cells.includes("Running"));
}

export function durationOf(column: ShownColumn, row: Row, now: number): number {
  return parseAge(String(column.value(row))) + (grows(column, row) ? now - row.read : 0);
}

function Cell({ column, row }: { column: ShownColumn; row: Row }) {
  if (column.isAge) return <Age time={row.time} />;
  const text = String(column.value(row));
  if (column.isDuration && grows(column, row)) return <Age time={row.read - parseAge(text)} />;
  const [, restarts, since] = (column.name === "Restarts" && /^(\d+) \((\w+) ago\)$/.exec(text)) || [];
  if (since)
    return (
      <span>
        {restarts} (<Age time={row.read - parseAge(since)} suffix=" ago" />)
      </span>
    );
  if (column.name === "Message") return <span class="message">{text}</span>;
  const hasTone = /^(Status|Phase)$/.test(column.name) || (column.name === "Type" && text === "Warning");
  if (text && hasTone) return <Status tone={toneOf(text)}>{text}</Status>;
  return <span class={column.name === "Ready" && toneOf(text) !== "good" ? "unready" : undefined}>{text}</span>;
}

/** A table that renders only the rows in view. Its columns have fixed widths, so that scrolling does not move them. */
export function Rows({ kind, columns, rows, sort, onSort, selected, onSelect }: Props) {
  const scroller = useRef<HTMLDivElement>(null);
  const hasMessage = columns.some(({ name }) => name === "Message");
  const keyOf = useCallback((index: number) => rows[index]?.key ?? "", [rows]);
  const { first, end, above, below, measure } = useVisibleRows(
    scroller,
    rows.length,
    ROW_HEIGHT,
    hasMessage ? keyOf : undefined,
  );
  // On a phone, an event's message fills the width, so its cell also says what it is about.
  const context = isPhone() ? columns.filter(({ name }) => name === "Type" || name === "Object") : [];
  const sample = rows.slice(0, ROWS_MEASURED);
  const isCrowded = isPhone() || hasMessage;
  const widths = columns.map(({ name, isAge, value }) => {
    if (name === "Message") return NARROWEST_MESSAGE;
    const longest = isAge ? 4 : Math.max(...sample.map((row) => String(value(row)).length));
    return Math.min(
      isCrowded ? WIDEST_IF_CROWDED : WIDEST_COLUMN,
      Math.max(name.length, longest) * LETTER_WIDTH + CELL_SPACE,
    );
  });
  const linked =
    columns.find((column) => column.isName) ?? columns.find((column) => column.name === "Reason") ?? columns[0];

  const moveFocus = (event: KeyboardEvent) => {
    const row = event.target instanceof Element ? event.target.closest("tr") : null;
    const step = STEPS[event.key];
    if (!row || !step) return;
    event.preventDefault();
    (step > 0 ? row.nextElementSibling : row.previousElementSibling)?.querySelector("a")?.focus();
  };

  return (
    <div class="rows card" ref={scroller}>
      <table aria-rowcount={rows.length + 1} style={{ minWidth: `${widths.reduce((a, b) => a + b, 0)}ch` }}>
        <thead>
          <tr>
            {columns.map(({ name, description }, index) => (
              <th
                key={name}
                style={{ width: name === "Message" ? undefined : `${widths[index]}ch` }}
                aria-sort={sort === name ? "ascending" : sort === `-${name}` ? "descending" : undefined}
              >
                <button type="button" title={description} onClick={() => onSort(sort === name ? `-${name}` : name)}>
                  {name}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody onKeyDown={moveFocus}>
          <tr style={{ height: `${above}px` }} />
          {rows.slice(first, end).map((row, index) => (
            <tr
              key={row.key}
              aria-rowindex={first + index + 2}
              data-index={first + index}
              ref={hasMessage ? measure : undefined}
            >
              {columns.map((column) => (
                <td key={column.name} title={column.isAge ? undefined : String(column.value(row))}>
                  {column.name === "Message" && context.length > 0 && (
                    <div class="context muted">
                      {context.map((each) => (
                        <Cell key={each.name} column={each} row={row} />
                      ))}
                    </div>
                  )}
                  {column === linked && selected && (
                    <input
                      type="checkbox"
                      aria-label={`Select ${row.name}`}
                      checked={selected.includes(row)}
                      onChange={() =>
                        onSelect(selected.includes(row) ? selected.filter((each) => each !== row) : [...selected, row])
                      }
                    />
                  )}
                  {column === linked ? (
                    <a href={objectHref({ resource: kind.id, namespace: row.namespace, name: row.name })}>
                      <Cell column={column} row={row} />
                    </a>
                  ) : (
                    <Cell column={column} row={row} />
                  )}
                </td>
              ))}
            </tr>
          ))}
          <tr style={{ height: `${below}px` }} />
        </tbody>
      </table>
    </div>
  );
}
