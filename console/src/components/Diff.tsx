import { structuredPatch } from "diff";
import { useMemo } from "preact/hooks";

const CLASSES: Record<string, string> = { "+": "added", "-": "removed" };
/** Comparing texts that have little in common takes quadratic time. */
const MOST_MILLISECONDS = 1000;

export function Diff({ before, after }: { before: string; after: string }) {
  const patch = useMemo(
    () => structuredPatch("", "", before, after, "", "", { context: 3, timeout: MOST_MILLISECONDS }),
    [before, after],
  );
  if (!patch) return <p class="muted">The versions differ too much to compare.</p>;
  if (patch.hunks.length === 0) return <p class="muted">No difference.</p>;
  return (
    <div class="diff">
      {patch.hunks.map((hunk) => (
        <pre key={hunk.oldStart}>
          {hunk.lines.map((line, index) => (
            <div key={hunk.oldStart + index} class={CLASSES[line.charAt(0)]}>
              {line}
            </div>
          ))}
        </pre>
      ))}
    </div>
  );
}
