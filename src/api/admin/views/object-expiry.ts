/** When the objects of one partition expire, from the times in their rows. */
import { EXPIRY_SPANS, type ExpiryCounts, type ObjectExpiry } from "#core/api-types/expiry";
import { formatTime, splitInstance } from "#core/model/index";
import type { ObjectTimes } from "#core/state-machine/objects/catalogue";
import type { InspectedPartition, PartitionState } from "#runtime/partition/index";

export interface ExpiryQuestion {
  readonly service: string;
  /** Null only counts the objects. */
  readonly expiresAfterMs: number | null;
  /** `next` of the answer before: the name of an instance. */
  readonly after: string | null;
}

export interface ExpiryAnswer extends ExpiryCounts {
  /** The rows that were read, of any service. */
  readonly rowCount: number;
  /** Null: nothing follows in this partition. */
  readonly next: string | null;
}

/** Calls get their turn between two reads. */
const READ_ROWS = 500;
const ANSWER_ROWS_MAX = 10_000;

/** An object that was in use at its turn, or whose handler failed, is queued for a later one. */
function idleSinceMs(sinceMs: number, times: ObjectTimes | undefined): number {
  return Math.max(sinceMs, times?.writtenAtMs ?? 0, times?.queuedAtMs ?? 0);
}

export function expiryOf(state: PartitionState, instance: string): ObjectExpiry | undefined {
  const service = state.catalogue.services().get(splitInstance(instance).service);
  if (service?.expiresAfterMs === undefined || !state.objects.hasState(instance)) return undefined;
  const sinceMs = idleSinceMs(service.sinceMs, state.objects.times(instance));
  return {
    at: formatTime(sinceMs + service.expiresAfterMs),
    handler: service.handler ?? null,
    is_walking: service.pass !== undefined,
  };
}

export async function countExpiring(
  partition: InspectedPartition,
  { service, expiresAfterMs, after }: ExpiryQuestion,
  { nowMs }: { readonly nowMs: number },
): Promise<ExpiryAnswer> {
  const row = await partition.read((state) => state.catalogue.services().get(service));
  // Without an expiry no writes were noted, so idleness would begin now.
  const sinceMs = row?.expiresAfterMs === undefined ? nowMs : row.sinceMs;
  const tables = await partition.tables();
  const later = [...EXPIRY_SPANS.map(() => 0), 0];
  const counts = { objects: 0, at_once: 0, later, is_walking: row?.pass !== undefined };
  let [next, rowCount] = [after, 0];
  do {
    const page = await tables.instanceRows(next ?? undefined, READ_ROWS);
    rowCount += page.length;
    next = page.length < READ_ROWS ? null : (page.at(-1)?.instance ?? null);
    for (const { instance, value } of page) {
      if (!value.hasRows || splitInstance(instance).service !== service) continue;
      counts.objects++;
      if (expiresAfterMs === null) continue;
      const leftMs = idleSinceMs(sinceMs, value.times) + expiresAfterMs - nowMs;
      const place = EXPIRY_SPANS.findLastIndex(([, spanMs]) => leftMs > spanMs) + 1;
      if (leftMs <= 0) counts.at_once++;
      else later[place] = (later[place] ?? 0) + 1;
    }
  } while (next !== null && rowCount < ANSWER_ROWS_MAX);
  return { ...counts, rowCount, next };
}
