import type { Logger } from "#base/logger";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/**
 * Minimum time between warnings, since a handler may send thousands of appends to a closed stream.
 */
const QUIET_MS = 10_000;

/** Logs a warning when a stream refuses a one-way send, since the sending handler gets no error. */
export function streamRefusalWarningTask(
  { services }: LeaderTaskContext,
  logger: Logger,
): LeaderTask {
  let quietUntilMs = 0;
  return {
    effectKinds: ["stream-send-refused"],
    start: () => undefined,
    onEffect(effect) {
      const nowMs = services.clock.monotonicMs();
      if (effect.kind !== "stream-send-refused" || nowMs < quietUntilMs) return;
      quietUntilMs = nowMs + QUIET_MS;
      const fields = { invocationId: effect.senderId, reason: effect.message };
      logger.warn(
        "A stream has refused what a handler sent without waiting for the answer",
        fields,
      );
    },
    close: () => undefined,
  };
}
