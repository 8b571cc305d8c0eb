import type { Logger } from "#base/logger";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/**
 * Minimum time between warnings, since a handler may send thousands of appends to a closed stream.
 */
const QUIET_MS = 10_000;

/** Reports a stream send or a signal that was refused, since its sender gets no error. */
export function refusedSendsTask({ services }: LeaderTaskContext, logger: Logger): LeaderTask {
  const quietUntilMs = new Map<string, number>();
  const warn = (text: string, fields: Record<string, string>): void => {
    const nowMs = services.clock.monotonicMs();
    if (nowMs < (quietUntilMs.get(text) ?? 0)) return;
    quietUntilMs.set(text, nowMs + QUIET_MS);
    logger.warn(text, fields);
  };
  return {
    effectKinds: ["stream-send-refused", "signal-refused"],
    start: () => undefined,
    onEffect(effect) {
      if (effect.kind === "stream-send-refused") {
        const fields = { invocationId: effect.senderId, reason: effect.message };
        warn("A stream has refused what a handler sent without waiting for the answer", fields);
      } else if (effect.kind === "signal-refused") {
        services.onSignalRefused?.(effect);
        warn("A tenant's call cannot signal, cancel or answer an invocation outside its tenant", {
          invocationId: effect.targetId,
          tenant: effect.tenant,
          action: 'If it should, give the sending service stet.scope = "shared", and send it again',
        });
      }
    },
    close: () => undefined,
  };
}
