import type { CommandOf } from "../command.ts";
import { purgeInvocation, purgeJournal } from "../completion.ts";
import type { Turn } from "../turn.ts";

/**
 * Removes results and journals whose retention has ended. It checks each again: since the leader
 * read the expiry, the id may have been purged, and may even be running again.
 */
export function applyPurgeExpired(turn: Turn, command: CommandOf<"purge-expired">): void {
  for (const expiry of command.expiries) {
    const { kind, invocationId: id, timeMs } = expiry;
    turn.state.timers.remove(expiry);
    const status = turn.state.invocations.get(id);
    if (status?.kind !== "completed") continue;
    if (status.completedAtMs + status.metadata.retention[`${kind}Ms`] > timeMs) continue;
    if (kind === "completion") purgeInvocation(turn, id, status);
    else purgeJournal(turn, id, status);
  }
}
