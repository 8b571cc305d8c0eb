import { expect, test } from "vitest";
import type { RetentionExpiry } from "#core/state-machine/index";
import { local } from "#fixtures/partition-commands";
import { RetentionCleaner } from "#runtime/partition/leadership/cleaner";

test("a pass removes all that has expired, and looks at each row once", async () => {
  const count = 2_000;
  const rows: { readonly expiry: RetentionExpiry; isRemoved: boolean }[] = Array.from(
    { length: count },
    (_, i) => ({
      expiry: { timeMs: i, invocationId: local(`i${i}`), kind: "completion" },
      isRemoved: false,
    }),
  );
  let lookedAt = 0;
  const ended = Promise.withResolvers<void>();
  const starts: (() => void)[] = [];
  const cleaner = new RetentionCleaner({
    clock: { nowMs: () => 1_799, monotonicMs: () => 0 },
    scheduler: {
      after: (_delayMs, run) => {
        starts.push(run);
        if (starts.length === 2) ended.resolve();
        return { cancel: () => undefined };
      },
    },
    random: { nextBelow: () => 0, nextBytes: () => new Uint8Array(0) },
    intervalMs: 1_000,
    // What was removed is passed over by a read of the table until the engine has tidied up.
    pages: async ({ after, upToMs }, limit) => {
      const from = after === undefined ? 0 : after.timeMs + 1;
      const page: RetentionExpiry[] = [];
      for (const { expiry, isRemoved } of rows.slice(from, upToMs + 1)) {
        if (page.length === limit) break;
        lookedAt++;
        if (!isRemoved) page.push(expiry);
      }
      return page;
    },
    purge: async (expiries) => {
      for (const { timeMs } of expiries) Object.assign(rows[timeMs] ?? {}, { isRemoved: true });
      return true;
    },
    onError: (error) => ended.reject(error),
  });
  cleaner.start();
  starts[0]?.();
  await ended.promise;
  expect(rows.filter(({ isRemoved }) => isRemoved)).toHaveLength(1_800);
  expect(lookedAt).toBe(1_800);
});
