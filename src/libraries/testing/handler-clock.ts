import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "#base/clock";

const clocks = new AsyncLocalStorage<Clock>();
const RealDate = globalThis.Date;
/** What `Date` was before, which may be a mock of the test. */
let outerDate = RealDate;
let users = 0;

/**
 * Runs a function that sees the time of a test server in `Date`, with all that it starts; the SDK
 * works out there when a sleep ends. Everything else in the process sees the time as before.
 */
export function withClock<T>(clock: Clock, run: () => T): T {
  return clocks.run(clock, run);
}

/** Lets `Date` follow the clocks of test servers; to be given back with `restoreDate`. */
export function replaceDate(): void {
  users++;
  if (users !== 1) return;
  if (globalThis.Date !== TestDate) outerDate = globalThis.Date;
  globalThis.Date = TestDate;
  // Libraries recognise a date by `value.constructor === Date`.
  RealDate.prototype.constructor = TestDate;
}

export function restoreDate(): void {
  users--;
  if (users !== 0) return;
  RealDate.prototype.constructor = RealDate;
  // A test may have put another one in its place.
  if (globalThis.Date === TestDate) globalThis.Date = outerDate;
  outerDate = RealDate;
}

/** The time that other processes go by, also in code that a handler has set off. */
export function realNowMs(): number {
  return RealDate.now();
}

/** By how much a clock is ahead of what handlers see, since the test has replaced `Date`. */
export function aheadOfMockMs(clock: Clock): number {
  return globalThis.Date === TestDate ? 0 : clock.nowMs() - withClock(clock, () => Date.now());
}

function now(): number {
  return clocks.getStore()?.nowMs() ?? outerDate.now();
}

const TestDate = new Proxy(RealDate, {
  construct: (target, values, newTarget) =>
    Reflect.construct(target, values.length === 0 ? [now()] : values, newTarget),
  apply: () => new RealDate(now()).toString(),
  get: (target, name) => (name === "now" ? now : Reflect.get(target, name)),
});
