import type { AttemptEvent } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { NOT_SCHEDULED } from "../deadlines.ts";
import type { AttemptStreamDependencies } from "./attempt-stream-options.ts";

const PAUSE = { kind: "pause", cause: undefined, isAskedFor: true } as const;

/**
 * Ends an invocation's attempt for an operator's pause. A handler that shows no step may be
 * starting one, so it is asked to suspend too. It may also hang, so it gets only a grace period.
 * @param leaveWith abandons the attempt, if there is one, and reports the event
 */
export function endForPause(
  active: ActiveInvocation,
  { deadlines, limits }: Pick<AttemptStreamDependencies, "deadlines" | "limits">,
  leaveWith: (event: AttemptEvent) => void,
): void {
  const { stream } = active;
  if (stream === undefined) {
    leaveWith(active.limits?.owesStart === true ? { ...PAUSE, neverStarted: true } : PAUSE);
    return;
  }
  if (!stream.isInStep) {
    const fire = () => {
      if (active.stream === stream && !stream.isInStep) leaveWith(PAUSE);
    };
    deadlines.schedule({ dueMs: 0, heapIndex: NOT_SCHEDULED, fire }, limits.drainTimeoutMs);
  }
  stream.askToSuspend({ withholds: true });
}
