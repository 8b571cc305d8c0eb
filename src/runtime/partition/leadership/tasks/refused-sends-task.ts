import type { Logger } from "#base/logger";
import { SERVICE_NOTICES } from "#core/conditions/service-notices";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/**
 * Minimum time between warnings, since a handler may send thousands of appends to a closed stream.
 */
const QUIET_MS = 10_000;

/** Reports a send or a signal that was refused, since its sender gets no error. */
export function refusedSendsTask({ services }: LeaderTaskContext, logger: Logger): LeaderTask {
  const quietUntilMs = new Map<string, number>();
  const warn = (text: string, fields: Record<string, string>): void => {
    const nowMs = services.clock.monotonicMs();
    if (nowMs < (quietUntilMs.get(text) ?? 0)) return;
    quietUntilMs.set(text, nowMs + QUIET_MS);
    logger.warn(text, fields);
  };
  return {
    effectKinds: ["stream-send-refused", "message-dropped"],
    start: () => undefined,
    onEffect(effect) {
      if (effect.kind === "stream-send-refused") {
        const fields = { invocationId: effect.senderId, reason: effect.message };
        warn("A stream has refused what a handler sent without waiting for the answer", fields);
      } else if (effect.kind === "message-dropped") {
        services.onMessageDropped?.(effect);
        warn("Stet has dropped a send or a signal for an invocation outside its tenant", {
          invocationId: effect.targetId,
          ...(effect.tenant !== undefined && { tenant: effect.tenant }),
          action: SERVICE_NOTICES.TENANT_MESSAGE_DROPPED.action,
        });
      }
    },
    close: () => undefined,
  };
}
