import { asApiError, linesOf, pause, send } from "../../api/client";
import { builtInPath } from "../../api/kinds";
import { Store } from "../../lib/store";
import type { PodContainer } from "./containers";

export interface LogLine {
  number: number;
  /** RFC 3339 with nine digits of a second, so that texts compare as times do. */
  time: string;
  source: string;
  text: string;
}

const MOST_LINES = 20_000;
const LONGEST_TEXT = 4000;
const TAIL_LINES = 500;
// biome-ignore lint/suspicious/noControlCharactersInRegex: programs colour their output with these.
const ESCAPES = /\u001b\[[0-?]*[ -/]*[@-~]|[\u0000-\u0008\u000b-\u001f]/g;

/** The newest lines of several containers, merged by time. */
export class LogBuffer extends Store<LogLine[]> {
  /** By container ID. A restarted container has a new one, and its predecessor's lines stay. */
  readonly #streams = new Map<string, AbortController>();
  #pending: LogLine[] = [];
  #count = 0;

  constructor(readonly previous: boolean) {
    super([]);
  }

  /** Follows these containers, and no others. */
  follow(containers: PodContainer[]): void {
    const wanted = new Map(containers.map((each) => [`${each.id} ${each.status.containerID}`, each]));
    for (const [key, controller] of this.#streams) {
      if (wanted.has(key)) continue;
      controller.abort();
      this.#streams.delete(key);
    }
    for (const [key, container] of wanted) {
      if (this.#streams.has(key)) continue;
      const controller = new AbortController();
      this.#streams.set(key, controller);
      void this.#read(container, controller.signal);
    }
  }

  async #read({ id, namespace, pod, status }: PodContainer, signal: AbortSignal): Promise<void> {
    const path = `${builtInPath("v1", "pods", namespace, pod)}/log`;
    const options = { container: status.name, timestamps: "true", [this.previous ? "previous" : "follow"]: "true" };
    for (let newest = ""; !signal.aborted; await pause(2000, signal)) {
      // A stream that is resumed repeats the lines of its first second.
      const known = newest;
      try {
        const query = { ...options, ...(known ? { sinceTime: `${known.slice(0, 19)}Z` } : { tailLines: TAIL_LINES }) };
        for await (const lines of linesOf(await send(path, { query, accept: "*/*", signal }))) {
          for (const line of lines) {
            const [prefix = "", seconds, fraction = ""] = /^([\d-]{10}T[\d:]{8})(?:\.(\d+))?\S* ?/.exec(line) ?? [];
            newest = seconds ? `${seconds}.${fraction.padEnd(9, "0")}Z` : newest;
            if (!known || newest > known) this.#add(newest, id, line.slice(prefix.length));
          }
        }
        if (this.previous || !status.state.running) return;
      } catch (thrown) {
        const error = asApiError(thrown);
        if (signal.aborted || error.isTemporary) continue;
        if (!newest) this.#add(new Date().toISOString(), id, `The log cannot be read: ${error.message}`);
        return;
      }
    }
  }

  #add(time: string, source: string, text: string): void {
    if (this.#pending.length === 0) setTimeout(() => this.#publish(), 100);
    this.#pending.push({ number: this.#count++, time, source, text: text.slice(0, LONGEST_TEXT).replace(ESCAPES, "") });
    if (this.#pending.length > 2 * MOST_LINES) this.#pending = this.#pending.slice(-MOST_LINES);
  }

  #publish(): void {
    const lines = this.value.concat(this.#pending).sort((a, b) => (a.time === b.time ? 0 : a.time < b.time ? -1 : 1));
    this.#pending = [];
    this.set(lines.slice(-MOST_LINES));
  }
}
