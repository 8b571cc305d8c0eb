/** Connects flow control to the metrics and the log of the node. */
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { LimitRuleUsage } from "#core/api-types/limit-usage";
import type { Metrics } from "#platform/telemetry/index";
import type { CallGroupCounts, PartitionMetrics } from "#runtime/partition/index";

const LOG_EVERY_MS = 10_000;
const LOGGED_MAX = 1_000;

/**
 * Returns a callback that counts and logs calls that a limit has refused, since a refused send may
 * leave no other trace. Repeats within `LOG_EVERY_MS` are counted but not logged.
 */
export function createLimitRefusalRecorder(
  { limits }: Metrics,
  logger: Logger,
  clock: Clock,
): PartitionMetrics["onLimitRefused"] {
  const logged = new Map<string, { readonly atMs: number; skipped: number }>();
  return ({ refusedId, rule, cause, message }) => {
    limits.refusals.with(rule, cause).add();
    const atMs = clock.monotonicMs();
    const last = logged.get(`${cause} ${rule}`);
    if (last !== undefined && atMs - last.atMs < LOG_EVERY_MS) {
      last.skipped++;
      return;
    }
    if (logged.size >= LOGGED_MAX) logged.clear();
    logged.set(`${cause} ${rule}`, { atMs, skipped: 0 });
    logger.warn(`A limit has refused a call. ${message}`, {
      invocationId: refusedId,
      cause,
      refusedSinceLastLine: last?.skipped ?? 0,
    });
  };
}

export function observeLimits(
  { limits }: Metrics,
  clock: Clock,
  uses: () => readonly LimitRuleUsage[],
) {
  limits.waiting.from(() => uses().map(({ pattern, waiting }) => [[pattern], waiting]));
  limits.slots.from(() => uses().map(({ pattern, running }) => [[pattern], running]));
  limits.oldestWait.from(() =>
    uses().map(({ pattern, oldest_at: since }) => {
      const waitMs = since === null ? 0 : Math.max(0, clock.nowMs() - Date.parse(since));
      return [[pattern], waitMs / 1_000];
    }),
  );
  limits.used.from(() =>
    uses().flatMap(({ pattern, amounts }) =>
      amounts.map(({ kind, name, used, count }) => [[pattern, kind, name], used / count] as const),
    ),
  );
}

export function observeCallGroups(
  { limits }: Metrics,
  uses: () => ReadonlyMap<string, CallGroupCounts>,
) {
  limits.groups.from(() => Array.from(uses(), ([service, use]) => [[service], use.groups]));
  limits.groupWaiting.from(() => Array.from(uses(), ([service, use]) => [[service], use.waiting]));
}
