/** The durations of the SDK, such as `{ minutes: 5 }`. */
import type { Duration } from "@restatedev/restate-sdk/fetch";

export const UNIT_MS = {
  days: 86_400_000,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1_000,
  milliseconds: 1,
} as const satisfies Required<Duration>;

/** Returns NaN for an unknown unit. */
export function durationMs(duration: Duration | number): number {
  if (typeof duration === "number") return duration;
  let ms = 0;
  for (const [unit, count = 0] of Object.entries<number | undefined>(duration)) {
    ms += UNIT_MS[unit as keyof Duration] * count;
  }
  return ms;
}

/** A date that has passed through JSON, as an input or a step's result, is a text. */
export function isTime(value: unknown): value is Date {
  return value instanceof Date || (typeof value === "string" && /^\d{4}-\d\d-\d\d/.test(value));
}

/** Returns 0 for a time that has passed. */
export function msUntil(time: Date): number {
  const ms = isTime(time) ? new Date(time).getTime() - Date.now() : Number.NaN;
  if (Number.isNaN(ms)) throw new TypeError(`The time must be a valid Date, but is ${time}`);
  return Math.max(ms, 0);
}

/** Returns the delay of a send, which may name a time instead. */
export function delayOf<Delay>(send: {
  readonly at?: Date | undefined;
  readonly delay?: Delay | undefined;
}): Delay | Duration | undefined {
  if (send.at === undefined) return send.delay;
  if (send.delay !== undefined) throw new TypeError("A send takes either at or delay");
  return { milliseconds: msUntil(send.at) };
}
