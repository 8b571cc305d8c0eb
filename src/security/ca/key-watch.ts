import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Conditions } from "#core/conditions/condition-table";

export interface AuthorityKeyWatchOptions {
  readonly scheduler: Scheduler;
  readonly conditions: Conditions;
  /** The time between checks while the key is available. */
  readonly intervalMs: number;
  /** Whether a running node has the key that signed this node's certificate. */
  isKeyThere(): Promise<boolean>;
}

/**
 * The delay before the first check, which lets connections come up, and between checks while the
 * key is missing.
 */
const SOON_MS = 5_000;

/** Warns as soon as no node can issue certificates. Returns a function that stops the watch. */
export function watchAuthorityKey(options: AuthorityKeyWatchOptions): () => void {
  const { scheduler, conditions, intervalMs, isKeyThere } = options;
  const soonMs = Math.min(SOON_MS, intervalMs);
  let next: ScheduledCall | undefined = scheduler.after(soonMs, () => void check());
  async function check(): Promise<void> {
    // Retry once, since the first request may have timed out because this node stalled.
    const isThere = await isKeyThere()
      .catch(isKeyThere)
      .catch(() => false);
    if (next === undefined) return;
    conditions.replace("AUTHORITY_KEY_MISSING", isThere ? [] : [{}]);
    next = scheduler.after(isThere ? intervalMs : soonMs, () => void check());
  }
  return () => {
    next?.cancel();
    next = undefined;
  };
}
