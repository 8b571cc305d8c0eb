import process from "node:process";
import type { SdkCopy } from "./sdk-copies.ts";

/**
 * Throws if fake timers would make the test server hang. The built package uses Node's real timers,
 * so most fake timers are harmless; this covers the remaining cases.
 *
 * @throws Error that names the fake timers
 */
export function refuseFakeTimers(copies: readonly SdkCopy[]): void {
  const needed = new Map<string, unknown>(
    Object.entries({ setTimeout, setImmediate, queueMicrotask, nextTick: process.nextTick }),
  );
  const faked = [...needed].filter(([, each]) => isFake(each)).map(([name]) => name);
  // An SDK that was loaded with `require` looks up the global `setImmediate` each time that a
  // handler waits, so a fake would block it.
  const isSdkStopped =
    copies.some(({ isRequired }) => isRequired) && isFake(globalThis.setImmediate);
  if (isSdkStopped && !faked.includes("setImmediate")) faked.push("setImmediate");
  if (faked.length === 0) return;
  throw new Error(
    `The test server cannot run while fake timers replace ${faked.join(", ")}. Leave these out ` +
      "(`toFake` in vitest, `doNotFake` in jest), or use real timers and `server.time.advance()`",
  );
}

/**
 * Detects the fake timers of vitest, jest and Sinon by their `clock`, unless it advances by itself.
 */
function isFake(timer: unknown): boolean {
  const { clock } = timer as { readonly clock?: { readonly attachedInterval?: unknown } };
  return clock !== undefined && clock.attachedInterval === undefined;
}
