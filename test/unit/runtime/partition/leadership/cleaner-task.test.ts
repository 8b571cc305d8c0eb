import { expect, test } from "vitest";
import type { Command } from "#core/state-machine/index";
import { local } from "#fixtures/partition-commands";
import type { LeaderTaskContext } from "#runtime/partition/leadership/leader-task";
import { retentionCleanerTask } from "#runtime/partition/leadership/tasks/cleaner-task";

const COUNT = 600;

test.each([
  { resultBytes: 100, longest: 256 },
  { resultBytes: 2 ** 20, longest: 8 },
])("a purge of results of $resultBytes bytes names at most $longest", async (expected) => {
  const result = { kind: "success", value: new Uint8Array(expected.resultBytes) };
  const stored = Array.from({ length: COUNT }, (_, i) => ({ invocationId: local(`i${i}`) }));
  const lengths: number[] = [];
  const ended = Promise.withResolvers<void>();
  // Only the first timer starts a pass. The second shows that the pass has ended.
  const after = (_: number, run: () => void) => (lengths.length === 0 ? run() : ended.resolve());
  const context = {
    store: { invocations: { preload() {}, getIfStored: () => ({ kind: "completed", result }) } },
    services: {
      clock: { nowMs: () => 0 },
      scheduler: { after },
      random: { nextBelow: () => 0 },
      flush() {},
      tables: () => ({ expiries: (_: unknown, limit: number) => stored.splice(0, limit) }),
    },
    paused: () => undefined,
    apply: (command: Command) =>
      command.kind === "purge-expired" && lengths.push(command.expiries.length) > 0,
    onError: ended.reject,
  };

  retentionCleanerTask(context as unknown as LeaderTaskContext).start(Promise.resolve());
  await ended.promise;

  expect(Math.max(...lengths)).toBe(expected.longest);
  expect(lengths.reduce((sum, length) => sum + length)).toBe(COUNT);
});
