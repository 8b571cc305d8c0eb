// Makes `expect.poll` back off as `eventually` does, if its check returns a promise. Such a check
// asks a node or runs a command, which takes the processor from what the test waits for.
import { expect } from "vitest";
import { backOff } from "#fixtures/eventually";

const { poll } = expect;

expect.poll = (check, options) => {
  const startedMs = performance.now();
  let last: unknown;
  return poll(async (...parameters: Parameters<typeof check>) => {
    if (last instanceof Promise) await backOff(startedMs);
    const found = check(...parameters);
    last = found;
    return await found;
  }, options);
};
