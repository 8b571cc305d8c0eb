// Method: the queue and the real conditions under virtual time, while requests keep coming.
import { expect, test } from "vitest";
import { sleep } from "#async/sleep";
import { ConditionRegistry } from "#platform/telemetry/condition-registry";
import { AuditQueue } from "#security/audit/audit-queue";
import { SimWorld } from "../../../simulation/sim-world.ts";
import { FakeLogger } from "../../api/ingress/support.ts";

/** A write takes longer than the pause between two requests, so the queue is never empty. */
function startTraffic(pauseMs: number, writeMs = 25, intervalMs = 10) {
  const world = new SimWorld(1);
  const { clock, scheduler } = world.process();
  const logger = new FakeLogger();
  const conditions = new ConditionRegistry({ clock, scheduler, logger });
  const stored = new Set<string>();
  const queue = new AuditQueue({
    clock,
    scheduler,
    logger,
    conditions,
    nodeId: 1,
    run: "run",
    retentionMs: 1_000_000,
    bytesMax: 1_000_000,
    async submit({ entries }) {
      await sleep(scheduler, Math.max(writeMs, pauseMs - world.nowMs));
      for (const { text } of entries) stored.add(text);
    },
  });
  const add = (text: string) => queue.add({ entry: { begunId: undefined, text } });
  const codes = () => conditions.list().map(({ code }) => code);
  const seen = new Set<string>();
  const request = (): void => {
    void add(`${world.nowMs}`);
    for (const code of codes()) seen.add(code);
    world.after(intervalMs, request);
  };
  request();
  return { world, stored, add, codes, seen };
}

test.each([3_000, 27_000])("a leader's move of %i ms raises no alarm under load", async (ms) => {
  const { world, seen } = startTraffic(ms);

  await world.runFor(60_000);

  expect([...seen]).toEqual([]);
});

test("a request waits for its entry again once the log has caught up", async () => {
  const { world, stored, add } = startTraffic(3_000);
  await world.runFor(4_000);

  const wasStored = await world.settle(add("kill").then(() => stored.has("kill")));

  expect(wasStored).toBe(true);
});

test("the alarm of a long outage ends with it, although requests keep coming", async () => {
  const { world, codes } = startTraffic(35_000);
  await world.runFor(34_000);
  const during = codes();

  await world.runFor(2_000);

  expect([during, codes()]).toEqual([["AUDIT_LATE"], []]);
});

test("a log that takes entries more slowly than they come raises the alarm", async () => {
  const { world, codes } = startTraffic(0, 1_500);

  await world.runFor(45_000);

  expect(codes()).toEqual(["AUDIT_LATE"]);
});

test("a log that keeps up, but writes most entries late, raises a steady alarm", async () => {
  const { world, codes } = startTraffic(0, 1_800, 100);
  await world.runFor(35_000);

  const shown = new Set<string>();
  for (let count = 0; count < 100; count++) {
    await world.runFor(100);
    shown.add(codes().join());
  }

  expect([...shown]).toEqual(["AUDIT_LATE"]);
});

test("the alarm ends with the last late entry, if no further request comes", async () => {
  const { world, codes } = startTraffic(35_000, 25, 60_000);
  await world.runFor(34_000);
  const during = codes();

  await world.runFor(2_000);

  expect([during, codes()]).toEqual([["AUDIT_LATE"], []]);
});

test.each([
  [1_999, []],
  [2_000, ["AUDIT_LATE"]],
])("after an outage, an entry that takes %i ms leaves %j", async (tookMs, expected) => {
  const { world, add, codes } = startTraffic(35_000, 1_000, 60_000);
  world.after(36_000 - tookMs, () => void add("written at 36 s"));
  world.after(35_500, () => void add("still queued"));

  await world.runFor(36_500);

  expect(codes()).toEqual(expected);
});
