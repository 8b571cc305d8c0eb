import type { Budget } from "#core/model/index";

const MINUTE_MS = 60_000;
const LENGTHS_MS = { hour: 3_600_000, day: 86_400_000 } as const;

/** When the calendar hour, day or month of a budget ends that contains a time. */
export function periodEndMs({ per, offsets }: Budget, timeMs: number): number {
  let at = Math.max(
    0,
    offsets.findLastIndex(({ fromMs }) => fromMs <= timeMs),
  );
  const offsetMs = (): number => (offsets[at]?.minutes ?? 0) * MINUTE_MS;
  const localEndMs = localPeriodEndMs(per, timeMs + offsetMs());
  for (;;) {
    const endMs = localEndMs - offsetMs();
    const changeMs = offsets[at + 1]?.fromMs;
    // An hour that the clocks repeat is a period of its own, and a day is longer then.
    if (changeMs === undefined || changeMs > endMs || per === "hour") return endMs;
    at++;
    if (localEndMs - offsetMs() <= changeMs) return changeMs;
  }
}

function localPeriodEndMs(per: Budget["per"], localMs: number): number {
  if (per !== "month") return (Math.floor(localMs / LENGTHS_MS[per]) + 1) * LENGTHS_MS[per];
  const date = new Date(localMs);
  return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1);
}
