/** Formats numbers, ids and user-supplied text for all pages. */

import { formatElapsed } from "#base/elapsed";
import { formatSize } from "#base/format-size";
import { plural } from "#base/plural";

export { formatElapsed as formatDuration };

/**
 * Formats a duration that keeps growing on screen. From one second up, it is rounded down to whole
 * seconds.
 */
export function formatAge(ms: number): string {
  return formatElapsed(ms < 1_000 ? ms : ms - (ms % 1_000));
}

/**
 * Formats a number as `1,204,118`. Avoids `Intl`, whose first use takes longer than formatting all
 * the numbers of a page.
 */
export function formatCount(count: number): string {
  const [whole = "", ...part] = String(Number(count.toFixed(3))).split(".");
  return [whole.replace(/\B(?=(?:\d{3})+$)/g, ","), ...part].join(".");
}

const MONTHS = "JanFebMarAprMayJunJulAugSepOctNovDec";

/**
 * Formats a time as `27 Dec, 15:07:36.120`. `atMs` must already be shifted to the displayed time
 * zone.
 */
export function formatMoment(atMs: number, withDay: boolean, withMilliseconds: boolean): string {
  const date = new Date(atMs);
  const time = date.toJSON()?.slice(-13, withMilliseconds ? -1 : -5) ?? "";
  const month = MONTHS.slice(3 * date.getUTCMonth()).slice(0, 3);
  return withDay && time !== "" ? `${date.getUTCDate()} ${month}, ${time}` : time;
}

/** Formats a fraction from 0 to 1 as `1.2 %`. It never rounds to 0 or 100. */
export function formatShare(part: number): string {
  const percent = Number((part * 100).toPrecision(2));
  return `${part < 1 ? Math.min(99, percent) : percent} %`;
}

/** Formats a count with its noun: `4 runs`, `1 run`. */
export function counted(count: number, one: string, many?: string): string {
  return `${formatCount(count)} ${plural(count, one, many)}`;
}

/** Formats a size: `120 B`, `4.2 kB`, `5 MB`. */
export function formatBytes(bytes: number): string {
  return formatSize(bytes, "GB");
}

/** Shortens an id to its first and last characters, which are the ones that people compare. */
export function shortId(id: string): string {
  const bare = id.replace(/^(?:inv|dp|sub)_1?/, "");
  return bare.length <= 12 ? bare : `${bare.slice(0, 4)}…${bare.slice(-4)}`;
}

const LONG_IDS = /\b((?:sign|inv|sub|dp)_1[\w-]{4})[\w-]{12,}([\w-]{4})/g;

/** Removes the middle of long ids in a message from the server. */
export function shortenIds(sentence: string): string {
  return sentence.replaceAll(LONG_IDS, "$1…$2");
}

/** Matches control characters, invisible characters, and those that change the text direction. */
const HIDDEN =
  /(?![\t\n])[\p{Cc}\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/gu;

/**
 * Escapes the characters in user-supplied text that are invisible or could affect the surrounding
 * text.
 */
export function escapeInvisible(text: string): string {
  return text.replace(HIDDEN, (character) => {
    const code = character.codePointAt(0) ?? 0;
    return `‹U+${code.toString(16).toUpperCase().padStart(4, "0")}›`;
  });
}

/** Escapes invisible characters in user-supplied text, puts it on one line, and truncates it. */
export function oneLine(text: string, charactersMax = 300): string {
  const beginning = text.slice(0, charactersMax).replace(/[\ud800-\udbff]$/, "");
  return escapeInvisible(beginning).replaceAll(/\s+/g, " ");
}

interface Names {
  readonly service: string;
  readonly key?: string | null | undefined;
  readonly handler: string;
}

/** The minimum length of a shortened part, so that it can still be distinguished. */
const PART_MIN = 12;

/**
 * Shortens a call target so that a row shows some of its service, key and handler. It keeps the end
 * of a qualified service name and both ends of a key, because those differ most.
 */
export function shortenCallTarget({ service, key, handler }: Names, charactersMax: number) {
  const parts = [oneLine(service), typeof key === "string" ? oneLine(key) : "", oneLine(handler)];
  let rest = parts.join("").length - charactersMax;
  // Shortens one part (service, key or handler) if the target is still too long. The least
  // informative part is shortened first.
  const shorten = (index: number, cut: (text: string, length: number) => string): void => {
    const part = parts[index] ?? "";
    if (rest <= 0 || part.length <= PART_MIN) return;
    parts[index] = cut(part, Math.max(PART_MIN, part.length - rest));
    rest -= part.length - (parts[index]?.length ?? 0);
  };
  shorten(0, withoutPackage);
  shorten(1, truncateMiddle);
  shorten(0, truncateMiddle);
  shorten(2, truncateMiddle);
  const [shortService = "", shortKey = "", shortHandler = ""] = parts;
  const isKeyed = typeof key === "string";
  return { service: shortService, key: isKeyed ? shortKey : null, handler: shortHandler };
}

function withoutPackage(name: string): string {
  const last = name.slice(name.lastIndexOf(".") + 1);
  return last === "" || last === name ? name : `…${last}`;
}

/** Replaces the middle of `text` with an ellipsis if it is longer than `length`. */
export function truncateMiddle(text: string, length: number): string {
  if (text.length <= length) return text;
  const end = Math.floor((length - 1) / 2);
  // Do not split a surrogate pair.
  const first = text.slice(0, length - 1 - end).replace(/[\ud800-\udbff]$/, "");
  const last = text.slice(text.length - end).replace(/^[\udc00-\udfff]/, "");
  return `${first}…${last}`;
}
