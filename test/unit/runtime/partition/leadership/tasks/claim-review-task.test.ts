import { expect, test, vi } from "vitest";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { LimitClaimReviewTask } from "#runtime/partition/leadership/tasks/claim-review-task";
import { stub } from "../../../../stub.ts";
import { virtualTime } from "../../../../virtual-time.ts";

async function afterSetBack(leaseUntilMs: number, format: number, permits: object[] = []) {
  const time = virtualTime();
  const stop = vi.fn();
  const onSetBack = vi.fn((_listener: () => void) => stop);
  const apply = vi.fn(async () => true).mockResolvedValueOnce(false);
  const claims = { leaseUntilMs, tickets: [], wanted: [], permits };
  const scan = (_: unknown, after?: string) =>
    after
      ? []
      : [
          ["a", claims],
          ["b", undefined],
        ];
  const services = {
    clock: { ...time, onSetBack },
    scheduler: time,
    format: () => format,
    flush: vi.fn(),
    tables: () => ({ scan }),
  };
  const task = new LimitClaimReviewTask(
    stub({ services, store: { rules: () => [WAIT_RULE] }, paused: vi.fn(), apply }),
    stub({}),
  );
  onSetBack.mock.lastCall?.[0]();
  await time.pass(100);
  task.close();
  return { commands: apply.mock.calls.flat(), stop };
}

test.each([
  [100_000, 7, 2],
  [1_000, 7, 0],
  [100_000, 6, 0],
])(
  "a lease until %i in format %i takes %i proposals, if one is refused",
  async (ms, format, count) => {
    const { commands, stop } = await afterSetBack(ms, format);

    expect(commands).toEqual(Array(count).fill({ kind: "rewind-times", leases: ["a"] }));
    expect(stop).toHaveBeenCalledOnce();
    expect(vi.getTimerCount()).toBe(0);
  },
);

test("a review that the log refuses is proposed again", async () => {
  const { commands } = await afterSetBack(1_000, 7, [{ completionId: 1 }]);

  expect(commands).toMatchObject(Array(2).fill({ kind: "review-claims", reviewed: ["a"] }));
});
