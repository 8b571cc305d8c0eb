import { RETRY_DELAY_MS_MAX } from "./retry-policy.ts";

/**
 * Reads a `Retry-After` header: whole seconds, or a date.
 *
 * @returns milliseconds from now, between 0 and a year; undefined if it says nothing usable
 */
export function parseRetryAfter(value: string | undefined, nowMs: number): number | undefined {
  if (value === undefined) return undefined;
  const text = value.trim();
  if (/^\d+$/.test(text)) return Math.min(Number(text) * 1000, RETRY_DELAY_MS_MAX);
  // Accept only HTTP dates, since Date.parse also takes other text that starts with a digit or
  // sign.
  if (!/^[A-Za-z]{3}|^\d{1,2} [A-Za-z]{3}/.test(text)) return undefined;
  const dateMs = Date.parse(text);
  if (Number.isNaN(dateMs)) return undefined;
  return Math.min(Math.max(0, dateMs - nowMs), RETRY_DELAY_MS_MAX);
}

/** The name of the header, and what separates it from its value in a text or a printed map. */
const NAME = String.raw`retry[-_]after(?<inMs>[-_]ms)?["']?\s*[=:]\s*["']?`;
const AMOUNT = String.raw`(?<amount>\d{1,9}(?:\.\d+)?)(?<unit>ms|s)?(?![\w-]|\.\d)`;
const DATE = String.raw`(?<date>[a-z]{3,9}, [\w -]{9,11} [\d:]{8} GMT)`;
const QUOTED_HEADER = new RegExp(`${NAME}(?:${AMOUNT}|${DATE})`, "gi");

/**
 * Finds the value of a `retry-after` or `retry-after-ms` header that an error message quotes. The
 * latter is more exact, so it wins if the message has both.
 * @returns milliseconds from now; undefined if the message names no time in the future
 */
export function findRetryAfterInMessage(message: string, nowMs: number): number | undefined {
  let foundMs: number | undefined;
  for (const { groups: { inMs, amount, unit, date } = {} } of message.matchAll(QUOTED_HEADER)) {
    const unitMs = inMs !== undefined || unit?.toLowerCase() === "ms" ? 1 : 1_000;
    const delayMs = date === undefined ? Number(amount) * unitMs : parseRetryAfter(date, nowMs);
    if (!delayMs) continue;
    if (inMs !== undefined) return delayMs;
    foundMs ??= delayMs;
  }
  return foundMs;
}
