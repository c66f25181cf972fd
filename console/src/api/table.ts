import { parseAge, quantity } from "../lib/format";
import { Store } from "../lib/store";
import { type ApiError, AS_TABLE, asApiError, request } from "./client";
import type { Column, Table } from "./types";
import { follow } from "./watch";

/** Only what a list shows is kept of an object, because a list may have a hundred thousand. */
export interface Row {
  /** "namespace/name" */
  key: string;
  namespace: string;
  name: string;
  /** When the object was created; an event, when it was last seen. */
  time: number;
  /** When the server wrote the cells. */
  read: number;
  cells: string[];
}

export interface TableState {
  columns: Column[];
  /** In the order of their keys. */
  rows: Row[];
  /** How many rows are still to be read; undefined before the first page. */
  missing?: number;
  error?: ApiError;
}

/** The first page fills a screen; later ones trade the tab's peak memory for fewer requests. */
const FIRST_PAGE = 200;
const LATER_PAGES = 2500;
/** Changes are shown in batches. A long list takes longer to filter and sort, and so waits longer. */
const SHORTEST_BATCH = 100;
const ROWS_PER_MILLISECOND = 50;

export function cellText(cell: unknown): string {
  if (cell === null || cell === undefined || cell === "<none>") return "";
  return typeof cell === "object" ? JSON.stringify(cell) : String(cell);
}

/** The column that events have in place of "Age". */
export const LAST_SEEN = "Last Seen";

function rowsOf(table: Table, columns: Column[]): Row[] {
  const lastSeenAt = columns.findIndex((column) => column.name === LAST_SEEN);
  const read = Date.now();
  return (table.rows ?? []).map(({ cells, object: { metadata } }) => {
    const { namespace = "", name, creationTimestamp } = metadata;
    const time = lastSeenAt < 0 ? Date.parse(creationTimestamp) : read - parseAge(cellText(cells[lastSeenAt]));
    return { key: `${namespace}/${name}`, namespace, name, time, read, cells: cells.map(cellText) };
  });
}

/** The server's table of a collection, kept current by a watch. */
class LiveTable extends Store<TableState> {
  #columns: Column[] = [];
  #rows = new Map<string, Row>();
  #timer?: ReturnType<typeof setTimeout>;

  constructor(readonly path: string) {
    super({ columns: [], rows: [] });
  }

  async run(watches: boolean, signal: AbortSignal): Promise<void> {
    const list = () => this.#list(signal);
    const change = (type: string, table: Table) => this.#change(type, table);
    try {
      await (watches ? follow(this.path, { accept: AS_TABLE, list, change }, signal) : list());
    } catch (thrown) {
      this.set({ ...this.value, error: asApiError(thrown) });
    }
  }

  async #list(signal: AbortSignal): Promise<string> {
    // After a lost watch the old rows stay until the new ones are complete.
    const isFirst = this.value.missing === undefined;
    const rows = new Map<string, Row>();
    if (isFirst) this.#rows = rows;
    for (let next = ""; ;) {
      const query = { limit: next ? LATER_PAGES : FIRST_PAGE, continue: next };
      const table = await request<Table>(this.path, { query, accept: AS_TABLE, signal });
      this.#columns = table.columnDefinitions ?? this.#columns;
      for (const row of rowsOf(table, this.#columns)) rows.set(row.key, row);
      next = table.metadata.continue ?? "";
      if (!next) this.#rows = rows;
      if (isFirst || !next) this.#publish(next ? (table.metadata.remainingItemCount ?? 1) : 0);
      if (!next) return table.metadata.resourceVersion;
    }
  }

  #change(type: string, table: Table): void {
    for (const row of rowsOf(table, this.#columns)) {
      if (type === "DELETED") this.#rows.delete(row.key);
      else this.#rows.set(row.key, row);
    }
    this.#timer ??= setTimeout(
      () => this.#publish(0),
      Math.max(SHORTEST_BATCH, this.#rows.size / ROWS_PER_MILLISECOND),
    );
  }

  #publish(missing: number): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const rows = [...this.#rows.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    this.set({ columns: this.#columns, rows, missing });
  }
}

/** The live tables of one kind in several namespaces, as one. The failure of one does not stop the others. */
export class MergedTable extends Store<TableState> {
  readonly #parts: LiveTable[];

  constructor(paths: string[]) {
    super({ columns: [], rows: [] });
    this.#parts = paths.toSorted().map((path) => new LiveTable(path));
    for (const part of this.#parts) part.subscribe(() => this.#merge());
  }

  run(watches: boolean, signal: AbortSignal): void {
    for (const part of this.#parts) void part.run(watches, signal);
  }

  #merge(): void {
    const states = this.#parts.map((part) => part.value);
    if (states.some(({ missing, error }) => missing === undefined && !error)) return;
    const read = states.filter(({ missing }) => missing !== undefined);
    this.set({
      columns: read[0]?.columns ?? [],
      rows: ([] as Row[]).concat(...read.map(({ rows }) => rows)),
      missing: read.length > 0 ? read.reduce((sum, { missing = 0 }) => sum + missing, 0) : undefined,
      error: states.find(({ error }) => error)?.error,
    });
  }
}

const collator = new Intl.Collator("en", { numeric: true });

/** By number where both texts are quantities, else alphabetically with "pod-9" before "pod-10". */
function compareTexts(a: string, b: string): number {
  return quantity(a) - quantity(b) || collator.compare(a, b);
}

/** Each distinct value is ranked once, because comparing texts is slow and most columns have few values. */
export function sortRows(rows: Row[], keyOf: (row: Row) => string | number, descending: boolean): Row[] {
  const values = [...new Set(rows.map(keyOf))];
  values.sort((a, b) => (typeof a === "number" ? a - Number(b) : compareTexts(a, String(b))));
  const groups = new Map<string | number, Row[]>((descending ? values.reverse() : values).map((value) => [value, []]));
  for (const row of rows) groups.get(keyOf(row))?.push(row);
  return [...groups.values()].flat();
}
