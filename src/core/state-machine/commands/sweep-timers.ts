import type { CommandOf, SleepTimer } from "../command.ts";
import { listOpenSleep } from "../notifications.ts";
import type { Turn } from "../turn.ts";

/**
 * Visits timers from before the partition listed its sleeps; see `open-sleeps.ts`. It checks each
 * against its invocation, which may have ended or run again since the leader read the timer.
 */
export function applySweepTimers(turn: Turn, command: CommandOf<"sweep-timers">): void {
  const { timers } = turn.state;
  timers.setSweptToMs(Math.max(timers.sweptToMs() ?? 0, command.upToMs));
  for (const timer of command.timers) {
    if (isDead(turn, timer)) timers.remove(timer);
    else listOpenSleep(turn, timer);
  }
}

/** A timer with the incarnation 0 does not say to which run it belongs, so it completes any. */
function isDead({ state }: Turn, { invocationId, incarnation }: SleepTimer): boolean {
  const status = state.invocations.get(invocationId);
  if (status === undefined || status.kind === "completed") return true;
  return incarnation !== 0 && incarnation !== status.metadata.incarnation;
}
