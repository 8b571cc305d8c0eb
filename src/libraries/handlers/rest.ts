/** Waits until a handler's code has run as far as it can without a timer or I/O. */
import { nextTick } from "node:process";
import { setImmediate } from "node:timers/promises";

const PROBE_MICROTASKS = 16;
/** Whether a tick comes only after all microtasks. Runtimes that imitate Node.js may differ. */
let isTickLast: boolean | undefined;

const tick = () => new Promise<void>((resolve) => nextTick(resolve));

/** Resolves when no microtask is left. On Node.js, no timer can fire before. */
export async function rest(): Promise<void> {
  // A tick that is queued outside a microtask comes before all of them.
  await undefined;
  isTickLast ??= await probe();
  await (isTickLast ? tick() : setImmediate());
}

async function probe(): Promise<boolean> {
  let count = 0;
  const counted = tick().then(() => count);
  for (; count < PROBE_MICROTASKS; count++) await undefined;
  return (await counted) === PROBE_MICROTASKS;
}
