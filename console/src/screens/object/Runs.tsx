import type { Run } from "../../api/types";
import { Age, Card, Status } from "../../components/States";
import { age } from "../../lib/format";

function outcomeOf({ ended, reason, exitCode, died }: Run) {
  if (!ended) return <Status tone="plain">Running</Status>;
  return (
    <Status tone={died ? "bad" : "plain"}>
      {reason}
      {died && exitCode ? ` (${exitCode})` : ""}
    </Status>
  );
}

/** The history from which an explanation takes its colour. Runs that all continue add nothing to the list of pods. */
export function Runs({ runs }: { runs: Run[] }) {
  if (!runs.some(({ ended }) => ended)) return null;
  return (
    <Card title="Runs">
      <ul class="notices">
        {runs.map((run) => (
          <li key={`${run.pod} ${run.container} ${run.started}`}>
            {outcomeOf(run)}
            <span class="muted">
              {run.ended ? "ended " : "started "}
              <Age time={run.ended ?? run.started} suffix=" ago" />
            </span>
            <p>
              {run.pod}
              {run.container && `/${run.container}`}, template {run.template}
              {run.readySeconds > 0 && `, ready for ${age(0, run.readySeconds * 1000)}`}
            </p>
          </li>
        ))}
      </ul>
    </Card>
  );
}
