import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { SearchField } from "../../components/SearchField";
import { Await, Empty } from "../../components/States";
import { useKeyed } from "../../lib/hooks";
import { useParameter } from "../../lib/router";
import { useStore } from "../../lib/store";
import { useVisibleRows } from "../../lib/virtual";
import { type PodContainer, useContainers } from "./containers";
import { LogBuffer, type LogLine } from "./logBuffer";
import type { Subject } from "./subject";

/** As in the style sheet. */
const LINE_HEIGHT = 20;
const COLOURS = 6;
/** Without TLS there is no HTTP/2, and a browser opens six connections. The page's watches take three. */
const MOST_STREAMS = location.protocol === "https:" ? 30 : 2;

/** Stays at the end while the user has not scrolled up. */
function Lines({ lines, withSource }: { lines: LogLine[]; withSource: boolean }) {
  const [sources] = useState<string[]>([]);
  const colourOf = (source: string) =>
    (sources.includes(source) ? sources.indexOf(source) : sources.push(source) - 1) % COLOURS;
  const scroller = useRef<HTMLDivElement>(null);
  const follows = useRef(true);
  const { first, end, above, below } = useVisibleRows(scroller, lines.length, LINE_HEIGHT);
  useLayoutEffect(() => {
    if (follows.current && lines.length > 0) scroller.current?.scrollTo({ top: scroller.current.scrollHeight });
  }, [lines]);
  const noteScroll = ({ currentTarget: box }: { currentTarget: HTMLElement }) => {
    follows.current = box.scrollHeight - box.scrollTop - box.clientHeight < 2 * LINE_HEIGHT;
  };
  return (
    <div class="logs card" ref={scroller} onScroll={noteScroll} role="log" aria-live="off" aria-label="Log">
      {lines.length === 0 && <p class="muted">No lines.</p>}
      <div style={{ paddingTop: above, paddingBottom: below }}>
        {lines.slice(first, end).map(({ number, time, source, text }) => (
          <div key={number}>
            <time title={time}>{time && new Date(time).toLocaleTimeString("en-GB")}</time>{" "}
            {withSource && <span class={`source-${colourOf(source)}`}>{source} </span>}
            {text}
          </div>
        ))}
      </div>
    </div>
  );
}

function MergedLog({ containers }: { containers: PodContainer[] }) {
  const [search] = useParameter("q");
  const [only, setOnly] = useParameter("container");
  const [previous, setPrevious] = useParameter("previous");
  const readable = containers.filter(
    ({ id, status }) => (!only || id === only) && (previous ? status.lastState?.terminated : status.containerID),
  );
  const buffer = useKeyed(`${only} ${previous}`, () => new LogBuffer(previous !== ""));
  useEffect(() => buffer.follow(readable.slice(0, MOST_STREAMS)));
  useEffect(() => () => buffer.follow([]), [buffer]);
  const all = useStore(buffer);
  const lines = useMemo(
    () => (search ? all.filter(({ text }) => text.toLowerCase().includes(search.toLowerCase())) : all),
    [all, search],
  );
  return (
    <>
      <div class="toolbar">
        <SearchField hint="Filter lines" />
        <select aria-label="Container" value={only} onChange={(event) => setOnly(event.currentTarget.value)}>
          <option value="">All containers</option>
          {containers.map(({ id }) => (
            <option key={id}>{id}</option>
          ))}
        </select>
        <label>
          <input type="checkbox" checked={previous !== ""} onChange={() => setPrevious(previous ? "" : "1")} /> Before
          the last restart
        </label>
        {readable.length > MOST_STREAMS && (
          <span class="muted">
            Following {MOST_STREAMS} of {readable.length} containers.
          </span>
        )}
      </div>
      {readable.length === 0 && all.length === 0 ? (
        <Empty title={previous ? "No container has restarted" : "No container has started"} />
      ) : (
        <Lines lines={lines} withSource={!only && containers.length > 1} />
      )}
    </>
  );
}

export function Logs({ subject }: { subject: Subject }) {
  return <Await value={useContainers(subject)}>{(containers) => <MergedLog containers={containers} />}</Await>;
}
