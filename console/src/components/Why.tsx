import type { ComponentChildren } from "preact";
import type { Explanation, Hop } from "../api/types";
import { objectHref } from "../lib/router";

const TONES = { healthy: "good", ready: "good", unknown: "plain", progressing: "warn", trouble: "bad" } as const;

/** Shows what the server has put between backticks as code. */
export function WithCode({ text }: { text: string }) {
  return <>{text.split("`").map((part, index) => (index % 2 ? <code key={part}>{part}</code> : part))}</>;
}

const VERDICTS = {
  healthy: "passes",
  ready: "passes",
  unknown: "not checked",
  progressing: "waits",
  trouble: "stops here",
} as const;

function Route({ hops }: { hops: Hop[] }) {
  return (
    <ol class="route" aria-label="Route of the request">
      {hops.map(({ name, health, text, object }, index) => (
        <li key={`${index} ${name}`} class={TONES[health]} data-health={health}>
          <strong>{object ? <a href={objectHref(object)}>{name}</a> : name}</strong>
          <span class="verdict">{VERDICTS[health]}</span>
          <span>
            <WithCode text={text} />
          </span>
        </li>
      ))}
    </ol>
  );
}

export function Why({ explanation, heading }: { explanation: Explanation; heading?: ComponentChildren }) {
  const { health, cause, remedy, culprit, hops } = explanation;
  // The server states the trouble first. After a colon it gives the cause, which may be long.
  const colon = TONES[health] === "good" ? -1 : cause.indexOf(": ");
  return (
    <div class={`why ${TONES[health]}`} data-health={health}>
      {heading}
      <p class="cause">
        {colon < 0 ? cause : cause.slice(0, colon + 2)}
        {colon >= 0 && <span class="detail">{cause.slice(colon + 2)}</span>}
      </p>
      {(remedy || culprit) && (
        <p class="remedy">
          <WithCode text={remedy} /> {culprit && <a href={objectHref(culprit)}>Open the {culprit.kind}</a>}
        </p>
      )}
      {hops && !heading && <Route hops={hops} />}
    </div>
  );
}
