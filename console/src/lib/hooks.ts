import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { type ApiError, asApiError, pause } from "../api/client";
import { followChanges } from "../api/watch";
import { Store, useStore } from "./store";

export interface Loaded<T> {
  data?: T;
  error?: ApiError;
}

/** A slow answer is asked for again only after this many times its duration. */
const REST_FACTOR = 4;
const LONGEST_REST = 10_000;
const RETRY = 2000;

/** Runs `task` while the component is shown with this `key`. */
export function useTask(key: string, task: (signal: AbortSignal) => unknown): void {
  useEffect(() => {
    const controller = new AbortController();
    task(controller.signal);
    return () => controller.abort();
  }, [key]);
}

/**
 * The result of `load`. A new `key` starts afresh. A new `version`, or a temporary failure, loads again while
 * the old result is shown. One request is under way at a time.
 */
export function useLoad<T>(key: string, load: (signal: AbortSignal) => Promise<T>, version: unknown = 0): Loaded<T> {
  const [result, setResult] = useState<Loaded<T> & { key?: string }>({});
  const latest = useRef({ load, refresh: () => {} });
  latest.current.load = load;

  useTask(key, (signal) => {
    let running = false;
    let wanted = false;
    latest.current.refresh = async () => {
      wanted = true;
      if (running) return;
      for (running = true; wanted && !signal.aborted;) {
        wanted = false;
        const began = performance.now();
        let leastRest = 0;
        try {
          const data = await latest.current.load(signal);
          if (!signal.aborted) setResult({ key, data });
        } catch (thrown) {
          const error = asApiError(thrown);
          if (error.isTemporary) [wanted, leastRest] = [true, RETRY];
          if (!signal.aborted)
            setResult((old) => (error.isTemporary && old.key === key && old.data ? old : { key, error }));
        }
        await pause(Math.max(leastRest, Math.min(REST_FACTOR * (performance.now() - began), LONGEST_REST)), signal);
      }
      running = false;
    };
  });
  useTask(`${key} ${version}`, () => latest.current.refresh());
  return result.key === key ? result : {};
}

/** Counts up, at most twice a second, when a watch on one of the collections at `paths` reports a change. */
export function useChanges(paths: (string | undefined)[]): number {
  const [changes, setChanges] = useState(0);
  useTask(paths.join(" "), (signal) => {
    let waiting = false;
    const note = async () => {
      if (waiting) return;
      waiting = true;
      await pause(500, signal);
      waiting = false;
      if (!signal.aborted) setChanges((count) => count + 1);
    };
    for (const path of paths) if (path) void followChanges(path, note, signal);
  });
  return changes;
}

const clock = new Store(Date.now());
setInterval(() => document.hidden || clock.set(Date.now()), 1000);

/** The time, which advances once a second while the tab is visible. */
export function useNow(): number {
  return useStore(clock);
}

/** Counts up every `seconds` while the tab is visible, for what changes without an event. */
export function useInterval(seconds: number): number {
  const [ticks, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setTicks((count) => count + 1), seconds * 1000);
    return () => clearInterval(timer);
  }, [seconds]);
  return ticks;
}

export function useTitle(title: string): void {
  useLayoutEffect(() => {
    document.title = `${title} · Trireme`;
  }, [title]);
}

/** One value for each `key`. */
export function useKeyed<T>(key: string, make: () => T): T {
  return useMemo(make, [key]);
}
