import { describe, expect, test } from "vitest";
import { SlotQuota, type SlotWaiter } from "#runtime/invoker/queues/slot-quota";

/** Somebody who wants a slot, and keeps it unless `start` says otherwise. */
function waiting(
  start: () => void,
  { service = "S", partitionId = 0 }: { service?: string; partitionId?: number } = {},
): SlotWaiter {
  return { service, partitionId, start, line: undefined, before: undefined, behind: undefined };
}

/** Asks for slots by name; the part before the colon is the service, the number the partition. */
function ask(quota: SlotQuota, log: string[], names: readonly string[]): void {
  for (const name of names) {
    const [service = "", partitionId = "0"] = name.split(":");
    const start = () => void log.push(name);
    quota.acquire(waiting(start, { service, partitionId: Number(partitionId) }));
  }
}

describe("slots", () => {
  test("are given out in order of arrival", () => {
    const log: string[] = [];
    const quota = new SlotQuota(2);
    for (const name of ["a", "b", "c", "d"]) quota.acquire(waiting(() => void log.push(name)));
    expect(log).toEqual(["a", "b"]);

    quota.release("S");

    expect(log).toEqual(["a", "b", "c"]);
    expect({ free: quota.freeCount, waiting: quota.waitingCount }).toEqual({ free: 0, waiting: 1 });
  });

  test("beyond the limit of a service are left to others, and not counted as lacking", () => {
    const log: string[] = [];
    const quota = new SlotQuota(10, (service) => (service === "slow" ? 1 : undefined));
    ask(quota, log, ["slow:0", "slow:1", "other"]);
    expect({ log, waiting: quota.waitingCount }).toEqual({ log: ["slow:0", "other"], waiting: 0 });

    quota.release("slow");

    expect(log).toEqual(["slow:0", "other", "slow:1"]);
  });

  test("reach a service behind one whose calls have all stopped waiting", () => {
    const log: string[] = [];
    const quota = new SlotQuota(1);
    const gone = waiting(() => void log.push("gone"), { service: "A" });
    ask(quota, log, ["A:0"]);
    quota.acquire(gone);
    ask(quota, log, ["B:0"]);
    quota.abandon(gone);

    quota.release("A");

    expect(log).toEqual(["A:0", "B:0"]);
  });

  test("are not given to who has stopped waiting", () => {
    const log: string[] = [];
    const quota = new SlotQuota(1);
    const gone = waiting(() => void log.push("gone"));
    quota.acquire(waiting(() => void log.push("a")));
    quota.acquire(gone);
    quota.acquire(waiting(() => void log.push("c")));
    quota.abandon(gone);
    quota.abandon(gone);
    expect(quota.waitingCount).toBe(1);

    quota.release("S");

    expect(log).toEqual(["a", "c"]);
    expect(quota.waitingCount).toBe(0);
  });

  test("that are released while their holder starts cause no recursion", () => {
    const quota = new SlotQuota(1);
    let startedCount = 0;
    const start = () => {
      startedCount++;
      quota.release("S");
    };
    quota.acquire(waiting(() => undefined));
    for (let i = 0; i < 100_000; i++) quota.acquire(waiting(start));

    quota.release("S");

    expect(startedCount).toBe(100_000);
    expect(quota.freeCount).toBe(1);
  });
});

describe("turns", () => {
  test("go around between services", () => {
    const log: string[] = [];
    const quota = new SlotQuota(1);
    ask(quota, log, ["busy", "busy", "busy", "busy", "rare", "busy"]);

    for (let i = 0; i < 3; i++) quota.release("busy");

    expect(log).toEqual(["busy", "busy", "rare", "busy"]);
  });

  test("go around between partitions of a service", () => {
    const log: string[] = [];
    const quota = new SlotQuota(1);
    ask(quota, log, ["S:1", "S:1", "S:1", "S:1", "S:2"]);

    for (let i = 0; i < 3; i++) quota.release("S");

    expect(log).toEqual(["S:1", "S:1", "S:2", "S:1"]);
  });

  test("leave some slots of many to others, however much of a service runs", () => {
    const log: string[] = [];
    const quota = new SlotQuota(1000);
    ask(quota, log, ["rare"]);
    ask(
      quota,
      log,
      Array.from({ length: 2000 }, () => "busy"),
    );
    expect(quota.freeCount).toBeGreaterThan(10);

    ask(quota, log, ["rare"]);

    expect(log.at(-1)).toBe("rare");
  });

  test.each([1, 2, 60])("leave nothing unused of %i slots", (slotCount) => {
    const log: string[] = [];
    const quota = new SlotQuota(slotCount);
    ask(quota, log, ["rare"]);
    quota.release("rare");

    ask(
      quota,
      log,
      Array.from({ length: 100 }, () => "busy"),
    );

    expect(quota.freeCount).toBe(0);
  });

  test("of one service alone leave nothing unused", () => {
    const quota = new SlotQuota(1000);

    ask(
      quota,
      [],
      Array.from({ length: 2000 }, () => "only"),
    );

    expect(quota.freeCount).toBe(0);
  });
});
