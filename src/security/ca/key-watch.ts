import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Conditions } from "#core/conditions/condition-table";

/** Options of `watchAuthorityKey`. */
export interface KeyWatchOptions {
  readonly scheduler: Scheduler;
  readonly conditions: Conditions;
  /** Time between two looks while the key is there. */
  readonly intervalMs: number;
  /** Whether a running node has the key that has signed the certificate of this one. */
  isKeyThere(): Promise<boolean>;
}

/** Before the first look, when connections have to be made, and while the key is missing. */
const SOON_MS = 5_000;

/** Warns as soon as no node can issue certificates. Returns how to stop. */
export function watchAuthorityKey(options: KeyWatchOptions): () => void {
  const { scheduler, conditions, intervalMs, isKeyThere } = options;
  const soonMs = Math.min(SOON_MS, intervalMs);
  let next: ScheduledCall | undefined = scheduler.after(soonMs, () => void look());
  async function look(): Promise<void> {
    // The first request may have timed out because this node stood still.
    const isThere = await isKeyThere()
      .catch(isKeyThere)
      .catch(() => false);
    if (next === undefined) return;
    conditions.replace("AUTHORITY_KEY_MISSING", isThere ? [] : [{}]);
    next = scheduler.after(isThere ? intervalMs : soonMs, () => void look());
  }
  return () => {
    next?.cancel();
    next = undefined;
  };
}
