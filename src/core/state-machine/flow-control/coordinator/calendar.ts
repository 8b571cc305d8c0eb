import type { Budget } from "#core/model/index";

const MINUTE_MS = 60_000;
/** Days from 1 March of the year 0 to 1 January 1970. */
const DAYS_BEFORE_1970 = 719_468;
const LENGTHS_MS = { hour: 3_600_000, day: 86_400_000 } as const;

/** Returns the end of the budget's calendar hour, day or month that contains `timeMs`. */
export function budgetPeriodEndMs({ per, offsets }: Budget, timeMs: number): number {
  let at = Math.max(
    0,
    offsets.findLastIndex(({ fromMs }) => fromMs <= timeMs),
  );
  const offsetMs = (): number => (offsets[at]?.minutes ?? 0) * MINUTE_MS;
  const localEndMs = localPeriodEndMs(per, timeMs + offsetMs());
  for (;;) {
    const endMs = localEndMs - offsetMs();
    const changeMs = offsets[at + 1]?.fromMs;
    // When clocks go back, the repeated hour is a separate period, and that day is longer.
    if (changeMs === undefined || changeMs > endMs || per === "hour") return endMs;
    at++;
    if (localEndMs - offsetMs() <= changeMs) return changeMs;
  }
}

function localPeriodEndMs(per: Budget["per"], localMs: number): number {
  if (per !== "month") return (Math.floor(localMs / LENGTHS_MS[per]) + 1) * LENGTHS_MS[per];
  const day = Math.floor(localMs / LENGTHS_MS.day);
  // No month has more than 31 days, so this estimate is never too late.
  let month = Math.floor(day / 31);
  while (firstDayOf(month) <= day) month++;
  return firstDayOf(month) * LENGTHS_MS.day;
}

/**
 * Returns the first day of a month. Both are counted from January 1970. The calculation begins each
 * year in March, so that the leap day comes last.
 */
function firstDayOf(month: number): number {
  const year = 1969 + Math.floor((month + 10) / 12);
  const leapDays = Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
  const dayOfYear = Math.floor((153 * ((month + 10) % 12) + 2) / 5);
  return 365 * year + leapDays + dayOfYear - DAYS_BEFORE_1970;
}
