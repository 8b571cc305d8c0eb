import { signal } from "@preact/signals";
import { timeZoneChoice } from "../frame/theme.ts";
import { formatAge, formatMoment } from "../model/format.ts";

/** The current time, updated once a second while the tab is visible. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

const DAY_MS = 86_400_000;

/** Formats a time as `15:07:36`, with the date if it is 12 hours or more from now. */
export function formatTime(at: number | string, withMilliseconds = false): string {
  const time = typeof at === "string" ? Date.parse(at) : at;
  const isRecent = Math.abs(Date.now() - time) < DAY_MS / 2;
  const shiftMs = timeZoneChoice.value === "utc" ? 0 : new Date(time).getTimezoneOffset() * 60_000;
  return formatMoment(time - shiftMs, !isRecent, withMilliseconds);
}

/** Formats a time as `15:07`. `withDay` adds the date if it is 12 hours or more from now. */
export function formatMinute(at: string, withDay = true): string {
  const minute = formatTime(at).slice(0, -3);
  return withDay ? minute : minute.slice(-5);
}

/** Shows a time, with the full UTC timestamp as its tooltip. */
export function Time({ at }: { readonly at: string }) {
  return (
    <time dateTime={at} title={at}>
      {formatTime(at)}
    </time>
  );
}

/** Shows a time relative to now, in the past or the future. */
export function Ago({ at }: { readonly at: string }) {
  const difference = now.value - Date.parse(at);
  const text = formatAge(Math.abs(difference));
  if (Math.abs(difference) < 1_000) return <time title={at}>now</time>;
  return <time title={at}>{difference >= 0 ? `${text} ago` : `in ${text}`}</time>;
}
