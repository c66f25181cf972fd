import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { asApiError } from "../../api/client";
import { SearchField } from "../../components/SearchField";
import { Await, Empty } from "../../components/States";
import { count } from "../../lib/format";
import { useKeyed } from "../../lib/hooks";
import { useParameter } from "../../lib/router";
import { isPhone } from "../../lib/screen";
import { useStore } from "../../lib/store";
import { useVisibleRows } from "../../lib/virtual";
import { type PodContainer, useContainers } from "./containers";
import { downloadLogs, LONGEST_TEXT, LogBuffer, type LogLine, MOST_LINES } from "./logBuffer";
import type { Subject } from "./subject";

/** As in the style sheet. */
const LINE_HEIGHT = 20;
const COLOURS = 6;
const LENGTHS = [500, 5000, MOST_LINES] as const;
/** Wrapped lines differ in height, so all of them are rendered. */
const MOST_WRAPPED = 2000;
/** Without TLS there is no HTTP/2, and a browser opens six connections. The page's watches take three. */
const MOST_STREAMS = location.protocol === "https:" ? 30 : 2;

/** Stays at the end while the user has not scrolled up. */
function Lines({ lines, withSource, wraps }: { lines: LogLine[]; withSource: boolean; wraps: boolean }) {
  const [sources] = useState<string[]>([]);
  const colourOf = (source: string) =>
    (sources.includes(source) ? sources.indexOf(source) : sources.push(source) - 1) % COLOURS;
  const scroller = useRef<HTMLDivElement>(null);
  const follows = useRef(true);
  const visible = useVisibleRows(scroller, wraps ? 0 : lines.length, LINE_HEIGHT);
  const { first, end, above, below } = wraps ? { ...visible, first: -MOST_WRAPPED, end: lines.length } : visible;
  useLayoutEffect(() => {
    if (follows.current && lines.length > 0) scroller.current?.scrollTo({ top: scroller.current.scrollHeight });
  }, [lines, wraps]);
  const noteScroll = ({ currentTarget: box }: { currentTarget: HTMLElement }) => {
    follows.current = box.scrollHeight - box.scrollTop - box.clientHeight < 2 * LINE_HEIGHT;
  };
  return (
    <div
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it.
      tabIndex={0}
      class={wraps ? "logs card wrapped" : "logs card"}
      ref={scroller}
      onScroll={noteScroll}
      role="log"
      aria-live="off"
      aria-label="Log"
    >
      {wraps && lines.length > MOST_WRAPPED && (
        <p class="muted">Only the last {count(MOST_WRAPPED, "line")} are shown wrapped.</p>
      )}
      <div style={{ paddingTop: `${above}px`, paddingBottom: `${below}px` }}>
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

function MergedLog({ name, containers }: { name: string; containers: PodContainer[] }) {
  const [search] = useParameter("q");
  const [only, setOnly] = useParameter("container");
  const [previous, setPrevious] = useParameter("previous");
  const [wrap, setWrap] = useParameter("wrap");
  const wraps = wrap ? wrap !== "0" : isPhone();
  const [length, setLength] = useParameter("lines");
  const tailLines = LENGTHS.find((each) => each === Number(length)) ?? LENGTHS[0];
  const [downloadFailure, setDownloadFailure] = useState("");
  const readable = containers.filter(
    ({ id, status }) => (!only || id === only) && (previous ? status.lastState?.terminated : status.containerID),
  );
  const buffer = useKeyed(`${only} ${previous} ${tailLines}`, () => new LogBuffer(previous !== "", tailLines));
  useEffect(() => buffer.follow(readable.slice(0, MOST_STREAMS)));
  useEffect(() => () => buffer.follow([]), [buffer]);
  const all = useStore(buffer);
  const failures = Object.entries(useStore(buffer.failures)).filter(([, failure]) => failure);
  const download = () => {
    setDownloadFailure("");
    downloadLogs(readable, previous !== "", `${name}.log`).catch((thrown) =>
      setDownloadFailure(asApiError(thrown).message),
    );
  };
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
        <label>
          <input type="checkbox" checked={wraps} onChange={() => setWrap(wraps ? "0" : "1")} /> Wrap
        </label>
        <select aria-label="Length" value={tailLines} onChange={(event) => setLength(event.currentTarget.value)}>
          {LENGTHS.map((each) => (
            <option key={each} value={each}>
              Last {count(each, "line")}
            </option>
          ))}
        </select>
        <button type="button" disabled={readable.length === 0} onClick={download}>
          Download
        </button>
        {readable.length > MOST_STREAMS && (
          <span class="muted">
            Following {MOST_STREAMS} of {readable.length} containers.
          </span>
        )}
      </div>
      {downloadFailure && <p class="failure">The download failed: {downloadFailure}</p>}
      {failures.map(([id, failure]) => (
        <p key={id} class="failure">
          The log of {id} cannot be read: {failure}
        </p>
      ))}
      {search && (
        <p class="muted" role="status">
          Found in {lines.length.toLocaleString("en")} of the {count(all.length, "line")} loaded, within the first{" "}
          {count(LONGEST_TEXT, "character")} of each. Load more lines, or download the whole log.
        </p>
      )}
      {readable.length > 0 && all.length === 0 && failures.length === 0 && <p class="muted">No lines yet.</p>}
      {readable.length === 0 && all.length === 0 ? (
        <Empty title={previous ? "No container has restarted" : "No container has started"} />
      ) : (
        <Lines lines={lines} withSource={!only && containers.length > 1} wraps={wraps} />
      )}
    </>
  );
}

export function Logs({ subject }: { subject: Subject }) {
  return (
    <Await value={useContainers(subject)}>
      {(containers) => <MergedLog name={subject.name.name} containers={containers} />}
    </Await>
  );
}
