import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "#base/clock";

const clocks = new AsyncLocalStorage<Clock>();
const RealDate = globalThis.Date;
/** The previous global `Date`, which may be the test's mock. */
let outerDate = RealDate;
let users = 0;

/**
 * Runs a function in which `Date` shows a test server's time, as it does in all asynchronous work
 * that the function starts. The SDK uses `Date` to compute when a sleep ends. The rest of the
 * process is not affected.
 */
export function runWithTestDate<T>(clock: Clock, run: () => T): T {
  return clocks.run(clock, run);
}

/**
 * Replaces the global `Date` with one that follows the test servers' clocks. Undo with
 * `restoreDate`.
 */
export function replaceDate(): void {
  users++;
  if (users !== 1) return;
  if (globalThis.Date !== TestDate) outerDate = globalThis.Date;
  globalThis.Date = TestDate;
  // Keep `value.constructor === Date` true, since libraries recognise dates that way.
  RealDate.prototype.constructor = TestDate;
}

export function restoreDate(): void {
  users--;
  if (users !== 0) return;
  RealDate.prototype.constructor = RealDate;
  // A test may have replaced `Date` again in the meantime.
  if (globalThis.Date === TestDate) globalThis.Date = outerDate;
  outerDate = RealDate;
}

/** Returns the real time, as other processes see it, even in code that a handler has started. */
export function realNowMs(): number {
  return RealDate.now();
}

/**
 * Returns how far a test server's clock is ahead of the mocked `Date` that handlers see. Returns 0
 * if the test has not mocked `Date`.
 */
export function offsetFromMockedDateMs(clock: Clock): number {
  return globalThis.Date === TestDate
    ? 0
    : clock.nowMs() - runWithTestDate(clock, () => Date.now());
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
