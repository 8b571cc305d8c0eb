import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { DigestCheck, type DigestCheckOptions } from "#runtime/partition/leadership/digest-check";

function createCheck(options: Partial<DigestCheckOptions>, drawn = 0): DigestCheck {
  return new DigestCheck({
    scheduler: { after: () => expect.fail("no timer is needed") },
    random: { nextBelow: () => drawn, nextBytes: (count) => new Uint8Array(count) },
    nodeId: 1,
    intervalMs: 1,
    busyShare: () => 0,
    appliedIndex: () => 1,
    nodes: () => [1, 2],
    propose: (onApplied) => {
      onApplied();
      return true;
    },
    digestOf: async () => "same",
    onVerdict: () => undefined,
    onError: (error) => expect.fail(`${error}`),
    ...options,
  });
}

/** Takes the load at the end of each interval; returns the intervals that end in a comparison. */
async function comparisonsUnder(loads: readonly number[], drawn = 0): Promise<number[]> {
  const compared: number[] = [];
  const timers: (() => void)[] = [];
  let interval = 0;
  const options: Partial<DigestCheckOptions> = {
    scheduler: {
      after: (_, run) => {
        timers.push(run);
        return { cancel: () => undefined };
      },
    },
    busyShare: () => loads[interval] as number,
    appliedIndex: () => interval,
    onVerdict: (_, index) => void compared.push(index),
  };
  createCheck(options, drawn).start();
  for (; interval < loads.length; interval++) {
    timers.shift()?.();
    await nextTurn();
  }
  return compared;
}

test("replicas are compared in each interval in which their leader has time", async () => {
  expect(await comparisonsUnder([0, 0.5, 0.6, 1, 0.1])).toEqual([0, 1, 4]);
});

test("those of a leader that is always busy are compared in every sixth", async () => {
  expect(await comparisonsUnder(new Array(12).fill(1))).toEqual([5, 11]);
});

test("of busy leaders that last for one interval, every sixth compares", async () => {
  const leaders = Array.from({ length: 12 }, (_, drawn) => comparisonsUnder([1], drawn));

  expect((await Promise.all(leaders)).flat()).toHaveLength(2);
});

test.for([
  ["its record", { propose: () => true }],
  ["a replica", { digestOf: () => new Promise<never>(() => undefined) }],
] as const)("a comparison that waits for %s ends with the leadership", async ([, options]) => {
  const check = createCheck(options);
  const verdict = check.run();
  await nextTurn();

  check.close();

  expect(await Promise.race([verdict, nextTurn("still waits")])).toBeUndefined();
});
