import type { Logger } from "#base/logger";
import type { LeaderTask, TaskContext } from "../leader-task.ts";

/** A handler may send thousands of appends to a stream that is closed. */
const QUIET_MS = 10_000;

/** Tells operators of sends to streams that were refused, since their handlers never hear of it. */
export function streamTask({ services }: TaskContext, logger: Logger): LeaderTask {
  let quietUntilMs = 0;
  return {
    effectKinds: ["stream-send-refused"],
    start: () => undefined,
    onEffect(effect) {
      const nowMs = services.clock.monotonicMs();
      if (effect.kind !== "stream-send-refused" || nowMs < quietUntilMs) return;
      quietUntilMs = nowMs + QUIET_MS;
      const facts = { invocationId: effect.senderId, reason: effect.message };
      logger.warn("A stream has refused what a handler sent without waiting for the answer", facts);
    },
    close: () => undefined,
  };
}
