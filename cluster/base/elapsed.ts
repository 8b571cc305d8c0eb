/**
 * Formats elapsed times, rounded, for people to read. Settings use the exact `formatDuration`
 * instead.
 */

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** Formats a time in at most two units: `35 ms`, `15.6 s`, `8 m 2 s`, `2 d 4 h`. */
export function formatElapsed(elapsedMs: number): string {
  const ms = elapsedMs < 10 ? Math.max(0, elapsedMs) : Math.round(elapsedMs);
  if (ms < SECOND) return `${Number(ms.toFixed(1))} ms`;
  if (ms < MINUTE) return `${Math.floor(ms / 100) / 10} s`;
  if (ms < HOUR) return twoParts(ms, MINUTE, SECOND, "m s");
  if (ms < DAY) return twoParts(ms, HOUR, MINUTE, "h m");
  return twoParts(ms, DAY, HOUR, "d h");
}

function twoParts(ms: number, large: number, small: number, units: string): string {
  const [first, second] = units.split(" ");
  const rest = Math.floor((ms % large) / small);
  return `${Math.floor(ms / large)} ${first}${rest === 0 ? "" : ` ${rest} ${second}`}`;
}
