import { expect, test } from "vitest";
import { autoNodeCount, readMachineSize } from "#node/supervisor/auto-threads";
import { loadConfiguration } from "#platform/config/index";

const GIB = 1024 ** 3;

test.each([
  [1, 64, 1],
  [2, 64, 1],
  [3, 64, 2],
  [5, 64, 4],
  [16, 64, 12],
  [16, 4.5, 4],
  [16, 0.5, 1],
  [256, 1_024, 64],
])("%s cores and %s GiB run %s nodes", (coreCount, memoryGib, nodes) => {
  expect(autoNodeCount({ coreCount, memoryBytes: memoryGib * GIB })).toBe(nodes);
});

test("a machine has cores and memory", () => {
  const { coreCount, memoryBytes } = readMachineSize();
  expect(coreCount).toBeGreaterThanOrEqual(1);
  expect(memoryBytes).toBeGreaterThan(GIB / 16);
  expect(memoryBytes).toBeLessThan(GIB * 1024 ** 2);
});

test.each([
  ["auto", 7],
  ["3", 3],
  ["0", 1],
  [undefined, 1],
])("worker.threads = %s runs %s nodes where auto stands for 7", (threads, nodes) => {
  const { configuration } = loadConfiguration({
    environment: threads === undefined ? {} : { STET_WORKER__THREADS: threads },
    hostName: "box",
    autoThreads: 7,
    readFile: () => "",
  });
  expect(configuration.worker.threadCount).toBe(nodes);
});
