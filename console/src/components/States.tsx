import type { ComponentChildren, FunctionComponent } from "preact";
import { ApiError } from "../api/client";
import type { Tone } from "../lib/format";
import { age } from "../lib/format";
import { type Loaded, useLoad, useNow } from "../lib/hooks";

export function Loading() {
  return (
    <p class="state loading" role="status">
      Loading…
    </p>
  );
}

export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="state">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

const TITLES: Record<number, string> = { 0: "No connection", 403: "Not allowed", 404: "Not found" };

export function Failure({ error }: { error: ApiError }) {
  return (
    <div class="state" role="alert">
      <strong>{TITLES[error.code] ?? "The request failed"}</strong>
      <p>{error.message}</p>
    </div>
  );
}

/** Shows `children` of the data, or why there is none. */
export function Await<T>({ value, children }: { value: Loaded<T>; children: (data: T) => ComponentChildren }) {
  if (value.error) return <Failure error={value.error} />;
  return value.data === undefined ? <Loading /> : children(value.data);
}

/** A component whose code is fetched when it is first shown. */
export function lazy<Props extends object>(load: () => Promise<FunctionComponent<Props>>): FunctionComponent<Props> {
  let loaded: FunctionComponent<Props> | undefined;
  const fetchCode = async () => {
    loaded ??= await load().catch(() => {
      throw new ApiError(0, "A part of the console could not be loaded. Reload the page.");
    });
    return loaded;
  };
  return (props) => {
    const { error } = useLoad("", fetchCode);
    const Component = loaded;
    if (Component) return <Component {...props} />;
    return error ? <Failure error={error} /> : <Loading />;
  };
}

export function Status({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return <span class={`status ${tone}`}>{children}</span>;
}

export function Age({ time, suffix = "" }: { time: string | number | undefined; suffix?: string }) {
  const now = useNow();
  const date = new Date(time ?? Number.NaN);
  if (Number.isNaN(date.getTime())) return null;
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {age(date.getTime(), now)}
      {suffix}
    </time>
  );
}

export function Card({
  title,
  children,
  aside,
}: {
  title: string;
  children: ComponentChildren;
  aside?: ComponentChildren;
}) {
  return (
    <section class="card" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** Names and values side by side. Rows without a value are left out. */
export function Facts({ rows }: { rows: [string, ComponentChildren][] }) {
  return (
    <dl class="facts">
      {rows
        .filter(([, value]) => value !== "" && value !== undefined)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
