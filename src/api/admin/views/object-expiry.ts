/** Computes when the objects of one partition expire, from the times stored in their rows. */
import {
  EXPIRY_FORECAST_BUCKETS,
  type ExpiryCounts,
  type ObjectExpiry,
} from "#core/api-types/expiry";
import { formatRfc3339, splitServiceInstanceKey } from "#core/model/index";
import type { ObjectExpiryTimes } from "#core/state-machine/objects/catalogue";
import type { InspectedPartition, PartitionState } from "#runtime/partition/index";

export interface ObjectExpiryQuery {
  readonly service: string;
  /** Idle time after which an object expires. If null, the objects are only counted. */
  readonly expiresAfterMs: number | null;
  /**
   * The paging cursor: the last object that the previous page scanned, as returned in its `next`.
   * Null for the first page.
   */
  readonly after: string | null;
}

export interface ObjectExpiryResponse extends ExpiryCounts {
  /** Number of rows that were read, including those of other services. */
  readonly rowCount: number;
  /** Cursor of the next page, or null at the end of the partition. */
  readonly next: string | null;
}

/** Rows per read. Calls can run between two reads. */
const READ_ROWS = 500;
const ANSWER_ROWS_MAX = 10_000;

/**
 * Returns the time from which an object counts as idle: the latest of `sinceMs`, its last write,
 * and when it was last queued for expiry. It is queued again if it was in use when due, or its
 * expiry handler failed.
 */
function idleSinceMs(sinceMs: number, times: ObjectExpiryTimes | undefined): number {
  return Math.max(sinceMs, times?.writtenAtMs ?? 0, times?.queuedAtMs ?? 0);
}

export function objectExpiryOf(state: PartitionState, instance: string): ObjectExpiry | undefined {
  const service = state.catalogue.services().get(splitServiceInstanceKey(instance).service);
  if (service?.expiresAfterMs === undefined || !state.objects.hasState(instance)) return undefined;
  const sinceMs = idleSinceMs(service.sinceMs, state.objects.times(instance));
  return {
    at: formatRfc3339(sinceMs + service.expiresAfterMs),
    handler: service.handler ?? null,
    is_walking: service.pass !== undefined,
  };
}

export async function countExpiringObjects(
  partition: InspectedPartition,
  { service, expiresAfterMs, after }: ObjectExpiryQuery,
  { nowMs }: { readonly nowMs: number },
): Promise<ObjectExpiryResponse> {
  const row = await partition.read((state) => state.catalogue.services().get(service));
  // If the service has no expiry setting yet, its objects have no write timestamps, so count their
  // idle time from now.
  const sinceMs = row?.expiresAfterMs === undefined ? nowMs : row.sinceMs;
  const tables = await partition.tables();
  const later = [...EXPIRY_FORECAST_BUCKETS.map(() => 0), 0];
  const counts = { objects: 0, at_once: 0, later, is_walking: row?.pass !== undefined };
  let [next, rowCount] = [after, 0];
  do {
    const page = await tables.instanceRows(next ?? undefined, READ_ROWS);
    rowCount += page.length;
    next = page.length < READ_ROWS ? null : (page.at(-1)?.instance ?? null);
    for (const { instance, value } of page) {
      if (!value.hasRows || splitServiceInstanceKey(instance).service !== service) continue;
      counts.objects++;
      if (expiresAfterMs === null) continue;
      const leftMs = idleSinceMs(sinceMs, value.times) + expiresAfterMs - nowMs;
      const bucket = EXPIRY_FORECAST_BUCKETS.findLastIndex(([, spanMs]) => leftMs > spanMs) + 1;
      if (leftMs <= 0) counts.at_once++;
      else later[bucket] = (later[bucket] ?? 0) + 1;
    }
  } while (next !== null && rowCount < ANSWER_ROWS_MAX);
  return { ...counts, rowCount, next };
}
