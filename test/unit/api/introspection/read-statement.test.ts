import process from "node:process";
import { expect, onTestFinished, test, vi } from "vitest";
import { prepareStatementAsync } from "#api/introspection/queries/read-statement";
import { UNRESTRICTED_VISIBILITY } from "#security/permissions/view";

test("a statement whose turn passes without the processor needs no thread", async () => {
  vi.spyOn(process, "threadCpuUsage").mockReturnValue({ user: 0, system: 0 });
  // Other threads of the process work all the time.
  vi.spyOn(process, "cpuUsage").mockImplementation(() => ({ user: Date.now() * 1e3, system: 0 }));
  onTestFinished(() => void vi.restoreAllMocks());
  let looks = 0;
  // The first look waits until the turn is over. No thread could be given a proxy.
  const view = new Proxy(UNRESTRICTED_VISIBILITY, {
    get(target, name) {
      if (looks++ === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      return Reflect.get(target, name);
    },
  });

  const read = await prepareStatementAsync("EXPLAIN SELECT 1", view, new AbortController().signal);

  expect(read.isExplained).toBe(true);
  expect(looks).toBeGreaterThan(1);
});
