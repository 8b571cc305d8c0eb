import { signal } from "@preact/signals";
import { zone } from "../frame/theme.ts";
import { formatAge } from "../model/format.ts";

/** The time, once a second while the page is visible. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

const DAY_MS = 86_400_000;
const formats = new Map<string, Intl.DateTimeFormat>();

/** `15:07:36`, with the day if it is not today. */
export function formatTime(at: number | string, withMilliseconds = false): string {
  const time = typeof at === "string" ? Date.parse(at) : at;
  const isRecent = Math.abs(Date.now() - time) < DAY_MS / 2;
  const name = `${zone.value} ${isRecent} ${withMilliseconds}`;
  let format = formats.get(name);
  if (format === undefined) {
    format = new Intl.DateTimeFormat("en-GB", {
      ...(isRecent ? {} : { day: "numeric", month: "short" }),
      hour: "2-digit",
      minute: "2-digit",
      second: "2-digit",
      ...(withMilliseconds ? { fractionalSecondDigits: 3 } : {}),
      ...(zone.value === "utc" ? { timeZone: "UTC" } : {}),
    });
    formats.set(name, format);
  }
  return format.format(time);
}

/** `15:07`; `withDay` adds the day if it is not today. */
export function formatMinute(at: string, withDay = true): string {
  const minute = formatTime(at).slice(0, -3);
  return withDay ? minute : minute.slice(-5);
}

/** A moment; its title has all of it, in UTC. */
export function Time({ at }: { readonly at: string }) {
  return (
    <time dateTime={at} title={at}>
      {formatTime(at)}
    </time>
  );
}

/** How long ago something was, or how long it takes until then. */
export function Ago({ at }: { readonly at: string }) {
  const difference = now.value - Date.parse(at);
  const text = formatAge(Math.abs(difference));
  if (Math.abs(difference) < 1_000) return <time title={at}>now</time>;
  return <time title={at}>{difference >= 0 ? `${text} ago` : `in ${text}`}</time>;
}
