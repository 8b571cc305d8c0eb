import type { ScheduledCall, Scheduler } from "#base/clock";
import { ageCacheBudgets, type CacheBudgets } from "#runtime/partition-store/index";

const INTERVAL_MS = 5 * 60_000;

/**
 * Evicts the cached rows that nothing has used for a while. Caches also remember which rows do not
 * exist, so a trickle of calls with new names would fill them with ended calls and deleted objects.
 *
 * @param replicas those whose stores share the budgets
 */
export function startCacheAging(
  scheduler: Scheduler,
  budgets: CacheBudgets,
  replicas: ReadonlyMap<number, { readonly store: { trim(): void } }>,
): ScheduledCall {
  const age = (): void => {
    timer = scheduler.after(INTERVAL_MS, age);
    ageCacheBudgets(budgets);
    for (const { store } of replicas.values()) store.trim();
  };
  let timer = scheduler.after(INTERVAL_MS, age);
  return { cancel: () => timer.cancel() };
}
