// Makes `expect.poll` and `vi.waitUntil` back off as `eventually` does, if their check returns a
// promise. Such a check asks a node or runs a command, which takes the processor from what the test
// waits for.
import { expect, vi } from "vitest";
import { backOff } from "#fixtures/back-off";

const { poll } = expect;
const { waitUntil } = vi;

expect.poll = (check, options) => poll(backingOff(check), options);
vi.waitUntil = (check, options) => waitUntil(backingOff(check), options);

function backingOff<Given extends unknown[], Found>(check: (...given: Given) => Found) {
  const startedMs = performance.now();
  let last: unknown;
  return async (...given: Given): Promise<Awaited<Found>> => {
    if (last instanceof Promise) await backOff(startedMs);
    const found = check(...given);
    last = found;
    return await found;
  };
}
