import type { Explanation } from "../api/types";
import { Card } from "../components/States";
import { Why, WithCode } from "../components/Why";
import { Entry } from "./Timeline";

/** An explanation, with the change that may have caused the trouble. */
export function Explained({ explanation }: { explanation: Explanation }) {
  const change = explanation.change ?? explanation.changeWithoutRevert;
  return (
    <>
      <Why explanation={explanation} />
      {change && (
        <Card title="The last change of an object involved">
          <ol class="timeline">
            <Entry key={change.revision} change={change} withObject />
          </ol>
          {explanation.change?.nextStep && (
            <p>
              A revert alone does not reach the pods. <WithCode text={explanation.change.nextStep} />
            </p>
          )}
        </Card>
      )}
    </>
  );
}
