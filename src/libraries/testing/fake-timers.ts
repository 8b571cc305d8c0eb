import process from "node:process";
import type { SdkCopy } from "./sdk-copies.ts";

/**
 * The package has Node's own timers built in, so that fake ones do not stop a test server. This
 * refuses the cases that remain, in which it would hang.
 *
 * @throws Error that names the fake timers
 */
export function refuseFakeTimers(copies: readonly SdkCopy[]): void {
  const needed = new Map<string, unknown>(
    Object.entries({ setTimeout, setImmediate, queueMicrotask, nextTick: process.nextTick }),
  );
  const faked = [...needed].filter(([, each]) => isFake(each)).map(([name]) => name);
  // An SDK that was loaded with `require` looks up this timer each time that a handler waits.
  const isSdkStopped =
    copies.some(({ isRequired }) => isRequired) && isFake(globalThis.setImmediate);
  if (isSdkStopped && !faked.includes("setImmediate")) faked.push("setImmediate");
  if (faked.length === 0) return;
  throw new Error(
    `The test server cannot run while fake timers replace ${faked.join(", ")}. Leave these out ` +
      "(`toFake` in vitest, `doNotFake` in jest), or use real timers and `server.time.advance()`",
  );
}

/** The fake timers of vitest, jest and Sinon lead to their clock, which may advance by itself. */
function isFake(timer: unknown): boolean {
  const { clock } = timer as { readonly clock?: { readonly attachedInterval?: unknown } };
  return clock !== undefined && clock.attachedInterval === undefined;
}
