import { expect, test, vi } from "vitest";
import { AuditQueue } from "#security/audit/audit-queue";
import { stub } from "../../stub.ts";
import { virtualTime } from "../../virtual-time.ts";

test("an entry that the partition does not take goes to the node's own log", async () => {
  const [time, warn] = [virtualTime(), vi.fn()];
  const queue = new AuditQueue(
    stub({
      scheduler: time,
      logger: { warn },
      conditions: { report: vi.fn() },
      submit: () => new Promise(() => {}),
      clock: time,
    }),
  );

  await Promise.all([queue.add(stub({ entry: { text: "a" } })), queue.close(), time.pass(2_000)]);

  expect(warn.mock.calls).toEqual(
    ["is delayed", "may be lost"].map((it) => [`An audit log entry ${it}`, { entry: "{a}" }]),
  );
});
