import { assertNever } from "#base/assert";
import { NOTIFICATION_TYPES } from "#core/model/index";
import type { CommandOf, Timer } from "../command.ts";
import { fireClaimsTimer } from "../flow-control/claim-review.ts";
import { admitOrJoinGroup } from "../groups/member.ts";
import { fireGroupTimer } from "../groups/window.ts";
import { appendNotification } from "../notifications.ts";
import { fireStreamTimer } from "../streams/lifetime.ts";
import type { Turn } from "../turn.ts";

/**
 * Fires due timers. A timer does nothing if its invocation is gone or it has fired before:
 * completions are deduplicated by completion id and incarnation, and starts by the invocation's
 * status.
 */
export function applyFireTimers(turn: Turn, command: CommandOf<"fire-timers">): void {
  turn.state.streams.expect(
    command.timers.flatMap((each) => ("streamId" in each ? each.streamId : [])),
  );
  turn.state.limits.claims.expect(
    command.timers.flatMap((each) => (each.kind === "claims" ? each.invocationId : [])),
  );
  for (const timer of command.timers) fire(turn, timer);
}

function fire(turn: Turn, timer: Timer): void {
  turn.state.timers.remove(timer);
  switch (timer.kind) {
    case "sleep": {
      appendNotification(turn, timer.invocationId, {
        kind: "completion",
        type: NOTIFICATION_TYPES.sleep,
        completionId: timer.completionId,
        result: { kind: "void" },
        incarnation: timer.incarnation,
      });
      return;
    }
    case "start": {
      const status = turn.state.invocations.get(timer.invocationId);
      if (status?.kind !== "scheduled") return;
      if (status.metadata.executionTimeMs !== timer.timeMs) return;
      const { metadata, sinks } = status;
      const id = timer.invocationId;
      admitOrJoinGroup(turn, { id, metadata, sinks, resumed: undefined, inboxedAtMs: undefined });
      return;
    }
    case "claims":
      fireClaimsTimer(turn, timer.invocationId, timer.timeMs);
      return;
    case "group":
      fireGroupTimer(turn, timer);
      return;
    case "stream":
      fireStreamTimer(turn, timer);
      return;
    case "schedule":
      // The leader computes what is due, and proposes that as `fire-schedules`.
      return;
    default:
      assertNever(timer);
  }
}
