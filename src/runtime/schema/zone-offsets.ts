/** Computes the UTC offsets of a time zone, which a rule with a budget sends to the partitions. */
import type { ZoneOffset } from "#core/model/index";

const YEARS_BEFORE = 1;
const YEARS_AFTER = 10;
const MINUTE_MS = 60_000;
/**
 * Interval at which a zone's offset is sampled. No zone changes its offset and changes it back
 * within a week.
 */
const STEP_MS = 7 * 24 * 60 * MINUTE_MS;
const OFFSET = /GMT([+-])(\d\d):(\d\d)/;

/** Caches offsets by lower-case zone name, so that there are no more entries than zones. */
const known = new Map<string, { readonly year: number; readonly offsets: readonly ZoneOffset[] }>();

/**
 * Returns the offsets of a zone from the start of last year to the end of the tenth year from now.
 * The list is empty for UTC.
 *
 * @returns undefined if this node does not recognize the zone
 */
export function zoneOffsets(zone: string, nowMs: number): readonly ZoneOffset[] | undefined {
  const year = new Date(nowMs).getUTCFullYear();
  const cached = known.get(zone.toLowerCase());
  if (cached?.year === year) return cached.offsets;
  const minutesAt = readerOf(zone);
  if (minutesAt === undefined) return undefined;
  const fromMs = Math.max(0, Date.UTC(year - YEARS_BEFORE, 0));
  const found = transitions(minutesAt, fromMs, Date.UTC(year + YEARS_AFTER + 1, 0));
  const offsets = found.every(({ minutes }) => minutes === 0) ? [] : found;
  known.set(zone.toLowerCase(), { year, offsets });
  return offsets;
}

function readerOf(timeZone: string): ((atMs: number) => number) | undefined {
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
  return (atMs) => {
    const [, sign, hours = 0, rest = 0] = OFFSET.exec(format.format(atMs)) ?? [];
    const minutes = Number(hours) * 60 + Number(rest);
    return sign === "-" ? -minutes : minutes;
  };
}

function transitions(minutesAt: (atMs: number) => number, fromMs: number, toMs: number) {
  let minutes = minutesAt(fromMs);
  const offsets: ZoneOffset[] = [{ fromMs, minutes }];
  for (let beforeMs = fromMs; beforeMs < toMs;) {
    let afterMs = beforeMs + STEP_MS;
    if (minutesAt(afterMs) !== minutes) {
      while (afterMs - beforeMs > MINUTE_MS) {
        const middleMs = beforeMs + Math.floor((afterMs - beforeMs) / MINUTE_MS / 2) * MINUTE_MS;
        if (minutesAt(middleMs) === minutes) beforeMs = middleMs;
        else afterMs = middleMs;
      }
      minutes = minutesAt(afterMs);
      offsets.push({ fromMs: afterMs, minutes });
    }
    beforeMs = afterMs;
  }
  return offsets;
}
