// Method: an invoker with a hand-driven clock gets grants that are as old as after a freeze.
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { NOTIFICATION_TYPES } from "#core/model/index";
import { restate } from "#fixtures/restate-protocol";
import { entryOf, FakeNode, SERVICE } from "../fake-node.ts";

class Leader extends FakeNode {
  readonly confirmations: PromiseWithResolvers<void>[] = [];

  confirm(): Promise<void> {
    const confirmation = Promise.withResolvers<void>();
    this.confirmations.push(confirmation);
    return confirmation.promise;
  }

  grant(ageMs: number) {
    const atMs = this.nowMs - ageMs;
    return { index: 2, atMs, askNumber: undefined, owesReport: true, backOffOn: [] };
  }

  async answer(how: "resolve" | "reject"): Promise<void> {
    this.confirmations.at(-1)?.[how]();
    await setImmediate();
  }
}

test.each([
  [0, 0],
  [5_000, 1],
])(
  "a permit that is %i ms old reaches its handler after %i confirmations",
  async (ageMs, count) => {
    const node = new Leader();
    const id = node.invoke();
    node.stream.head();
    const before = node.stream.sent.length;
    const permit = { completionId: 2, value: { content: Uint8Array.of(1) } };
    const body = restate.NotificationMessage.encode(permit).finish();

    node.invoker.grantLimits(id, 1, node.grant(ageMs));
    node.invoker.notify(id, 1, 1, entryOf(NOTIFICATION_TYPES.call, body, node.nowMs));

    expect(node.confirmations).toHaveLength(count);
    expect(node.stream.sent).toHaveLength(before + 1 - count);
    await node.answer("resolve");
    expect(node.stream.sent).toHaveLength(before + 1);
  },
);

test("an old grant starts nothing until a confirmation comes in time, and fails no attempt", async () => {
  const node = new Leader();
  const invocationId = node.invoke();
  node.invoker.invoke(node, { invocationId, token: 2, target: SERVICE, grant: node.grant(5_000) });
  node.streams[0]?.fail("CONNECTION_LOST");
  node.pass(60_000);

  await node.answer("reject");
  node.pass(1_000);
  await setImmediate();
  node.pass(1_000);
  await node.answer("resolve");
  expect(node.streams).toHaveLength(1);
  await node.answer("resolve");

  expect(node.streams).toHaveLength(2);
  expect(node.events.filter(({ kind }) => kind === "fail-attempt")).toEqual([]);
});

test("after a stall, no handler starts or goes on until the leader is confirmed", async () => {
  const node = new Leader({ hasStalled: () => true });
  const id = node.invoke();
  expect(node.streams).toEqual([]);
  await node.answer("resolve");
  node.stream.head();
  const before = node.stream.sent.length;

  node.invoker.acknowledgeRun(id, 1, 2, 1);
  node.invoker.acknowledgeCommand(id, 1, 1);

  expect([node.stream.sent.length, node.confirmations.length]).toEqual([before, 2]);
  await node.answer("resolve");
  expect(node.stream.sent).toHaveLength(before + 2);
});

test("an attempt that was being prepared during a stall waits until the leader is confirmed", async () => {
  let hasStalled = false;
  const node = new Leader({ hasStalled: () => hasStalled });
  const readInput = node.readInput.bind(node);
  node.readInput = async (id) => await readInput(id);
  node.invoke();

  hasStalled = true;
  await expect.poll(() => node.confirmations.length + node.streams.length).toBe(1);

  expect(node.streams).toEqual([]);
  await node.answer("resolve");
  expect(node.streams).toHaveLength(1);
});

test.each([
  ["are sent if the attempt goes on", false],
  ["are dropped if the attempt has been fenced", true],
])("after each stall, queued bytes wait for a confirmation, and %s", async (_, isFenced) => {
  let stalls = 3;
  const node = new Leader({ countStalls: () => stalls });
  const id = node.invoke();
  node.stream.head();
  const guard = () => node.stream.request.whenSendable?.();
  expect(guard()).toBeUndefined();

  stalls++;
  const allowed = guard();
  stalls++;
  expect(guard()).toBe(allowed);
  await node.answer("resolve");
  const wasReset = guard()?.then(() => node.stream.isReset);
  if (isFenced) node.invoker.cutOff(id);
  await node.answer("resolve");

  expect(await wasReset).toBe(isFenced);
  expect([guard(), node.confirmations.length]).toEqual([undefined, 2]);
});

test("a stall while the journal is read holds the request back", () => {
  let stalls = 0;
  const node = new Leader({ countStalls: () => stalls });
  const readInput = node.readInput.bind(node);
  node.readInput = (id) => {
    stalls++;
    return readInput(id);
  };

  node.invoke();

  expect(node.stream.request.whenSendable?.()).toBeInstanceOf(Promise);
});
