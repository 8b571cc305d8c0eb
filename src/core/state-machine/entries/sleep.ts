import { NOTIFICATION_TYPES } from "#core/model/index";
import type { Turn } from "../turn.ts";
import type { CommandIssuer, JournalCommandOf } from "./issuer.ts";

/** Sets a timer, or completes the sleep immediately if its time has passed. */
export function applySleep(
  turn: Turn,
  { id, status, draft }: CommandIssuer,
  { wakeUpTimeMs, completionId }: JournalCommandOf<"sleep">,
): void {
  if (wakeUpTimeMs <= turn.nowMs) {
    draft.appendCompletion(NOTIFICATION_TYPES.sleep, completionId, { kind: "void" });
    return;
  }
  const { incarnation } = status.metadata;
  const kind = "sleep";
  const timer = {
    kind,
    timeMs: wakeUpTimeMs,
    invocationId: id,
    completionId,
    incarnation,
  } as const;
  turn.state.timers.add(timer);
  draft.listSleep(timer);
  turn.effects.push({ kind: "set-timer", timer });
}
