/** Buttons for the actions that can fix a cause of failures. */

import type { BulkOperationBody } from "#core/api-types/bulk";
import type { ProblemCause } from "#core/api-types/lists";
import { changeInvocation } from "../../api/calls.ts";
import { startOperation } from "../../api/operations.ts";
import { linkTo, updateUrlQuery } from "../../frame/router.ts";
import { formatCount } from "../../model/format.ts";
import { type HealthIssue, isProblemCause } from "../../model/issues.ts";
import { ActionButton } from "../../parts/action-button.tsx";

function onAll(cause: ProblemCause, body: BulkOperationBody): () => Promise<void> {
  return async () =>
    updateUrlQuery({ operation: (await startOperation({ ...body, show: cause.show })).id });
}

/** Shows the single most useful action for a problem, in its row of the list. */
export function PrimaryIssueAction({ issue }: { readonly issue: HealthIssue }) {
  if (!isProblemCause(issue)) {
    return (
      <a class="button" href={linkTo(["schedules", issue.name])}>
        Open schedule
      </a>
    );
  }
  const { state, held_by } = issue;
  if (held_by !== null) {
    return (
      <a class="button" href={linkTo(["invocations", held_by])}>
        See holder
      </a>
    );
  }
  if (state !== "failing" && state !== "paused") return null;
  const name = state === "paused" ? "Resume" : "Retry now";
  return <ActionButton name={name} run={onAll(issue, { verb: "resume" })} />;
}

/** Shows, in the detail panel, all actions for the runs that share a failure cause. */
export function CauseActions({ cause }: { readonly cause: ProblemCause }) {
  const { state, count, held_by } = cause;
  const all = count === 1 ? "it" : `all ${formatCount(count)}`;
  const resume = onAll(cause, { verb: "resume" });
  return (
    <>
      {state === "failing" && (
        <>
          <ActionButton name={`Retry ${all} now`} run={resume} />
          <ActionButton name={`Pause ${all}`} run={onAll(cause, { verb: "pause" })} />
        </>
      )}
      {state === "paused" && <ActionButton name={`Resume ${all}`} run={resume} />}
      {(state === "paused" || state === "waiting") && (
        <ActionButton
          name="Resume elsewhere"
          warning="They continue on the latest deployment, which has to take the same steps so far."
          run={onAll(cause, { verb: "resume", deployment: "latest" })}
        />
      )}
      {state === "failed" && (
        <ActionButton
          name={`Restart ${all}`}
          warning="Each repeats all steps as a new run. Its idempotency key keeps the old error."
          run={onAll(cause, { verb: "restart-as-new", at_most: count })}
        />
      )}
      {held_by !== null && (
        <ActionButton
          name="Cancel the holder"
          warning="It ends, and so do the calls it waits for. The queue then moves on."
          run={() => changeInvocation(held_by, "cancel")}
        />
      )}
    </>
  );
}
